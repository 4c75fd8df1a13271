/* A network for the models of fuzz/wire.c. In a dialogue the input gives each reply, so little is
 * known of the right result. Here a model computes the replies from the state of its servers, and
 * the result from the same state. An address is a small number. */
#ifndef FUZZ_MOCK_SERVERS_H
#define FUZZ_MOCK_SERVERS_H

#include "fuzz/wire/dialogue.h"
#include "fuzz/dice.h"

enum { MOCK_ADDRESSES = 5, MOCK_SAID = 4096 };

/* What an address does with connections. */
enum mock_port { MOCK_OPEN, MOCK_REFUSING, MOCK_SILENT };

struct mock_link {
    bool is_open;
    bool is_cut;   /* the server has closed it */
    int address;
    int64_t opened_at;
    size_t read;
    size_t length;
};

/* A model has this as its first member. */
struct mock {
    struct dialogue world;   /* first: it has the clock, and writes the replies */
    long pid;
    enum mock_port ports[MOCK_ADDRESSES];
    struct mock_link links[DIALOGUE_LINKS];
    /* Replies to a command. `letter` is that of fuzz/wire/exchanges.h. */
    void (*serve)(struct mock *, struct mock_link *, const struct fuzz_reply *words, char letter);
    /* When the next bytes arrive; NULL: they take no time. */
    int64_t (*readable_at)(struct mock *, const struct mock_link *);
};

static char mock_said[DIALOGUE_LINKS][MOCK_SAID];   /* too large to clear for each case */

/* Sends a VALUE as fuzz/wire/dialogue.h describes it. */
static inline __attribute__((format(printf, 3, 4))) void
mock_reply(struct mock *mock, struct mock_link *link, const char *format, ...)
{
    char text[512];
    va_list values;
    va_start(values, format);
    const size_t length = (size_t)vsnprintf(text, sizeof text, format, values);
    va_end(values);
    FUZZ_CHECK(length < sizeof text);

    struct fuzz_input value = {(const uint8_t *)text, length};
    mock->world.length = 0;
    dialogue_value(&mock->world, &value, 0);

    FUZZ_CHECK(link->length + mock->world.length <= MOCK_SAID);
    memcpy(mock_said[link - mock->links] + link->length, mock->world.said, mock->world.length);
    link->length += mock->world.length;
}

static inline void mock_address_write(dlocki_address *address, int number)
{
    memset(address, 0, sizeof *address);
    address->length = sizeof(struct sockaddr_in);
    ((char *)&address->at)[2] = (char)number;
}

/* --- the kernel */

static long mock_pid(void *context)
{
    return ((const struct mock *)context)->pid;
}

/* The host "s2" has the address 2. */
static int mock_resolve(void *context, const char *host, int port, dlocki_address *found, int room)
{
    (void)context;
    FUZZ_CHECK(port > 0 && room > 0 && host[1] >= '0' && host[1] < '0' + MOCK_ADDRESSES);
    mock_address_write(found, host[1] - '0');
    return 1;
}

static int mock_connect(void *context, const dlocki_address *address)
{
    struct mock *mock = (struct mock *)context;
    int i = 0;
    while (mock->links[i].is_open) {
        FUZZ_CHECK(++i < DIALOGUE_LINKS);
    }

    mock->links[i] = (struct mock_link){.is_open = true, .opened_at = mock->world.now};
    mock->links[i].address = ((const unsigned char *)&address->at)[2];
    return DIALOGUE_FD + i;
}

static struct mock_link *mock_link_of(void *context, int fd)
{
    struct mock_link *link = &((struct mock *)context)->links[fd - DIALOGUE_FD];
    FUZZ_CHECK(link->is_open);
    return link;
}

static int mock_connected(void *context, int fd)
{
    const struct mock *mock = (const struct mock *)context;
    return mock->ports[mock_link_of(context, fd)->address] == MOCK_REFUSING ? ECONNREFUSED : 0;
}

static long mock_send(void *context, int fd, const void *bytes, size_t count)
{
    struct mock *mock = (struct mock *)context;
    struct mock_link *link = mock_link_of(context, fd);

    for (size_t at = 0; at < count && !link->is_cut && mock->ports[link->address] == MOCK_OPEN;) {
        struct fuzz_reply words;
        const long used = fuzz_parse((const char *)bytes + at, count - at, &words);
        FUZZ_CHECK(used > 0 && words.type == '*');
        mock->serve(mock, link, &words, exchange_letter(&words));
        at += (size_t)used;
    }
    return (long)count;
}

static long mock_receive(void *context, int fd, void *bytes, size_t count)
{
    if (fd == dialogue_wake_fd(context)) {
        return -EAGAIN;
    }

    struct mock_link *link = mock_link_of(context, fd);
    if (link->length == 0) {
        return link->is_cut ? 0 : -EAGAIN;
    }

    count = count < link->length - link->read ? count : link->length - link->read;
    memcpy(bytes, mock_said[fd - DIALOGUE_FD] + link->read, count);
    link->read += count;
    if (link->read == link->length) {
        link->read = link->length = 0;
    }
    return (long)count;
}

static void mock_close(void *context, int fd)
{
    if (fd != dialogue_wake_fd(context)) {
        mock_link_of(context, fd)->is_open = false;
    }
}

/* Sets the events that a descriptor has now, and returns when it next has one. */
static FUZZ_PLAIN int64_t mock_poll(struct mock *mock, struct pollfd *one)
{
    one->revents = 0;
    if (one->fd < 0 || one->fd == dialogue_wake_fd(mock)) {
        return DLOCKI_NEVER;
    }

    const struct mock_link *link = mock_link_of(mock, one->fd);
    const int64_t now = mock->world.now;
    const int64_t at_once = link->length > 0 || link->is_cut ? now : DLOCKI_NEVER;
    const int64_t at = mock->readable_at != NULL ? mock->readable_at(mock, link) : at_once;
    one->revents = (short)(one->events & (at <= now ? POLLIN | POLLOUT : POLLOUT));
    if (one->revents != 0) {
        return now;
    }
    return (one->events & POLLIN) != 0 ? at : DLOCKI_NEVER;
}

/* Time passes only while nothing is ready. */
static FUZZ_PLAIN int mock_wait(void *context, struct pollfd *fds, int count, int timeout_ms)
{
    struct mock *mock = (struct mock *)context;
    FUZZ_CHECK(timeout_ms >= 0 && mock->world.spins++ < DIALOGUE_SPINS);

    int64_t until = mock->world.now + timeout_ms;
    for (int i = 0; i < count; i++) {
        until = dlocki_least(until, mock_poll(mock, &fds[i]));
    }
    mock->world.now = until;

    int ready = 0;
    for (int i = 0; i < count; i++) {
        ready += mock_poll(mock, &fds[i]) == until;
    }
    return ready;
}

static const dlocki_kernel mock_kernel = {
    .now = dialogue_now,
    .random = dialogue_random,
    .pid = mock_pid,
    .wake_fd = dialogue_wake_fd,
    .resolve = mock_resolve,
    .connect = mock_connect,
    .connected = mock_connected,
    .send = mock_send,
    .receive = mock_receive,
    .close = mock_close,
    .wait = mock_wait,
};

static inline dlock_factory *mock_open(struct mock *mock, const dlocki_kernel *kernel,
                                       const char *url, const dlock_config *config)
{
    mock->world.now = 1000000;
    mock->world.said = dialogue_said;
    mock->pid = 1;

    dlock_factory *factory = dlocki_open_in(kernel, mock, url, config, NULL);
    FUZZ_CHECK(factory != NULL);
    return factory;
}

#endif /* FUZZ_MOCK_SERVERS_H */
