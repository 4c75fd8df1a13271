/* A real server with TLS. Define DLOCK_TLS, and include tests/harness/library.h first. */
#ifndef PEER_H
#define PEER_H

#include "tests/harness/certificates.h"

static const dlock_options lease = {.expiry_ms = 30000};

/* Server and client trust this one. The suite makes it. */
static struct certificate authority;

/* A server that speaks TLS on a port, beside the socket by which the tests look at it. */
struct peer {
    struct live live;
    int port;
    char port_text[8];
    char url[64];
};

/* `clients`: must they have a certificate? "yes" or "no". */
static inline void peer_start(struct peer *peer, const struct certificate *its, const char *clients,
                              const char *protocols)
{
    memset(peer, 0, sizeof *peer);
    peer->port = free_port();
    (void)snprintf(peer->port_text, sizeof peer->port_text, "%d", peer->port);
    (void)snprintf(peer->url, sizeof peer->url, "rediss://localhost:%d", peer->port);
    const char *const options[] = {"--tls-port",
                                   peer->port_text,
                                   "--tls-cert-file",
                                   its->file,
                                   "--tls-key-file",
                                   its->key_file,
                                   "--tls-ca-cert-file",
                                   authority.file,
                                   "--tls-auth-clients",
                                   clients,
                                   "--tls-protocols",
                                   protocols,
                                   NULL};
    watchdog(60);
    server_start(&peer->live.server, false, options);
}

static inline void peer_stop(struct peer *peer)
{
    server_stop(&peer->live.server);
}

static inline dlock_config trusting(void)
{
    dlock_config config = {.tls_ca_file = authority.file};
    return config;
}

static inline bool locks(const char *url, const dlock_config *config)
{
    dlock_factory *factory = open_factory(url, config);
    dlock_lock lock = DLOCK_INIT;
    bool acquired = dlock_acquire(factory, &lock, "k", &lease);
    dlock_close(factory);
    return acquired;
}

static inline void assert_says(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) {
        fail_msg("\"%s\" does not say \"%s\"", text, part);
    }
}

#endif /* PEER_H */
