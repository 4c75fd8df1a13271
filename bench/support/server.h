/* A private server, and what a server says about itself. */
#ifndef BENCH_SUPPORT_SERVER_H
#define BENCH_SUPPORT_SERVER_H

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <string>
#include <vector>

#include <hiredis/hiredis.h>
#include <unistd.h>

#include "machine.h"
#include "signals.h"
#include "tests/harness/servers/servers.h"

namespace bench {

/* The words as a list that ends with NULL. It points into them. */
inline std::vector<const char *> pointers(const std::vector<std::string> &words)
{
    std::vector<const char *> list;
    for (const std::string &word : words) {
        list.push_back(word.c_str());
    }
    list.push_back(nullptr);
    return list;
}

/* This process becomes that command. Returns if it cannot: errno says why. */
inline void execute(const std::vector<std::string> &words)
{
    execvp(words[0].c_str(), const_cast<char *const *>(pointers(words).data()));
}

/* $DLOCK_TEST_SERVER, or redis-server, without persistence, in a temporary directory, on a unix
 * socket and perhaps on a loopback port. */
class server {
public:
    server() = default;
    ~server() { stop(); }
    server(const server &) = delete;
    server &operator=(const server &) = delete;

    /* Returns when it answers. `under` is the command line of a program that runs it, if one does;
     * `options` are further ones of the server. False: error() says why. */
    bool start(bool tcp, const std::vector<std::string> &under = {},
               const std::vector<std::string> &options = {})
    {
        char path[TEMPDIR_MAX];
        char url[4 * TEMPDIR_MAX];
        if (!tempdir_make("dlock-bench", path)) {
            error_ = std::string("no temporary directory in ") + tempdir_parent() + ": " +
                     strerror(errno);
            return false;
        }
        directory_ = path;
        socket_ = directory_ + "/socket";
        socket_url(socket_.c_str(), url);
        port_ = tcp ? port_find() : 0;
        url_ = tcp ? "redis://127.0.0.1:" + std::to_string(port_) : url;
        under_ = under;
        words_ = options;
        words_.insert(words_.begin(),
                      {"--port", std::to_string(port_), "--bind", "127.0.0.1", "--unixsocket",
                       socket_, "--dir", directory_, "--save", "", "--appendonly", "no"});
        return launch();
    }

    void crash() { process_kill(&pid_); }

    /* Starts it again after crash(), at the same address. The result is that of start(). */
    bool launch()
    {
        const char *path = directory_.c_str();
        pid_ = redis_start(path, pointers(under_).data(), pointers(words_).data());
        if (redis_wait(&pid_, socket_.c_str(), &interrupted)) {
            return true;
        }
        redis_show_log(path);
        error_ = pid_ == 0 ? "the private server did not start (Debian: apt install redis-server)"
                           : "the private server does not answer";
        return false;
    }

    void stop()
    {
        process_kill(&pid_);
        tempdir_remove(directory_.c_str());
        directory_.clear();
    }

    redisContext *connect() const
    {
        timeval limit = {5, 0};
        return port_ != 0 ? redisConnectWithTimeout("127.0.0.1", port_, limit)
                          : redisConnectUnixWithTimeout(socket_.c_str(), limit);
    }

    /* Processor time that this process and the server have used, in seconds; 0 = not known. */
    double processor_seconds() const
    {
        double theirs = processor_seconds_of(pid_);
        double ours = processor_seconds_of(getpid());
        return theirs > 0 && ours > 0 ? theirs + ours : 0;
    }

    pid_t pid() const { return pid_; }
    int port() const { return port_; }
    const std::string &url() const { return url_; }
    const std::string &error() const { return error_; }
    /* Whatever file stands there goes with it. */
    const std::string &directory() const { return directory_; }

private:
    pid_t pid_ = 0;
    int port_ = 0;
    std::string directory_;
    std::string socket_;
    std::string url_;
    std::string error_;
    std::vector<std::string> under_;
    std::vector<std::string> words_;
};

/* A field of INFO, such as "redis_version"; "" = not there. */
inline std::string server_info(redisContext *context, const char *field)
{
    redisReply *reply = static_cast<redisReply *>(redisCommand(context, "INFO"));
    std::string text = reply != nullptr && reply->str != nullptr ? reply->str : "";
    freeReplyObject(reply);
    std::string label = std::string("\n") + field + ":";
    size_t at = text.find(label);
    if (at == std::string::npos) {
        return "";
    }
    at += label.size();
    return text.substr(at, text.find_first_of("\r\n", at) - at);
}

inline std::string server_version(redisContext *context)
{
    std::string valkey = server_info(context, "valkey_version");
    return valkey.empty() ? "Redis " + server_info(context, "redis_version") : "Valkey " + valkey;
}

/* What the server was sent so far, and how long it has worked on that. */
struct sent {
    uint64_t commands;
    uint64_t us;
};

/* It counts what scripts call like what it was sent, so that only names count which no script
 * calls; a plain SET among them would be seen in dlock_stats alone, so whoever counts commands
 * takes the larger of the two. `besides` is one more name, for where no script calls it. */
inline sent sent_to(redisContext *context, const char *besides = "")
{
    redisReply *reply = static_cast<redisReply *>(redisCommand(context, "INFO commandstats"));
    std::string text = reply != nullptr && reply->str != nullptr ? reply->str : "";
    freeReplyObject(reply);
    sent all = {0, 0};
    for (const char *name :
         {"evalsha", "eval", "ping", "subscribe", "unsubscribe", "auth", "hello", "select",
          "client|setname", "client", "wait", "script|load", besides}) {
        std::string label = std::string("\ncmdstat_") + name + ":calls=";
        size_t at = text.find(label);
        unsigned long long calls = 0, us = 0;
        if (at != std::string::npos &&
            sscanf(text.c_str() + at + label.size(), "%llu,usec=%llu", &calls, &us) == 2) {
            all.commands += calls;
            all.us += us;
        }
    }
    return all;
}

}  // namespace bench

#endif /* BENCH_SUPPORT_SERVER_H */
