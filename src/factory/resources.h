/* A factory's memory, descriptors, random bytes and nodes. */
#pragma once
#include "base/config.h"
#include "base/kernel.h"
#include "base/threads.h"
#include "base/numbers.h"
#include "base/scan.h"
#include "base/errors.h"
#include "url/url.h"
#include "factory/factory.h"

static bool dlocki_is_self(const dlocki_own_thread *thread)
{
    return dlocki_load(&thread->runs) != 0 && dlocki_thread_is_self(thread->id);
}

/* These two enclose the program's `alloc`, `free` and `login`, which can run in the renewer. */
static void dlocki_hook_begin(dlock_factory *factory)
{
    if (dlocki_is_self(&factory->renewer)) {
        dlocki_signals_restore(&factory->renewer.mask);
    }
}

static void dlocki_hook_end(dlock_factory *factory)
{
    if (dlocki_is_self(&factory->renewer)) {
        dlocki_signals_block(NULL);
    }
}

/* Returns memory that is all zero, or NULL. */
static void *dlocki_allocate(dlock_factory *factory, size_t size)
{
    void *memory;
    if (factory->alloc != NULL) {
        dlocki_hook_begin(factory);
        memory = factory->alloc(size, factory->user);
        dlocki_hook_end(factory);
    } else {
        memory = DLOCK_MALLOC(size);
    }
    return memory != NULL ? memset(memory, 0, size) : NULL;
}

/* A copy of the factory's `free`, for when the factory itself may be gone. */
typedef struct dlocki_allocator {
    void (*release)(void *, void *);
    void *user;
} dlocki_allocator;

/* Wipes the memory first, because it may hold owners or passwords. Accepts NULL. */
static void dlocki_allocator_free(dlocki_allocator allocator, void *memory, size_t size)
{
    if (memory == NULL) {
        return;
    }
    DLOCKI_UNPOISON(memory, size);
    dlocki_wipe(memory, size);
    if (allocator.release != NULL) {
        allocator.release(memory, allocator.user);
    } else {
        DLOCK_FREE(memory);
    }
}

static void dlocki_deallocate(dlock_factory *factory, void *memory, size_t size)
{
    const dlocki_allocator allocator = {factory->free, factory->user};
    if (factory->free == NULL || memory == NULL) {   /* no hook runs, so unblock no signal */
        dlocki_allocator_free(allocator, memory, size);
        return;
    }

    dlocki_hook_begin(factory);
    dlocki_allocator_free(allocator, memory, size);
    dlocki_hook_end(factory);
}

/* The only thing that a forked child does with a descriptor, and only if it is still dlock's. */
static void dlocki_fd_close(dlock_factory *factory, int fd)
{
    const dlocki_kernel *kernel = factory->kernel;
    if (fd >= 0 && (!factory->forked || kernel->is_inherited == NULL ||
                    kernel->is_inherited(fd, factory->pid))) {
        (kernel->close)(factory->context, fd);
    }
}

/* Ends a connection, even if a forked child has it open. `resets`: undelivered bytes are lost. */
static void dlocki_socket_close(dlock_factory *factory, int fd, bool resets)
{
    if (fd >= 0 && !factory->forked) {
        if (resets && factory->kernel->abort != NULL) {
            (factory->kernel->abort)(factory->context, fd);
        }
        if (factory->kernel->end != NULL) {
            factory->kernel->end(factory->context, fd);
        }
    }
    dlocki_fd_close(factory, fd);
}

/* Returns 0, or -errno. After a failure the waker may still be passed to dlocki_waker_close. */
static int dlocki_waker_open(dlock_factory *factory, dlocki_waker *waker)
{
    int fds[2];
    int result = factory->kernel->wake_fd(factory->context);
    fds[0] = fds[1] = result;
    if (result < 0 && !dlocki_is_shortage(-result) && factory->kernel->wake_pair != NULL) {
        result = factory->kernel->wake_pair(factory->context, fds);
    }
    waker->read_fd = result < 0 ? -1 : fds[0];
    waker->write_fd = result < 0 ? -1 : fds[1];
    return result < 0 ? result : 0;
}

static void dlocki_waker_close(dlock_factory *factory, dlocki_waker *waker)
{
    const dlocki_waker old = *waker;
    waker->read_fd = waker->write_fd = -1;
    if (old.write_fd != old.read_fd) {   /* first: a write without a reader would raise SIGPIPE */
        dlocki_fd_close(factory, old.write_fd);
    }
    dlocki_fd_close(factory, old.read_fd);
}

/* Gets eight random bytes. None are kept in stock: all processes that are started from one snapshot
 * of this one would use the same. */
static bool dlocki_random_draw(dlock_factory *factory, unsigned char *bytes)
{
    return (factory->kernel->random)(factory->context, bytes, 8);
}

/* Gives the factory a new id, also in the name of its connections. False: it keeps the old one. */
static DLOCKI_ATTRIBUTE((cold)) bool dlocki_id_draw(dlock_factory *factory)
{
    unsigned char random[8];
    if (!dlocki_random_draw(factory, random)) {
        return false;
    }

    dlocki_hex(random, 'a', factory->id);
    if (factory->own_name[0] != 0) {
        memcpy(factory->own_name + strlen("dlock:"), factory->id, 16);
    }
    return true;
}

static void dlocki_say_place(const dlocki_node *node, const dlocki_place *place, const char *what,
                             dlock_error *error, int code, int os_errno, const char *says)
{
    const char *host = dlocki_place_shown(node->url, place);
    if (place->is_unix) {
        dlocki_say(error, code, os_errno, "The %s at %.64s %s.", what, host, says);
    } else {
        dlocki_say(error, code, os_errno, "The %s at %.64s, port %d, %s.", what, host,
                   (int)place->port, says);
    }
    error->node = node->index;
}

static void dlocki_say_server(const dlocki_node *node, dlock_error *error, int code, int os_errno,
                              const char *says)
{
    dlocki_say_place(node, &node->place, "server", error, code, os_errno, says);
}

static void dlocki_say_cause(const dlocki_node *node, dlock_error *error, int cause)
{
    int code = cause == DLOCKI_CAUSE_NO_MEMORY ? DLOCK_MEMORY : DLOCK_UNREACHABLE;
    dlocki_say_server(node, error, code, 0, dlocki_cause_says(cause));
}

static const char dlocki_says_garbage[] = "sent an invalid or unexpected reply";
static const char dlocki_says_late[] = "did not reply in time";
static const char dlocki_says_closed[] = "closed the connection";
static const char dlocki_says_wordless[] =
    "closes connections without replying; if it requires TLS, write rediss://";
static const char dlocki_says_unproven[] =
    "closes connections after the TLS handshake; perhaps it wants a certificate: tls_cert_file";

/* --- nodes */

/* These declare `name`, and walk nodes or links. `of` is a factory, its `active`, or a node.
 * A loop with an index takes fewer instructions, so the path of every call has those. */
#define DLOCKI_EACH_OF(type, name, all, count) \
    for (type *const *at_##name = (all), *name = NULL; \
         at_##name < (all) + (count) && (name = *at_##name, true); at_##name++)
#define DLOCKI_EACH_NODE(name, of) DLOCKI_EACH_OF (dlocki_node, name, (of)->nodes, (of)->node_count)
#define DLOCKI_EACH_LINK(name, of) DLOCKI_EACH_OF (dlocki_link, name, (of)->links, (of)->link_count)

static bool dlocki_is_command_link(const dlocki_link *link)
{
    return link == &link->node->link;
}

/* Is a planned failover about to replace this server? See servers/sentinel/pause.h. */
static inline bool dlocki_is_paused(const dlocki_node *node)
{
    return node->factory->now < node->pause.until;
}

/* Is this an extend that does not wait for a sentinel's vote? Its lease might end in that wait, and
 * would not outlast a failover anyway. */
static inline bool dlocki_is_hasty(const dlocki_node *node, const dlocki_record *lock)
{
    bool extends = lock->_phase == DLOCKI_PHASE_RENEW || lock->_phase == DLOCKI_PHASE_EXTEND;
    bool is_short = lock->_lease_ms - lock->_options.margin_ms < DLOCKI_HASTY_MS;
    return extends && is_short && !node->pause.was_warned;
}

/* Links are read in the order of `active`. Sentinels come first, because their news decides whether
 * a reply counts. */
static void dlocki_node_activate(dlocki_node *node)
{
    dlocki_active *active = &node->factory->active;
    int i;
    if (!node->is_active) {
        node->is_active = true;
        active->nodes[active->node_count++] = node;
        for (i = 0; i < node->link_count; i++) {
            active->links[active->link_count++] = node->links[(i + 2) % node->link_count];
        }
    }
}
