#define _GNU_SOURCE   /* SO_PEERNAME */
#include "stress/shared/servers/bridge.h"

#include "stress/shared/servers/link.h"

#include <netdb.h>
#include <openssl/err.h>
#include <stdio.h>
#include <string.h>

enum { HOST_MAX = 256, PORT_MAX = 8, TICKETS_MAX = 64 };

/* The proxy does the handshakes of all workers, so on a busy machine they would time out. Resuming
 * a session costs far less than checking the certificates again. */
static struct ticket {
    char server[2 * HOST_MAX + PORT_MAX];   /* its address, and the name that was checked */
    SSL_SESSION *session;
} tickets[TICKETS_MAX];

/* NULL: there are too many servers. */
static struct ticket *ticket_of(const char *name, const char *host, const char *port)
{
    char server[sizeof tickets->server];
    (void)snprintf(server, sizeof server, "%.255s %s %s", name, host, port);
    for (struct ticket *ticket = tickets; ticket < tickets + TICKETS_MAX; ticket++) {
        if (ticket->server[0] == '\0' || strcmp(ticket->server, server) == 0) {
            memcpy(ticket->server, server, sizeof server);
            return ticket;
        }
    }
    return NULL;
}

/* Both ways use a copy, because OpenSSL invalidates the session of a connection that is cut. */
static void ticket_use(const struct ticket *ticket, SSL *tls)
{
    if (ticket != NULL && ticket->session != NULL) {
        SSL_SESSION *copy = SSL_SESSION_dup(ticket->session);
        (void)SSL_set_session(tls, copy);
        SSL_SESSION_free(copy);
    }
}

static void ticket_store(struct ticket *ticket, const SSL *tls)
{
    if (ticket != NULL) {
        SSL_SESSION_free(ticket->session);
        ticket->session = SSL_SESSION_dup(SSL_get_session(tls));
    }
}

static EVP_PKEY *make_key(void)
{
    EVP_PKEY *key = NULL;
    EVP_PKEY_CTX *maker = EVP_PKEY_CTX_new_id(EVP_PKEY_EC, NULL);
    if (maker != NULL && EVP_PKEY_keygen_init(maker) == 1 &&
        EVP_PKEY_CTX_set_ec_paramgen_curve_nid(maker, NID_X9_62_prime256v1) == 1) {
        (void)EVP_PKEY_keygen(maker, &key);
    }
    EVP_PKEY_CTX_free(maker);
    return key;
}

/* Only our own workers can reach the proxy, and they accept any certificate from it. So this
 * side uses the cheapest key exchange. */
static SSL_CTX *make_context(void)
{
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    EVP_PKEY *key = make_key();
    X509 *certificate = X509_new();
    if (context == NULL || key == NULL || certificate == NULL ||
        X509_gmtime_adj(X509_getm_notBefore(certificate), 0) == NULL ||
        X509_gmtime_adj(X509_getm_notAfter(certificate), 0) == NULL ||
        X509_set_pubkey(certificate, key) != 1 || X509_sign(certificate, key, EVP_sha256()) == 0 ||
        SSL_CTX_set1_groups_list(context, "X25519:P-256") != 1 ||
        SSL_CTX_use_certificate(context, certificate) != 1 ||
        SSL_CTX_use_PrivateKey(context, key) != 1 || SSL_CTX_set_num_tickets(context, 0) != 1) {
        SSL_CTX_free(context);
        context = NULL;
    }
    X509_free(certificate);
    EVP_PKEY_free(key);
    return context;
}

/* The relay does all reading and writing, so the session works on buffers. `tls` may be NULL. */
static bool give_buffers(SSL *tls)
{
    if (tls != NULL) {
        SSL_set_bio(tls, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    }
    return tls != NULL && SSL_get_rbio(tls) != NULL && SSL_get_wbio(tls) != NULL;
}

static void fail(struct bridge *bridge, struct pair *pair)
{
    bridge_close(bridge);
    pair->up.length = pair->down.length = 0;
    pair->cut = true;
}

void bridge_open(struct bridge *bridge, struct pair *pair)
{
    static SSL_CTX *context;
    if (pair->up.bytes[pair->up.start] != SSL3_RT_HANDSHAKE) {
        return;
    }
    context = context != NULL ? context : make_context();
    bridge->inner = SSL_new(context);
    bridge->waiting = BIO_new(BIO_s_mem());
    if (give_buffers(bridge->inner) && bridge->waiting != NULL) {
        (void)SSL_set_mode(bridge->inner, SSL_MODE_NO_AUTO_CHAIN);
        SSL_set_accept_state(bridge->inner);
    } else {
        fail(bridge, pair);
    }
}

void bridge_close(struct bridge *bridge)
{
    SSL_free(bridge->inner);
    SSL_free(bridge->outer);
    BIO_free(bridge->waiting);
    *bridge = (struct bridge){0};
}

/* The worker names the host that it expects, unless that is an address. */
static bool begin_outer(struct bridge *bridge, const struct pair *pair)
{
    char host[HOST_MAX];
    char port[PORT_MAX];
    struct sockaddr_storage address;
    socklen_t length = sizeof address;
    const char *name = SSL_get_servername(bridge->inner, TLSEXT_NAMETYPE_host_name);
    /* Unlike getpeername, SO_PEERNAME also knows a distant server that has not accepted yet. It
     * wants the exact length, which is that of our own address. */
    if (getsockname(pair->up.to, (struct sockaddr *)&address, &length) != 0 ||
        getsockopt(pair->up.to, SOL_SOCKET, SO_PEERNAME, &address, &length) != 0 ||
        getnameinfo((struct sockaddr *)&address, length, host, sizeof host, port, sizeof port,
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
        return false;
    }
    name = name != NULL ? name : host;
    bridge->outer = link_tls_session(name);
    if (!give_buffers(bridge->outer)) {
        return false;
    }
    bridge->ticket = ticket_of(name, host, port);
    ticket_use(bridge->ticket, bridge->outer);
    return true;
}

/* Appends what the session has to send. False: it does not fit. */
static bool drain(SSL *tls, struct stream *stream)
{
    BIO *buffer = SSL_get_wbio(tls);
    memmove(stream->bytes, stream->bytes + stream->start, stream->length);
    stream->start = 0;
    int got = BIO_read(buffer, stream->bytes + stream->length, (int)(RELAY_ROOM - stream->length));
    stream->length += got > 0 ? (size_t)got : 0;
    return BIO_ctrl_pending(buffer) == 0;
}

static bool flush(struct bridge *bridge, struct pair *pair)
{
    char text[RELAY_READ];
    int got;
    if (bridge->outer != NULL && SSL_do_handshake(bridge->outer) == 1) {
        while ((got = BIO_read(bridge->waiting, text, sizeof text)) > 0) {
            (void)SSL_write(bridge->outer, text, got);
        }
    }
    return drain(bridge->inner, &pair->down) &&
           (bridge->outer == NULL || drain(bridge->outer, &pair->up));
}

static void consume(SSL *tls, struct stream *stream)
{
    ERR_clear_error();
    (void)BIO_write(SSL_get_rbio(tls), stream->bytes + stream->start, (int)stream->length);
    stream->length = 0;
}

/* A worker whose session has ended closes its connection by itself. */
void bridge_request(struct bridge *bridge, struct pair *pair, struct exchange *exchange)
{
    char text[RELAY_READ];
    int got;
    consume(bridge->inner, &pair->up);
    while ((got = SSL_read(bridge->inner, text, sizeof text)) > 0) {
        exchange_request(exchange, text, (size_t)got);
        (void)BIO_write(bridge->waiting, text, got);
    }
    bool is_due = bridge->outer == NULL && SSL_is_init_finished(bridge->inner);
    if ((is_due && !begin_outer(bridge, pair)) || !flush(bridge, pair)) {
        fail(bridge, pair);
    }
}

void bridge_reply(struct bridge *bridge, struct pair *pair, struct exchange *exchange)
{
    char text[RELAY_READ];
    int got;
    if (bridge->outer == NULL) {
        fail(bridge, pair);
        return;
    }
    consume(bridge->outer, &pair->down);
    while ((got = SSL_read(bridge->outer, text, sizeof text)) > 0) {
        ticket_store(bridge->ticket, bridge->outer);
        bridge->ticket = NULL;
        exchange_reply(exchange, text, (size_t)got);
        (void)SSL_write(bridge->inner, text, got);
    }
    pair->cut = pair->cut || SSL_get_error(bridge->outer, got) != SSL_ERROR_WANT_READ;
    if (!flush(bridge, pair)) {
        fail(bridge, pair);
    }
}
