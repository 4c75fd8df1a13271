/* The faults of proxy.h. */
#define _GNU_SOURCE
#include "tests/support/proxy.h"
#include "tests/support/children.h"
#include "tests/support/cleanup.h"
#include "tests/support/timing.h"

#include <errno.h>
#include <signal.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>

enum { PAIRS_MAX = 64, PROXY_ANSWER_MAX = 65536, PROXY_WORD_MAX = 16 };

/* Written by the test while nothing is under way, by the proxy when a fault was done. */
struct proxy_control {
    atomic_int generation;              /* of the plan                  */
    atomic_int seen;                    /* the one the proxy is at work with */
    atomic_int fired;
    atomic_int accepted;
    int fault;
    int skip;
    int times;
    int bytes;
    int delay_ms;
    int repeat;
    char word[PROXY_WORD_MAX];
    size_t answer_length;
    char answer[PROXY_ANSWER_MAX];
};

struct pair {
    int client;                         /* -1 = free slot */
    int upstream;
    int generation;                     /* of the plan that the counts belong to */
    int up;
    int down;
    enum proxy_fault doom;              /* what the word has brought upon it */
    bool answered;
    char tail[PROXY_WORD_MAX + 8];      /* the last bytes towards the server */
};

static int listen_unix(const char *path)
{
    struct sockaddr_un address;
    memset(&address, 0, sizeof address);
    address.sun_family = AF_UNIX;
    (void)snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0 ||
        listen(fd, 64) != 0) {
        broken("proxy cannot listen: %s", strerror(errno));
    }
    return fd;
}

static int connect_unix(const char *path)
{
    struct sockaddr_un address;
    memset(&address, 0, sizeof address);
    address.sun_family = AF_UNIX;
    (void)snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, (struct sockaddr *)&address, sizeof address) != 0) {
        (void)close(fd);
        fd = -1;
    }
    return fd;
}

static bool send_all(int fd, const char *data, size_t length)
{
    while (length > 0) {
        ssize_t sent = send(fd, data, length, MSG_NOSIGNAL);
        if (sent <= 0) {
            return false;
        }
        data += sent;
        length -= (size_t)sent;
    }
    return true;
}

static void pair_close(struct pair *pair)
{
    if (pair->client >= 0) {
        (void)close(pair->client);
    }
    if (pair->upstream >= 0) {
        (void)close(pair->upstream);
    }
    pair->client = -1;
    pair->upstream = -1;
}

static void fire(struct proxy_control *control)
{
    atomic_fetch_add(&control->fired, 1);
    if (control->times > 0 && --control->times == 0) {
        control->fault = PROXY_PASS;
    }
}

/* Counts belong to a plan: a new one starts them again, on old connections too. */
static void pair_refresh(struct pair *pair, const struct proxy_control *control)
{
    int generation = atomic_load(&control->generation);
    if (pair->generation != generation) {
        pair->generation = generation;
        pair->up = 0;
        pair->down = 0;
        pair->doom = PROXY_PASS;
        pair->answered = false;
    }
}

/* Does "\r\n" word "\r\n" end here? A command's name stands like that on the wire. No word is
 * any command. */
static bool word_ends(const struct pair *pair, const char *word)
{
    size_t length = strlen(word);
    const char *end = pair->tail + sizeof pair->tail;
    if (length == 0) {
        return end[-1] == '*';
    }
    return memcmp(end - 2, "\r\n", 2) == 0 && strncasecmp(end - 2 - length, word, length) == 0 &&
           memcmp(end - 4 - length, "\r\n", 2) == 0;
}

static void watch_words(struct pair *pair, struct proxy_control *control, const char *data,
                        size_t length)
{
    bool by_word = control->fault == PROXY_SWALLOW || control->fault == PROXY_HANG_UP ||
                   control->fault == PROXY_EXTRA;
    for (size_t i = 0; i < length; i++) {
        memmove(pair->tail, pair->tail + 1, sizeof pair->tail - 1);
        pair->tail[sizeof pair->tail - 1] = data[i];
        if (!by_word || pair->doom != PROXY_PASS || !word_ends(pair, control->word)) {
            continue;
        }
        if (control->skip > 0) {
            control->skip--;
            continue;
        }
        pair->doom = (enum proxy_fault)control->fault;
        fire(control);
        by_word = control->fault != PROXY_PASS;
    }
}

/* Passes bytes on, up to the server or down to the client, as far as the fault lets them. */
static void pair_pass(struct pair *pair, struct proxy_control *control, bool up, const char *data,
                      size_t length)
{
    int *passed = up ? &pair->up : &pair->down;
    bool cut = control->fault == (up ? PROXY_CUT_REQUEST : PROXY_CUT_REPLY) &&
               *passed + (int)length >= control->bytes;
    if (cut) {
        length = (size_t)(control->bytes - *passed);
    }
    *passed += (int)length;
    if (!send_all(up ? pair->upstream : pair->client, data, length) || cut) {
        pair_close(pair);
    }
    if (cut) {
        fire(control);
    }
}

/* Bytes from the client. */
static void pair_up(struct pair *pair, struct proxy_control *control)
{
    char data[16384];
    ssize_t got = recv(pair->client, data, sizeof data, 0);
    if (got <= 0) {
        pair_close(pair);
        return;
    }
    size_t length = (size_t)got;
    if (control->fault == PROXY_ANSWER) {
        for (int i = 0; !pair->answered && i < control->repeat; i++) {
            if (!send_all(pair->client, control->answer, control->answer_length)) {
                pair_close(pair);
                break;
            }
        }
        pair->answered = true;
        fire(control);
        return;
    }
    watch_words(pair, control, data, length);
    pair_pass(pair, control, true, data, length);
}

/* Bytes from the server. */
static void pair_down(struct pair *pair, struct proxy_control *control)
{
    char data[16384];
    size_t room = control->fault == PROXY_DRIP ? 1 : sizeof data - 1024;
    ssize_t got = recv(pair->upstream, data, room, 0);
    if (got <= 0 || pair->doom == PROXY_HANG_UP) {
        pair_close(pair);
        return;
    }
    size_t length = (size_t)got;
    if (pair->doom == PROXY_SWALLOW) {
        return;
    }
    if (pair->doom == PROXY_EXTRA && control->answer_length < 1024) {
        memcpy(data + length, control->answer, control->answer_length);
        length += control->answer_length;
        pair->doom = PROXY_PASS;
    }
    if (control->fault == PROXY_DRIP) {
        pause_ms(control->delay_ms);
    }
    pair_pass(pair, control, false, data, length);
}

/* Bytes that nobody asked for. */
static void speak(struct pair *pairs, struct proxy_control *control)
{
    for (size_t i = 0; i < PAIRS_MAX; i++) {
        if (pairs[i].client >= 0) {
            (void)send_all(pairs[i].client, control->answer, control->answer_length);
        }
    }
    control->times = 1;
    fire(control);
}

static void proxy_accept(struct pair *pairs, struct proxy_control *control, int listener,
                         const char *upstream)
{
    struct timeval limit = {1, 0};
    int fd = accept(listener, NULL, NULL);
    atomic_fetch_add(&control->accepted, 1);
    for (size_t i = 0; fd >= 0 && i < PAIRS_MAX; i++) {
        if (pairs[i].client >= 0) {
            continue;
        }
        if (control->fault == PROXY_REFUSE) {
            fire(control);
            break;
        }
        memset(&pairs[i], 0, sizeof pairs[i]);
        pairs[i].client = fd;
        pairs[i].upstream = connect_unix(upstream);
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
        if (pairs[i].upstream < 0) {
            pair_close(&pairs[i]);
        }
        return;
    }
    (void)close(fd);
}

static void close_above(int last, int except)
{
    struct rlimit limit;
    int end = 1024;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < 4096) {
        end = (int)limit.rlim_cur;
    }
    for (int fd = last + 1; fd < end; fd++) {
        if (fd != except) {
            (void)close(fd);
        }
    }
}

struct proxy_arguments {
    struct proxy_control *control;
    int listener;
    const char *upstream;
};

static int proxy_body(void *argument)
{
    const struct proxy_arguments *given = (const struct proxy_arguments *)argument;
    struct proxy_control *control = given->control;
    struct pair pairs[PAIRS_MAX];
    struct pollfd waits[1 + 2 * PAIRS_MAX];
    close_above(2, given->listener);
    (void)signal(SIGALRM, SIG_DFL);
    for (size_t i = 0; i < PAIRS_MAX; i++) {
        pairs[i].client = -1;
        pairs[i].upstream = -1;
    }
    while (getppid() > 1) {
        bool stall = control->fault == PROXY_STALL;
        waits[0].fd = given->listener;
        waits[0].events = POLLIN;
        for (size_t i = 0; i < PAIRS_MAX; i++) {
            waits[1 + 2 * i].fd = stall ? -1 : pairs[i].client;
            waits[1 + 2 * i].events = POLLIN;
            waits[2 + 2 * i].fd = stall ? -1 : pairs[i].upstream;
            waits[2 + 2 * i].events = POLLIN;
        }
        if (poll(waits, 1 + 2 * PAIRS_MAX, 2) < 0) {
            continue;
        }
        if (control->fault == PROXY_SPEAK) {
            speak(pairs, control);
        }
        atomic_store(&control->seen, atomic_load(&control->generation));
        for (size_t i = 0; i < PAIRS_MAX; i++) {
            pair_refresh(&pairs[i], control);
            if (waits[1 + 2 * i].revents != 0 && pairs[i].client >= 0) {
                pair_up(&pairs[i], control);
            }
            if (waits[2 + 2 * i].revents != 0 && pairs[i].upstream >= 0) {
                pair_down(&pairs[i], control);
            }
        }
        if (waits[0].revents != 0) {
            proxy_accept(pairs, control, given->listener, given->upstream);
        }
    }
    return 0;
}

void proxy_start(struct proxy *proxy, const struct server *server)
{
    struct proxy_arguments arguments;
    memset(proxy, 0, sizeof *proxy);
    make_directory(proxy->directory);
    (void)snprintf(proxy->socket, sizeof proxy->socket, "%.90s/proxy.sock", proxy->directory);
    (void)snprintf(proxy->url, sizeof proxy->url, "unix://%s", proxy->socket);
    proxy->control = (struct proxy_control *)shared_memory(sizeof *proxy->control);
    arguments.control = proxy->control;
    arguments.listener = listen_unix(proxy->socket);
    arguments.upstream = server->socket;
    proxy->pid = child_start(proxy_body, &arguments);
    (void)close(arguments.listener);
}

void proxy_stop(struct proxy *proxy)
{
    if (proxy->directory[0] == '\0') {
        return;
    }
    (void)kill(proxy->pid, SIGKILL);
    (void)child_wait(proxy->pid);
    (void)munmap(proxy->control, sizeof *proxy->control);
    entry_drop(proxy->directory);
    proxy->directory[0] = '\0';
}

void proxy_set(struct proxy *proxy, const struct proxy_plan *plan)
{
    struct proxy_control *control = proxy->control;
    control->fault = PROXY_PASS;
    atomic_store(&control->fired, 0);
    control->skip = plan->skip;
    control->times = plan->times;
    control->bytes = plan->bytes;
    control->delay_ms = plan->delay_ms;
    control->repeat = plan->repeat > 0 ? plan->repeat : 1;
    control->answer_length = plan->answer_length;
    if (plan->answer != NULL) {
        size_t length = plan->answer_length > 0 ? plan->answer_length : strlen(plan->answer);
        control->answer_length = length <= PROXY_ANSWER_MAX ? length : PROXY_ANSWER_MAX;
        memcpy(control->answer, plan->answer, control->answer_length);
    }
    (void)snprintf(control->word, sizeof control->word, "%s", plan->word != NULL ? plan->word : "");
    control->fault = (int)plan->fault;
    atomic_fetch_add(&control->generation, 1);
    /* Whatever was under way with the old plan has passed once it has seen the new one. */
    int64_t end = now_ms() + 5000;
    while (atomic_load(&control->seen) != atomic_load(&control->generation)) {
        if (now_ms() > end) {
            broken("the proxy is stuck");
        }
        struct timespec rest = {0, 200000};
        (void)nanosleep(&rest, NULL);
    }
}

int proxy_fired(const struct proxy *proxy)
{
    return atomic_load(&proxy->control->fired);
}

int proxy_accepted(const struct proxy *proxy)
{
    return atomic_load(&proxy->control->accepted);
}
