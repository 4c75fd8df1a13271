/* Looks up host names. getaddrinfo blocks and cannot be cancelled, so each lookup gets a thread.
 * That thread may outlive its factory, and therefore has no descriptor and none of its memory. */
#pragma once
#include "base/config.h"
#include "base/kernel.h"
#include "base/threads.h"
#include "base/numbers.h"
#include "base/descriptors.h"
#include "base/system.h"
#include "base/scan.h"
#include "base/modules.h"
#include "base/forks.h"

/* The errno for an error of getaddrinfo, which has just returned. */
static int dlocki_lookup_errno(int failed)
{
    if (failed == EAI_MEMORY) {
        return ENOMEM;
    }

    const bool has_errno = dlocki_lookup_sets_errno(failed) && errno != 0;
    return has_errno ? errno : ENOENT;
}

static int dlocki_resolve(void *context, const char *host, int port, dlocki_address *found,
                          int room)
{
    struct addrinfo hints;
    struct addrinfo *list = NULL;
    struct addrinfo *one;
    const bool has_entered = dlocki_resolver_enter(host);
    const unsigned plugs = dlocki_plug();
    char service[21];
    int count = 0;
    int failed;
    (void)context;

    memset(&hints, 0, sizeof hints);
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICSERV;
    service[dlocki_digits(port, service)] = 0;

    errno = 0;
    failed = getaddrinfo(host, service, &hints, &list);
    dlocki_unplug(plugs);
    dlocki_resolver_leave(has_entered);
    if (failed != 0) {
        return -dlocki_lookup_errno(failed);
    }

    for (one = list; one != NULL && count < room; one = one->ai_next) {
        if (one->ai_addrlen <= sizeof found->at) {
            memcpy(&found[count].at, one->ai_addr, one->ai_addrlen);
            found[count++].length = (socklen_t)one->ai_addrlen;
        }
    }

    freeaddrinfo(list);
    return count;
}

#ifdef DLOCK_NO_THREADS
#define dlocki_lookup_begin NULL
#define dlocki_lookup_collect NULL
#define dlocki_lookup_drop NULL
#else
enum { DLOCKI_LOOKUP_RUNS, DLOCKI_LOOKUP_DONE, DLOCKI_LOOKUP_DROPPED };

typedef struct dlocki_lookup {
    int state;   /* atomic; the thread frees a lookup that was dropped */
    dlocki_thread thread;
    int64_t began_at;
    int port;
    char host[DLOCKI_HOST_MAX + 1];
    dlocki_found found;
} dlocki_lookup;

static bool dlocki_is_numeric(const char *host)
{
    const bool looks_numeric = strchr(host, ':') != NULL || host[strspn(host, "0123456789.")] == 0;
    if (!looks_numeric) {
        return false;
    }

    struct addrinfo hints;
    struct addrinfo *list = NULL;
    memset(&hints, 0, sizeof hints);
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICHOST;
    if (getaddrinfo(host, NULL, &hints, &list) != 0) {
        return false;
    }

    freeaddrinfo(list);
    return true;
}

static void *dlocki_lookup_run(void *argument)
{
    dlocki_lookup *lookup = (dlocki_lookup *)argument;
    dlocki_found *found = &lookup->found;

    found->count = -ENOMEM;
    if (dlocki_network_begin()) {   /* the factory may end its own use meanwhile */
        found->count =
            dlocki_resolve(NULL, lookup->host, lookup->port, found->addresses, DLOCKI_ADDRESS_MAX);
        dlocki_network_end();
    }

    found->at = dlocki_now(NULL);
    if (!dlocki_swap(&lookup->state, DLOCKI_LOOKUP_RUNS, DLOCKI_LOOKUP_DONE)) {
        free(lookup);
    }
    return NULL;
}

/* Gives a lookup that has only just begun a moment to end. */
static void dlocki_lookup_linger(void *context, const dlocki_lookup *lookup)
{
    while (dlocki_load(&lookup->state) == DLOCKI_LOOKUP_RUNS &&
           dlocki_now(context) < dlocki_plus(lookup->began_at, DLOCKI_LOOKUP_END_MS)) {
        dlocki_nap();
    }
}

/* A lookup plugs the closed ones of the descriptors 0 to 2, and may outlast the call that begins
 * it. A daemon expects them to be free after that call, so it gives the lookup a moment. */
static void *dlocki_lookup_begin(void *context, const char *host, int port)
{
    if (dlocki_is_numeric(host)) {
        return NULL;
    }

    dlocki_lookup *lookup = (dlocki_lookup *)calloc(1, sizeof *lookup);
    if (lookup == NULL) {
        return NULL;
    }

    lookup->began_at = dlocki_now(context);
    lookup->port = port;
    memcpy(lookup->host, host, strlen(host) + 1);
    if (dlocki_thread_open(lookup, &lookup->thread, dlocki_lookup_run) != 0) {
        free(lookup);
        return NULL;
    }

    const unsigned plugs = dlocki_plug();
    if (plugs != 0) {
        dlocki_lookup_linger(context, lookup);
    }
    dlocki_unplug(plugs);
    return lookup;
}

static bool dlocki_lookup_collect(void *context, void *begun, dlocki_found *found)
{
    const dlocki_lookup *lookup = (const dlocki_lookup *)begun;
    (void)context;
    if (dlocki_load(&lookup->state) != DLOCKI_LOOKUP_DONE) {
        return false;
    }

    *found = lookup->found;
    return true;
}

/* The lookup gets a moment, so that usually no thread is left. */
static void dlocki_lookup_drop(void *context, void *begun, bool forked)
{
    dlocki_lookup *lookup = (dlocki_lookup *)begun;
    const dlocki_thread thread = lookup->thread;

    if (!forked) {
        dlocki_lookup_linger(context, lookup);
        if (dlocki_swap(&lookup->state, DLOCKI_LOOKUP_RUNS, DLOCKI_LOOKUP_DROPPED)) {
            dlocki_module_keep(__func__);   /* the thread still runs this code */
            dlocki_thread_detach(thread);
            return;
        }
        dlocki_thread_join(thread);
    }

    free(lookup);
}
#endif
