/* A request: the arguments of a public function, in one form for all calls. */
#pragma once
#include "base/config.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "factory/lives.h"

/* What a public function asks for. */
typedef struct dlocki_request {
    int call;                        /* the event that begins it                    */
    bool starts;                     /* it returns at once, and `done` is called    */
    bool defers_done;                /* `done` is only a placeholder; see async.h   */
    int64_t lease_ms;                /* EXTEND, LEAVE                               */
    dlock_done *done;
    void *user;                      /* for `done`                                  */
    dlock_factory *factory;          /* these four: only for calls that name a key  */
    const char *key;
    const dlock_options *options;
    const dlocki_subject *subject;   /* an acquire needs none                       */
    dlocki_gate *gate;               /* keeps `factory` until the use begins; or NULL */
} dlocki_request;

static inline dlocki_request dlocki_key_request(int call, dlock_factory *factory, const char *key,
                                                const dlock_options *options)
{
    dlocki_request request = {call, false, false, 0, NULL, NULL, factory, key, options, NULL, NULL};
    return request;
}

/* A request about the lock that the handle holds. */
static inline dlocki_request dlocki_held_request(int call, int64_t lease_ms)
{
    dlocki_request request = dlocki_key_request(call, NULL, NULL, NULL);
    request.lease_ms = lease_ms;
    return request;
}

static const dlock_options dlocki_no_options = DLOCK_INIT;

static size_t dlocki_key_length(const char *key, const dlock_options *options)
{
    if (key == NULL) {
        return 0;
    }
    if (options->key_length != 0) {
        return options->key_length;
    }
    return strnlen(key, DLOCK_KEY_MAX + 1);
}

/* How many bytes of the prefix go before the request's key. A query's argument may be no key. */
static inline size_t dlocki_prefix_length(const dlocki_request *request)
{
    size_t length = request->factory->prefix_length;
    if (length == 0 || request->call != DLOCKI_EVENT_QUERY) {
        return length;
    }

    const dlocki_query *query = request->subject->query;
    const bool is_key =
        query == NULL || (request->key != NULL && (query->by_key || query->takes_key));
    return is_key ? length : 0;
}
