/* What the benchmarks share: a private server, children, what machine this is, counters, options,
 * the arithmetic and the words of the tables.
 *
 * Included by exactly one file of a program, behind dlock.h with its implementation, because it
 * replaces malloc for the whole of it. The private server and the children end whatever happens: at
 * the end of their scope, on Ctrl-C (which only sets a flag), and when this process is killed
 * (PR_SET_PDEATHSIG). */
#ifndef BENCH_SUPPORT_H
#define BENCH_SUPPORT_H

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include <arpa/inet.h>
#include <dirent.h>
#include <fcntl.h>
#include <getopt.h>
#include <hiredis/hiredis.h>
#include <linux/perf_event.h>
#include <netinet/in.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/servers/servers.h"

/* ----------------------------------------------------------------------- heap allocations */

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__) || !defined(__GLIBC__)
#define BENCH_COUNTS_ALLOCATIONS 0
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define BENCH_COUNTS_ALLOCATIONS 0
#endif
#endif
#ifndef BENCH_COUNTS_ALLOCATIONS
#define BENCH_COUNTS_ALLOCATIONS 1
#endif

static uint64_t bench_allocations;

/* The program's own malloc stands before the C library's, for shared libraries too; --wrap would
 * miss what hiredis allocates. What takes aligned memory is not counted: nobody here does. */
#if BENCH_COUNTS_ALLOCATIONS
extern "C" {
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);

void *malloc(size_t size) noexcept
{
    __atomic_fetch_add(&bench_allocations, 1, __ATOMIC_RELAXED);
    return __libc_malloc(size);
}

void *calloc(size_t count, size_t size) noexcept
{
    __atomic_fetch_add(&bench_allocations, 1, __ATOMIC_RELAXED);
    return __libc_calloc(count, size);
}

void *realloc(void *old, size_t size) noexcept
{
    __atomic_fetch_add(&bench_allocations, 1, __ATOMIC_RELAXED);
    return __libc_realloc(old, size);
}
}
#endif

namespace bench {

/* Does hiredis's malloc really come here? If not, a count of 0 would say nothing. */
inline bool allocations_are_counted()
{
    uint64_t before = bench_allocations;
    redisReader *reader = redisReaderCreate();
    bool counted = bench_allocations > before;
    redisReaderFree(reader);
    return counted;
}

/* ---------------------------------------------------------------------- user instructions */

/* Instructions of this thread in user space; many virtual machines cannot count them. */
class instructions {
public:
    instructions()
    {
        perf_event_attr what = perf_event_attr();
        what.type = PERF_TYPE_HARDWARE;
        what.size = sizeof what;
        what.config = PERF_COUNT_HW_INSTRUCTIONS;
        what.exclude_kernel = 1;
        what.exclude_hv = 1;
        fd_ =
            static_cast<int>(syscall(SYS_perf_event_open, &what, 0, -1, -1, PERF_FLAG_FD_CLOEXEC));
        errno_ = errno;
    }
    ~instructions()
    {
        if (fd_ >= 0) {
            close(fd_);
        }
    }
    instructions(const instructions &) = delete;
    instructions &operator=(const instructions &) = delete;

    bool available() const { return fd_ >= 0; }
    const char *why_not() const { return strerror(errno_); }

    uint64_t read() const
    {
        uint64_t count = 0;
        return fd_ >= 0 && ::read(fd_, &count, sizeof count) == sizeof count ? count : 0;
    }

private:
    int fd_;
    int errno_;
};

/* --------------------------------------------------------------------------- interruption */

static volatile sig_atomic_t interrupted; /* the signal; 0 = none */

inline void on_signal(int signal)
{
    interrupted = signal;
}

/* The first Ctrl-C asks for an orderly end; a second one ends the program at once. */
inline void catch_signals()
{
    struct sigaction action = {};
    action.sa_handler = on_signal;
    action.sa_flags = static_cast<int>(SA_RESETHAND);
    for (int signal : {SIGINT, SIGTERM, SIGHUP}) {
        sigaction(signal, &action, nullptr);
    }
    signal(SIGPIPE, SIG_IGN); /* hiredis's write would die of it */
}

inline double seconds(const timespec &at)
{
    return static_cast<double>(at.tv_sec) + static_cast<double>(at.tv_nsec) * 1e-9;
}

inline double now_seconds()
{
    timespec now = {};
    clock_gettime(CLOCK_MONOTONIC, &now);
    return seconds(now);
}

/* All processes of a machine share this clock. */
inline int64_t now_ns()
{
    timespec now = {};
    clock_gettime(CLOCK_MONOTONIC, &now);
    return static_cast<int64_t>(now.tv_sec) * 1000000000 + now.tv_nsec;
}

inline void pause_ms(long span)
{
    timespec left = {span / 1000, span % 1000 * 1000000};
    nanosleep(&left, nullptr);
}

/* ------------------------------------------------------------------------------ processors */

/* This process, and the children it starts from now on, run on one processor only: the last one
 * it may use, because the first ones serve interrupts. Returns its number, or -1. */
inline int pin()
{
    cpu_set_t allowed;
    if (sched_getaffinity(0, sizeof allowed, &allowed) != 0) {
        return -1;
    }
    for (size_t cpu = CPU_SETSIZE; cpu-- > 0;) {
        if (CPU_ISSET(cpu, &allowed)) {
            cpu_set_t one;
            CPU_ZERO(&one);
            CPU_SET(cpu, &one);
            return sched_setaffinity(0, sizeof one, &one) == 0 ? static_cast<int>(cpu) : -1;
        }
    }
    return -1;
}

/* Processor time that a process has used, in seconds; 0 = not known. */
inline double processor_seconds_of(pid_t pid)
{
    clockid_t clock = 0;
    timespec used = {};
    bool known =
        pid > 0 && clock_getcpuclockid(pid, &clock) == 0 && clock_gettime(clock, &used) == 0;
    return known ? seconds(used) : 0;
}

/* Processor time that all programs on this machine have used, what the host took away included. */
inline double machine_seconds()
{
    FILE *file = fopen("/proc/stat", "re");
    unsigned long long user = 0, nice = 0, system = 0, idle = 0, wait = 0, irq = 0, soft = 0;
    unsigned long long stolen = 0;
    int count = file == nullptr ? 0
                                : fscanf(file, "cpu %llu %llu %llu %llu %llu %llu %llu %llu", &user,
                                         &nice, &system, &idle, &wait, &irq, &soft, &stolen);
    if (file != nullptr) {
        fclose(file);
    }
    return count < 8 ? 0
                     : static_cast<double>(user + nice + system + irq + soft + stolen) /
                           static_cast<double>(sysconf(_SC_CLK_TCK));
}

/* What this machine is, in one line; and how busy, because whatever else runs is measured too. */
inline std::string machine()
{
    utsname system = {};
    uname(&system);
    std::string model = system.machine;
    FILE *file = fopen("/proc/cpuinfo", "re");
    char line[512];
    while (file != nullptr && fgets(line, sizeof line, file) != nullptr) {
        const char *colon = strstr(line, ": ");
        if (strncmp(line, "model name", 10) == 0 && colon != nullptr) {
            model = colon + 2;
            model.erase(model.find_last_not_of(" \n") + 1);
            break;
        }
    }
    if (file != nullptr) {
        fclose(file);
    }
    double load = 0;
    char busy[32] = "";
    if (getloadavg(&load, 1) == 1) {
        snprintf(busy, sizeof busy, ", load %.1f", load);
    }
    return model + ", " + std::to_string(sysconf(_SC_NPROCESSORS_ONLN)) + " processors" + busy +
           ", " + system.sysname + " " + system.release;
}

/* What compiled this, and how. BENCH_BUILD is the build's to define. */
inline std::string compiler()
{
#ifdef __clang__
    std::string text = __VERSION__;
#else
    std::string text = "gcc " __VERSION__;
#endif
#ifdef BENCH_BUILD
    text += std::string(", ") + BENCH_BUILD;
#elif defined(__OPTIMIZE__)
    text += ", optimised (flags not recorded)";
#endif
#ifndef __OPTIMIZE__
    text += ", NOT OPTIMISED";
#endif
    return text;
}

/* -------------------------------------------------------------------------- private server */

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
        std::vector<std::string> words = options;
        words.insert(words.begin(),
                     {"--port", std::to_string(port_), "--bind", "127.0.0.1", "--unixsocket",
                      socket_, "--dir", directory_, "--save", "", "--appendonly", "no"});
        pid_ = redis_start(path, pointers(under).data(), pointers(words).data());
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

const char COMPARE_AND_DELETE[] =
    "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) "
    "else return 0 end";

/* The least that a lock can do: SET key owner NX PX n, and EVALSHA of compare-and-delete. As fast
 * as blocking hiredis goes: argument vectors, not format strings, which cost another 4 %. The owner
 * is as long and as random to the eye as ours, but drawn by a cheap generator. */
class floor_lock {
public:
    floor_lock(redisContext *context, const std::string &key) : context_(context), key_(key)
    {
        if (context == nullptr) {
            return; /* whoever made it knows why */
        }
        redisReply *reply =
            static_cast<redisReply *>(redisCommand(context, "SCRIPT LOAD %s", COMPARE_AND_DELETE));
        if (reply != nullptr && reply->type == REDIS_REPLY_STRING) {
            sha_.assign(reply->str, reply->len);
        }
        freeReplyObject(reply);
    }

    /* False: *failure says why. */
    bool pair(std::string *failure)
    {
        draw_owner();
        const std::string expiry = std::to_string(DLOCK_DEFAULT_EXPIRY_MS); /* allocates nothing */
        const char *set[] = {"SET", key_.c_str(), owner_, "NX", "PX", expiry.c_str()};
        const size_t set_lengths[] = {3, key_.size(), OWNER_LENGTH, 2, 2, expiry.size()};
        const char *del[] = {"EVALSHA", sha_.c_str(), "1", key_.c_str(), owner_};
        const size_t del_lengths[] = {7, sha_.size(), 1, key_.size(), OWNER_LENGTH};
        return ask(6, set, set_lengths, REDIS_REPLY_STATUS, "OK", 0, failure) &&
               ask(5, del, del_lengths, REDIS_REPLY_INTEGER, nullptr, 1, failure);
    }

private:
    enum { OWNER_LENGTH = 36 };

    void draw_owner()
    {
        for (int word = 0; word < 3; word++) {
            random_ ^= random_ << 13;
            random_ ^= random_ >> 7;
            random_ ^= random_ << 17;
            for (int i = 0; i < 12; i++) {
                owner_[12 * word + i] = "0123456789abcdef"[random_ >> (4 * i) & 15];
            }
        }
    }

    bool ask(int count, const char **words, const size_t *lengths, int type, const char *text,
             long long number, std::string *failure)
    {
        redisReply *reply =
            static_cast<redisReply *>(redisCommandArgv(context_, count, words, lengths));
        bool good = reply != nullptr && reply->type == type &&
                    (text != nullptr ? strcmp(reply->str, text) == 0 : reply->integer == number);
        if (!good) {
            *failure = std::string("the floor's ") + words[0] + ": " +
                       (reply == nullptr        ? context_->errstr
                        : reply->str != nullptr ? reply->str
                                                : "an unexpected reply");
        }
        freeReplyObject(reply);
        return good;
    }

    redisContext *context_;
    std::string key_;
    std::string sha_;
    char owner_[OWNER_LENGTH + 1] = "";
    uint64_t random_ = 88172645463325252u;
};

/* -------------------------------------------------------------------------------- children */

/* Zeroed memory that this process and its children share. */
template <typename content> class shared_memory {
public:
    shared_memory()
    {
        void *place = mmap(nullptr, sizeof(content), PROT_READ | PROT_WRITE,
                           MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        content_ = place == MAP_FAILED ? nullptr : static_cast<content *>(place);
    }
    ~shared_memory()
    {
        if (content_ != nullptr) {
            munmap(content_, sizeof(content));
        }
    }
    shared_memory(const shared_memory &) = delete;
    shared_memory &operator=(const shared_memory &) = delete;

    content *get() const { return content_; }   /* NULL: no memory */

private:
    content *content_;
};

/* Forked processes, which end at the latest with this object or with its process. */
class children {
public:
    children() = default;
    ~children() { stop(); }
    children(const children &) = delete;
    children &operator=(const children &) = delete;

    /* Runs body(argument, number) in a new process; number counts from 0. */
    bool start(void (*body)(void *argument, size_t number), void *argument)
    {
        pid_t parent = getpid();
        fflush(nullptr); /* or the child prints it again */
        pid_t pid = fork();
        if (pid == 0) {
            setsid(); /* the terminal's Ctrl-C is for the parent to act upon */
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            if (getppid() == parent) {
                body(argument, pids_.size());
            }
            _exit(0); /* no destructors: the server is the parent's */
        }
        if (pid > 0) {
            pids_.push_back(pid);
        }
        return pid > 0;
    }

    /* Has one of them ended? */
    bool ended() const
    {
        siginfo_t what = siginfo_t();
        for (pid_t pid : pids_) {
            what.si_pid = 0;
            if (waitid(P_PID, static_cast<id_t>(pid), &what, WEXITED | WNOHANG | WNOWAIT) != 0 ||
                what.si_pid != 0) {
                return true;
            }
        }
        return false;
    }

    /* Waits until all have ended. False: one ended badly, or Ctrl-C ended the waiting. */
    bool end_well()
    {
        bool good = true;
        while (!pids_.empty() && interrupted == 0) {
            int status = 0;
            if (waitpid(pids_.back(), &status, WNOHANG) != 0) {
                good = good && WIFEXITED(status) && WEXITSTATUS(status) == 0;
                pids_.pop_back();
            } else {
                pause_ms(10);
            }
        }
        return good && pids_.empty();
    }

    double processor_seconds() const
    {
        double all = 0;
        for (pid_t pid : pids_) {
            all += processor_seconds_of(pid);
        }
        return all;
    }

    void stop()
    {
        for (pid_t pid : pids_) {
            kill(pid, SIGKILL);
        }
        for (pid_t pid : pids_) {
            waitpid(pid, nullptr, 0);
        }
        pids_.clear();
    }

private:
    std::vector<pid_t> pids_;
};

/* ---------------------------------------------------------------------- options and facts */

struct settings {
    double seconds = 0;
    const char *url = nullptr;
    bool tcp = false;
    bool check = false;
};

/* False: the usage was wrong, or asked for; *status is the exit status. */
inline bool read_settings(int argc, char **argv, const char *usage, settings *wanted, int *status)
{
    static const option options[] = {
        {"help", no_argument, nullptr, 'h'},      {"check", no_argument, nullptr, 'c'},
        {"tcp", no_argument, nullptr, 't'},       {"seconds", required_argument, nullptr, 's'},
        {"url", required_argument, nullptr, 'u'}, {nullptr, 0, nullptr, 0}};
    bool good = true;
    for (int letter; good && (letter = getopt_long(argc, argv, "+:", options, nullptr)) != -1;) {
        if (letter == 'h') {
            fputs(usage, stdout);
            *status = 0;
            return false;
        } else if (letter == 'c') {
            wanted->check = true;
        } else if (letter == 't') {
            wanted->tcp = true;
        } else if (letter == 's') {
            char *end = nullptr;
            wanted->seconds = strtod(optarg, &end);
            good = end != optarg && *end == '\0' && wanted->seconds > 0 && wanted->seconds < 1e6;
        } else if (letter == 'u') {
            wanted->url = optarg;
        } else {
            good = false;
        }
    }
    good = good && optind == argc && !(wanted->tcp && wanted->url != nullptr);
    if (!good) {
        fputs(usage, stderr);
        *status = 2;
    }
    return good;
}

/* Machine, server and program: what stands above every table. `placed` says on which processors. */
inline void show_facts(const settings &wanted, redisContext *context, const std::string &placed)
{
    std::string where = "a server of yours";
    if (wanted.url == nullptr) {
        where = std::string("private, no persistence, by ") +
                (wanted.tcp ? "loopback TCP" : "unix socket");
    }
    printf("machine  %s, %s\n", machine().c_str(), placed.c_str());
    printf("server   %s, %s\n", server_version(context).c_str(), where.c_str());
    printf("program  %s; hiredis %d.%d.%d, dlock %d.%d.%d\n", compiler().c_str(), HIREDIS_MAJOR,
           HIREDIS_MINOR, HIREDIS_PATCH, DLOCK_VERSION_MAJOR, DLOCK_VERSION_MINOR,
           DLOCK_VERSION_PATCH);
    fflush(stdout);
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

/* -------------------------------------------------------------------- numbers and progress */

/* The value below which so large a share of them lies; 0.5 is the median. */
inline double quantile(std::vector<double> values, double share)
{
    if (values.empty()) {
        return 0;
    }
    std::sort(values.begin(), values.end());
    double place = share * static_cast<double>(values.size() - 1);
    size_t below = static_cast<size_t>(place);
    size_t above = std::min(below + 1, values.size() - 1);
    return values[below] + (values[above] - values[below]) * (place - static_cast<double>(below));
}

inline double median(const std::vector<double> &values)
{
    return quantile(values, 0.5);
}

inline std::string number(const char *format, double value)
{
    char text[64];
    snprintf(text, sizeof text, format, value);
    return text;
}

/* One measure to another, round by round, so that a machine whose speed drifts changes both. */
struct ratio {
    double middle;
    std::string text;   /* median (least .. most) */
};

inline ratio ratio_of(const std::vector<double> &ours, const std::vector<double> &floor,
                      const char *format = "%.2f ")
{
    std::vector<double> all;
    for (size_t i = 0; i < ours.size() && i < floor.size(); i++) {
        all.push_back(floor[i] > 0 ? ours[i] / floor[i] : 0);
    }
    double middle = median(all);
    return {middle, number(format, middle) + number("(%.2f .. ", quantile(all, 0)) +
                        number("%.2f)", quantile(all, 1))};
}

/* A line on stderr that says how far it is: for a terminal, and only if it takes a while. */
class progress {
public:
    explicit progress(double seconds) : start_(now_seconds()), seconds_(seconds) {}
    ~progress() { clear(); }
    progress(const progress &) = delete;
    progress &operator=(const progress &) = delete;

    void show(const char *what)
    {
        double spent = now_seconds() - start_;
        if (isatty(STDERR_FILENO) != 0 && spent > 2 && spent - shown_ >= 0.2) {
            shown_ = spent;
            fprintf(stderr, "\r%.0f of about %.0f s: %-40s", spent, std::max(seconds_, spent),
                    what);
        }
    }
    void clear()
    {
        if (shown_ > 0) {
            fprintf(stderr, "\r%70s\r", "");
            shown_ = 0;
        }
    }

private:
    double start_;
    double seconds_;
    double shown_ = 0;
};

/* Whatever else runs is measured too: how much of one processor did other programs take? */
class bystanders {
public:
    void begin(double ours)
    {
        ours_ = ours;
        all_ = machine_seconds();
        since_ = now_seconds();
    }
    double share(double ours) const
    {
        double others = machine_seconds() - all_ - (ours - ours_);
        return std::max(0.0, others / (now_seconds() - since_));
    }

private:
    double ours_ = 0;
    double all_ = 0;
    double since_ = 0;
};

/* ------------------------------------------------------------------------- a whole program */

/* What every measurement is given. */
struct scene {
    const settings *wanted;
    const server *home;
    redisContext *context;
    const char *url;
    std::string prefix; /* of all keys */
    progress *shown;
};

/* Leaves nothing of so many numbered locks, and of one called "line". */
inline void clean_up(const scene &with, size_t count)
{
    for (size_t i = 0; i <= count; i++) {
        std::string key = with.prefix + (i < count ? std::to_string(i) : "line");
        redisAppendCommand(with.context, "DEL %s {%s}:fence {%s}:queue", key.c_str(), key.c_str(),
                           key.c_str());
    }
    for (size_t i = 0; i <= count; i++) {
        void *reply = nullptr;
        if (redisGetReply(with.context, &reply) != REDIS_OK) {
            break;
        }
        freeReplyObject(reply);
    }
}

/* The main() of what measures at one server. `span` says how long that takes. */
inline int play(int argc, char **argv, const char *usage, double seconds, double (*span)(double),
                int (*answer)(const scene &), std::string *failure)
{
    settings wanted;
    wanted.seconds = seconds;
    int status = 1;
    if (!read_settings(argc, argv, usage, &wanted, &status)) {
        return status;
    }
    catch_signals();
    server home;
    if (wanted.url == nullptr && !home.start(wanted.tcp)) {
        fprintf(stderr, "%s\n", home.error().c_str());
        return 1;
    }
    const char *url = wanted.url != nullptr ? wanted.url : home.url().c_str();
    redisContext *context = connect_url(url, failure);
    if (context == nullptr) {
        fprintf(stderr, "%s\n", failure->c_str());
        return 1;
    }
    timeval limit = {5, 0};
    redisSetTimeout(context, limit);
    show_facts(wanted, context, "nothing is pinned");
    progress shown(span(wanted.seconds));
    const std::string prefix = "dlock:bench:" + std::to_string(std::random_device()()) + ":";
    status = answer({&wanted, &home, context, url, prefix, &shown});
    redisFree(context);
    return status;
}

}  // namespace bench

#endif /* BENCH_SUPPORT_H */
