/* The faults of proxy.h, as hooks of the relay. */
#define _GNU_SOURCE
#include "tests/harness/proxy/proxy.h"
#include "tests/harness/children.h"
#include "tests/harness/cleanup.h"
#include "tests/harness/timing.h"
#include "tests/harness/proxy/relay.h"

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

/* How far the plan has come on one connection. */
struct progress {
    int generation;                     /* of the plan that the counts belong to */
    int up;
    int down;
    enum proxy_fault doom;              /* what the word has brought upon it */
    bool answered;
    char tail[PROXY_WORD_MAX + 8];      /* the last bytes towards the server */
};

/* The state of the proxy's process. */
struct proxy_process {
    struct proxy_control *control;
    struct relay relay;
    struct progress progress[PAIRS_MAX];
};

static struct sockaddr_un unix_address(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    return address;
}

static int listen_unix(const char *path)
{
    struct sockaddr_un address = unix_address(path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0 ||
        listen(fd, 64) != 0) {
        broken("proxy cannot listen: %s", strerror(errno));
    }
    return fd;
}

/* Writes directly to the client, because an answer can be larger than the relay's buffer. Gives up
 * on a client that reads nothing for a second. */
static bool send_answer(const struct pair *pair, const struct proxy_control *control)
{
    struct pollfd client = {pair->down.to, POLLOUT, 0};
    for (size_t done = 0; done < control->answer_length;) {
        ssize_t sent =
            send(client.fd, control->answer + done, control->answer_length - done, MSG_NOSIGNAL);
        if (sent >= 0) {
            done += (size_t)sent;
        } else if (errno != EAGAIN || poll(&client, 1, 1000) <= 0) {
            return false;
        }
    }
    return true;
}

static void fire(struct proxy_control *control)
{
    atomic_fetch_add(&control->fired, 1);
    if (control->times > 0 && --control->times == 0) {
        control->fault = PROXY_PASS;
    }
}

/* Counts belong to a plan: a new one starts them again, on old connections too. */
static struct progress *progress_of(struct proxy_process *process, const struct pair *pair)
{
    struct progress *progress = &process->progress[pair - process->relay.pairs];
    int generation = atomic_load(&process->control->generation);
    if (progress->generation != generation) {
        progress->generation = generation;
        progress->up = 0;
        progress->down = 0;
        progress->doom = PROXY_PASS;
        progress->answered = false;
    }
    return progress;
}

/* Does "\r\n" word "\r\n" end here? A command's name stands like that on the wire. No word is
 * any command. */
static bool word_ends(const struct progress *progress, const char *word)
{
    size_t length = strlen(word);
    const char *end = progress->tail + sizeof progress->tail;
    if (length == 0) {
        return end[-1] == '*';
    }
    return memcmp(end - 2, "\r\n", 2) == 0 && strncasecmp(end - 2 - length, word, length) == 0 &&
           memcmp(end - 4 - length, "\r\n", 2) == 0;
}

static void watch_words(struct progress *progress, struct proxy_control *control, const char *data,
                        size_t length)
{
    bool by_word = control->fault == PROXY_SWALLOW || control->fault == PROXY_HANG_UP ||
                   control->fault == PROXY_EXTRA;
    for (size_t i = 0; i < length; i++) {
        memmove(progress->tail, progress->tail + 1, sizeof progress->tail - 1);
        progress->tail[sizeof progress->tail - 1] = data[i];
        if (!by_word || progress->doom != PROXY_PASS || !word_ends(progress, control->word)) {
            continue;
        }
        if (control->skip > 0) {
            control->skip--;
            continue;
        }
        progress->doom = (enum proxy_fault)control->fault;
        fire(control);
        by_word = control->fault != PROXY_PASS;
    }
}

/* Counts the bytes that were just read. True: the plan's limit is reached, and the rest is gone. */
static bool cut_at_limit(struct proxy_control *control, struct stream *stream, int *passed)
{
    bool cut = *passed + (int)stream->length >= control->bytes;
    if (cut) {
        stream->length = (size_t)(control->bytes - *passed);
        fire(control);
    }
    *passed += (int)stream->length;
    return cut;
}

static bool admits(void *owner)
{
    struct proxy_control *control = ((struct proxy_process *)owner)->control;
    atomic_fetch_add(&control->accepted, 1);
    if (control->fault == PROXY_REFUSE) {
        fire(control);
        return false;
    }
    return true;
}

static void on_open(void *owner, struct pair *pair)
{
    *progress_of(owner, pair) = (struct progress){0};
}

static void on_request(void *owner, struct pair *pair)
{
    struct proxy_control *control = ((struct proxy_process *)owner)->control;
    struct progress *progress = progress_of(owner, pair);
    if (pair->cut) {
        pair->up.length = 0;
    } else if (control->fault == PROXY_ANSWER) {
        pair->up.length = 0;
        for (int i = 0; !progress->answered && !pair->cut && i < control->repeat; i++) {
            pair->cut = !send_answer(pair, control);
        }
        progress->answered = true;
        fire(control);
    } else {
        watch_words(progress, control, pair->up.bytes, pair->up.length);
        if (control->fault == PROXY_CUT_REQUEST) {
            pair->cut = cut_at_limit(control, &pair->up, &progress->up);
        }
    }
}

static void on_reply(void *owner, struct pair *pair)
{
    struct proxy_control *control = ((struct proxy_process *)owner)->control;
    struct progress *progress = progress_of(owner, pair);
    struct stream *reply = &pair->down;
    if (progress->doom == PROXY_SWALLOW || progress->doom == PROXY_HANG_UP) {
        reply->length = 0;
        pair->swallowed = true;
        pair->cut = progress->doom == PROXY_HANG_UP;
    } else if (progress->doom == PROXY_EXTRA) {
        child_check(reply->length + control->answer_length <= RELAY_ROOM);
        memcpy(reply->bytes + reply->length, control->answer, control->answer_length);
        reply->length += control->answer_length;
        progress->doom = PROXY_PASS;
    } else if (control->fault == PROXY_DRIP) {
        reply->due = relay_clock_us() + control->delay_ms * INT64_C(1000);
    } else if (control->fault == PROXY_CUT_REPLY) {
        pair->cut = cut_at_limit(control, reply, &progress->down);
    }
}

static int64_t drip_us(void *owner, const struct pair *pair)
{
    const struct proxy_control *control = ((struct proxy_process *)owner)->control;
    (void)pair;
    return control->fault == PROXY_DRIP ? control->delay_ms * INT64_C(1000) : -1;
}

/* Bytes that nobody asked for. */
static void speak(const struct pair *pairs, struct proxy_control *control)
{
    for (size_t i = 0; i < PAIRS_MAX; i++) {
        if (pairs[i].used) {
            (void)send_answer(&pairs[i], control);
        }
    }
    control->times = 1;
    fire(control);
}

/* A connection that has lost a reply cannot recover: its next reply would be taken for that one. */
static void end_swallowed(struct relay *relay)
{
    for (size_t i = 0; i < PAIRS_MAX; i++) {
        if (relay->pairs[i].used && relay->pairs[i].swallowed) {
            relay_disconnect(relay, &relay->pairs[i]);
        }
    }
}

/* A new plan wakes no descriptor, so the waits are short. */
static void proxy_turn(struct relay *relay, struct proxy_control *control)
{
    enum { TURN_MS = 2 };
    int generation = atomic_load(&control->generation);
    if (generation != atomic_load(&control->seen)) {
        end_swallowed(relay);
    }
    if (control->fault == PROXY_SPEAK) {
        speak(relay->pairs, control);
    }
    atomic_store(&control->seen, generation);
    if (control->fault != PROXY_STALL) {
        int wait_ms = relay_run(relay, TURN_MS);
        (void)poll(&(struct pollfd){relay->epoll, POLLIN, 0}, 1, wait_ms);
    } else if (poll(&(struct pollfd){relay->listener, POLLIN, 0}, 1, TURN_MS) > 0) {
        relay_accept(relay);
    }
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
    static struct pair pairs[PAIRS_MAX];
    struct sockaddr_un server = unix_address(given->upstream);
    struct proxy_process process = {.control = given->control};
    process.relay = (struct relay){
        .listener = given->listener,
        .server_length = sizeof server,
        .pairs = pairs,
        .room = PAIRS_MAX,
        .owner = &process,
        .on_open = on_open,
        .on_request = on_request,
        .on_reply = on_reply,
        .drip_us = drip_us,
        .admits = admits,
    };
    memcpy(&process.relay.server, &server, sizeof server);
    close_above(2, given->listener);
    (void)signal(SIGALRM, SIG_DFL);
    child_check(relay_open(&process.relay));
    while (getppid() > 1) {
        proxy_turn(&process.relay, process.control);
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
