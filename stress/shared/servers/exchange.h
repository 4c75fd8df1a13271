/* Matches the replies on one connection to their requests, and finds those that are dangerous to
 * lose: the server has granted, extended or released a lock, and only this reply says so. On a
 * subscriber's connection, it finds the messages of hand-offs. */
#ifndef EXCHANGE_H
#define EXCHANGE_H

#include "stress/shared/servers/proxy.h"

#include <hiredis/hiredis.h>

enum { EXCHANGE_OWNER = 36, EXCHANGE_REQUESTS = 16 };

/* An acquire, an extend or a release, or its reply; or the message of a hand-off. */
struct deed {
    enum proxy_aim aim;           /* PROXY_ANY: there is none */
    uint64_t number;              /* of the request, on its connection */
    char owner[EXCHANGE_OWNER];
};

struct exchange {
    redisReader *requests;        /* NULL: the replies can no longer be matched */
    redisReader *replies;
    uint64_t asked;
    uint64_t answered;
    struct deed awaited[EXCHANGE_REQUESTS];   /* by number; a later request replaces an older one */
    struct deed last;             /* the latest one that the server has answered */
    struct deed news;             /* the latest reply that did something; the caller clears it */
    size_t fresh_bytes;           /* from the server, since the caller has cleared this */
    bool begins_with_switch;      /* those bytes begin with the message "+switch-master" */
    bool is_sentinel;
    bool is_subscriber;           /* it gets messages that are no replies, and runs no scripts */
};

void exchange_open(struct exchange *exchange);
void exchange_close(struct exchange *exchange);

/* The plain bytes of each direction, in pieces of any size. */
void exchange_request(struct exchange *exchange, const char *bytes, size_t length);
void exchange_reply(struct exchange *exchange, const char *bytes, size_t length);

/* Was `news` the very last thing that the server sent? */
bool exchange_ends_with_news(const struct exchange *exchange);

/* Do they belong to the same call, perhaps on two servers of a quorum? */
bool deed_equals(const struct deed *one, const struct deed *other);

#endif /* EXCHANGE_H */
