/* Blocking connections to the server that a URL names. */
#ifndef BENCH_SUPPORT_CONNECTION_H
#define BENCH_SUPPORT_CONNECTION_H

#include <memory>
#include <string>
#include <vector>

#include <hiredis/hiredis.h>

namespace bench {

/* A private server is young. With this config, a factory measures it as a settled one. */
inline dlock_config settled()
{
    dlock_config config = dlock_config();
    config.abstain_ms = DLOCK_NO_ABSTAIN;
    return config;
}

inline dlock_factory *open_settled(const char *url, dlock_error *error)
{
    const dlock_config config = settled();
    return dlock_open(url, &config, error);
}

/* Blocking hiredis at the server that a URL names. NULL: *failure says why. */
inline redisContext *connect_url(const char *text, std::string *failure)
{
    dlock_error error = dlock_error();
    std::unique_ptr<dlocki_url> url(new dlocki_url());
    if (!dlocki_url_parse(text, url.get(), &error)) {
        *failure = error.text;
        return nullptr;
    }
    redisContext *context =
        url->places->is_unix ? redisConnectUnix(url->places->host)
                             : redisConnect(url->places->host, static_cast<int>(url->places->port));
    redisReply *reply = nullptr;
    if (context != nullptr && context->err == 0 && url->username_length > 0) {
        reply = static_cast<redisReply *>(redisCommand(context, "AUTH %b %b", url->username,
                                                       url->username_length, url->password,
                                                       url->password_length));
    } else if (context != nullptr && context->err == 0 && url->has_password) {
        reply = static_cast<redisReply *>(
            redisCommand(context, "AUTH %b", url->password, url->password_length));
    }
    bool good = reply == nullptr || reply->type == REDIS_REPLY_STATUS;
    freeReplyObject(reply);
    if (good && context != nullptr && context->err == 0 && url->database != 0) {
        reply = static_cast<redisReply *>(
            redisCommand(context, "SELECT %d", static_cast<int>(url->database)));
        good = reply != nullptr && reply->type == REDIS_REPLY_STATUS;
        freeReplyObject(reply);
    }
    if (good && context != nullptr && context->err == 0) {
        return context;
    }
    *failure = !good                ? "the server does not take this password or database"
               : context != nullptr ? context->errstr
                                    : "no memory";
    if (context != nullptr) {
        redisFree(context);
    }
    return nullptr;
}

/* A connection as fast as blocking hiredis goes: argument vectors, not format strings. */
class connection {
public:
    explicit connection(const char *url) : context_(connect_url(url, &why_)) {}
    ~connection()
    {
        if (context_ != nullptr) {
            redisFree(context_);
        }
    }
    connection(const connection &) = delete;
    connection &operator=(const connection &) = delete;

    /* Sends a command, if there is one, and awaits a reply of that type. Its integer, or 0 and
     * more for any other; -1: why() says why. */
    long long ask(const std::vector<std::string> &words, int type)
    {
        const char *texts[WORDS_MOST];
        size_t lengths[WORDS_MOST];
        for (size_t i = 0; i < words.size(); i++) {
            texts[i] = words[i].c_str();
            lengths[i] = words[i].size();
        }
        void *got = nullptr;
        if (context_ == nullptr ||
            (!words.empty() && redisAppendCommandArgv(context_, static_cast<int>(words.size()),
                                                      texts, lengths) != REDIS_OK) ||
            redisGetReply(context_, &got) != REDIS_OK) {
            why_ = context_ != nullptr ? context_->errstr : why_;
            return -1;
        }
        redisReply *reply = static_cast<redisReply *>(got);
        bool good = reply->type == type;
        long long value = good ? reply->integer : -1;
        text_ = reply->type == REDIS_REPLY_STRING ? reply->str : "";
        if (!good) {
            why_ = reply->type == REDIS_REPLY_ERROR ? reply->str : "an unexpected reply";
        }
        freeReplyObject(reply);
        return value;
    }
    /* Loads a script, and returns the command that runs it on the keys of this lock. */
    std::vector<std::string> script(const std::string &source, const std::string &key,
                                    const std::string &owner)
    {
        ask({"SCRIPT", "LOAD", source}, REDIS_REPLY_STRING);
        return {"EVALSHA", text_, "3", key, "{" + key + "}:queue", "{" + key + "}:fence", owner};
    }
    const std::string &why() const { return why_; }

private:
    enum { WORDS_MOST = 8 };
    std::string why_;
    redisContext *context_;
    std::string text_;
};

}  // namespace bench

#endif /* BENCH_SUPPORT_CONNECTION_H */
