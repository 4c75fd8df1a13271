/* A connection to the server that a URL leads to, for what is no business of the library: faults.
 * A process that uses TLS calls link_prepare_tls first. */
#ifndef LINK_H
#define LINK_H

#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stddef.h>

/* NULL: `why` says why. To be closed with redisFree. Nothing on it takes longer than `timeout_ms`
 * between two bytes. */
redisContext *link_open(const char *url, int timeout_ms, char *why, size_t room);

/* The number of servers that a cluster's or quorum's URL names; 1 for any other URL. */
int link_servers(const char *url);

/* As link_open, for one of those servers. */
redisContext *link_open_nth(const char *url, int nth, int timeout_ms, char *why, size_t room);

/* As link_open, for the "host:port" that a cluster names in a redirection. NULL on failure. */
redisContext *link_open_at(const char *url, const char *address, int timeout_ms);

bool link_is_quorum(const char *url);

/* As link_open, for the nth sentinel of the URL. NULL on failure. */
redisContext *link_open_sentinel(const char *url, int nth, int timeout_ms);

enum { LINK_ADDRESS_MAX = 300 };

/* What a URL says about its set-up, with the library's defaults. */
struct link_setup {
    int sentinels;
    int replicas;
    int64_t abstain_ms;                /* 0 = none                                */
    char master[LINK_ADDRESS_MAX];     /* its name at the sentinels               */
    char address[LINK_ADDRESS_MAX];    /* of the nth sentinel or server of a quorum */
};

struct link_setup link_setup_of(const char *url, int nth);

/* The key's slot in a cluster. */
int link_slot(const char *key);

/* Calls `visit` with each URL of a quorum, or once with any other URL. */
void link_each_url(const char *url, void (*visit)(const char *url));

/* Does it name one server? Asks the server, because a redis:// URL can lead into a cluster. */
bool link_is_single(const char *url);

/* Loads the URL's certificates for this process and its children, once. False: it has no TLS. */
bool link_prepare_tls(const char *url);

/* A client's TLS session that presents and checks certificates as the library does. `host` is
 * expected unless the URL has a tls_server_name. NULL on failure. */
struct ssl_st *link_tls_session(const char *host);

/* DLOCK_IF_HELD. It is here because the tests plant their bugs only in this copy of the library. */
extern const char link_if_held[];

/* The first value in the reply to an acquire that won, and a flag in the reply to a release. */
extern const int link_granted;
extern const int link_was_held;

/* The URL's ?prefix=, or "". The text is valid until the next call. */
const char *link_prefix(const char *url);

enum { LINK_KEY_MAX = 2048 };

/* The key of a lock as the server stores it. With a `part` such as "fence", it is the name of that
 * helper key instead, which has the same slot in a cluster. */
void link_key(const char *prefix, const char *name, const char *part, char key[LINK_KEY_MAX]);

/* Do these bytes of a client run one of the library's acquire, extend or release scripts? */
bool link_acquires(const char *bytes, size_t length);
bool link_extends(const char *bytes, size_t length);
bool link_releases(const char *bytes, size_t length);

/* The text of the library's extend script. */
const char *link_extend_script(bool is_shared);

#endif /* LINK_H */
