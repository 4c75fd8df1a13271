/* TLS in the scripted world. Between the library and the model of a server stands the other end of
 * OpenSSL, which is the server's, and between the two ends a wire that can be stopped at any byte.
 * Define DLOCK_TLS, and include tests/harness/scripted/scripted.h first. */
#ifndef SECURED_H
#define SECURED_H

#include "tests/harness/certificates.h"

/* The server says so little in a record that most answers take several, and so many at once. */
enum { RECORD_BYTES = 24, RECORDS_MAX = 64, REST_MS = 2 };

/* One direction of a connection. */
struct lane {
    size_t passed;        /* bytes                                                          */
    bool rested;          /* behind the last of them                                        */
    int64_t rests;        /* until then nothing passes                                      */
};

/* One connection. */
struct wire {
    SSL *tls;             /* the server's end                                               */
    bool hung_up;         /* the server has said all                                        */
    bool refuses;         /* the next byte that is sent; for `stutters`                     */
    bool asked;           /* for new keys since the last answer                             */
    struct lane down;     /* to the library                                                 */
    struct lane up;
    size_t held;          /* bytes of `plain`                                               */
    char plain[RECORD_BYTES];   /* what the server could not say yet                        */
};

/* What all connections do, and what was seen of them. */
struct secured {
    size_t stride;        /* each lane rests at every so-manyth byte; 0 = it does not       */
    size_t phase;         /* and this is the first                                          */
    size_t most;          /* bytes that pass at once; 0 = any number                        */
    size_t breaks_up;     /* the first that has sent so many bytes breaks; 0 = none         */
    size_t breaks_down;   /* or read so many                                                */
    bool spoils;          /* a bit of what the library reads next, once                     */
    bool stutters;        /* every other send finds no room                                 */
    bool rude;            /* the server hangs up without a word                             */
    int updates;          /* before each answer: SSL_KEY_UPDATE_...; -1 = none              */
    bool renegotiates;    /* before the next answer, once                                   */
    int64_t looks_at;     /* the world does, for a lane                                     */
    int idle;             /* calls in a row that moved nothing, while no time passed        */
    int most_idle;
    int64_t idle_at;
    int parted;           /* connections whose end the library has announced                */
    struct wire wires[WORLD_SOCKETS];
};

static struct secured the_secured;
static struct certificate authority;
static SSL_CTX *server_tls;

static inline struct wire *wire_at(int fd)
{
    return &the_secured.wires[fd - WORLD_FD];
}

/* A call of the kernel by the library has moved something, or nothing. */
static inline void secured_note(const struct world *world, bool moved)
{
    struct secured *all = &the_secured;
    all->idle = moved || all->idle_at != world->now ? 0 : all->idle + 1;
    all->idle_at = world->now;
    all->most_idle = all->idle > all->most_idle ? all->idle : all->most_idle;
}

/* The sockets take bytes again, or have some. */
static inline void secured_goes_on(struct world *world)
{
    world->send_room = -1;
}

/* How many of `count` bytes pass now? */
static inline size_t lane_lets(struct world *world, struct lane *lane, size_t count)
{
    struct secured *all = &the_secured;
    size_t left = count;
    if (all->stride > 0) {
        left = (all->phase + all->stride - lane->passed % all->stride) % all->stride;
        if (left == 0 && !lane->rested) {
            lane->rested = true;
            lane->rests = world->now + REST_MS;
            if (lane->rests != all->looks_at) {
                world_at(world, REST_MS, secured_goes_on);
            }
            all->looks_at = lane->rests;
        }
        left = left > 0 ? left : all->stride;
    }
    left = all->most > 0 && all->most < left ? all->most : left;
    return world->now < lane->rests ? 0 : left < count ? left : count;
}

static inline void lane_pass(struct lane *lane, size_t count)
{
    lane->passed += count;
    lane->rested = false;
}

/* Has this lane reached the byte behind which the connection breaks? */
static inline bool wire_breaks(struct world *world, int fd, const struct lane *lane, size_t *at)
{
    bool breaks = *at != 0 && lane->passed >= *at;
    if (breaks) {
        *at = 0;
        socket_hang_up(world, socket_at(world, fd), true);
    }
    return breaks;
}

/* Makes this the thread's only error of OpenSSL; 0 = none. */
static inline void secured_error_restore(unsigned long error)
{
    ERR_clear_error();
    if (error != 0) {
#ifdef ERR_raise
        ERR_raise(ERR_GET_LIB(error), ERR_GET_REASON(error));
#else
        ERR_put_error(ERR_GET_LIB(error), 0, ERR_GET_REASON(error), __FILE__, __LINE__);
#endif
    }
}

/* The server reads what has come. What it answers waits until the library reads.
 * Both ends share the thread's errors. If the library is sending an alert, its error must survive,
 * or OpenSSL would tell it to retry a connection that has failed. */
static inline void wire_turn(struct world *world, int fd)
{
    struct wire *wire = wire_at(fd);
    char plain[16384];
    int got;
    const unsigned long library_error = ERR_peek_error();
    ERR_clear_error();
    while ((got = SSL_read(wire->tls, plain, sizeof plain)) > 0) {
        assert_int_equal(fake_send(world, fd, plain, (size_t)got), got);
    }
    if (SSL_get_error(wire->tls, got) == SSL_ERROR_SSL) {
        socket_hang_up(world, socket_at(world, fd), true);   /* as it has not read all */
    }
    secured_error_restore(library_error);
}

/* What is held becomes a record, behind what the server asks for; false: not now. */
static inline bool wire_write(struct wire *wire)
{
    struct secured *all = &the_secured;
    if (all->renegotiates) {
        all->renegotiates = false;
        assert_int_equal(SSL_renegotiate(wire->tls), 1);
        assert_int_equal(SSL_do_handshake(wire->tls), 1);
    } else if (!wire->asked && all->updates >= 0 && SSL_version(wire->tls) == TLS1_3_VERSION) {
        assert_int_equal(SSL_key_update(wire->tls, all->updates), 1);
    }
    wire->asked = true;
    if (SSL_write(wire->tls, wire->plain, (int)wire->held) <= 0) {
        return false;
    }
    wire->held = 0;
    wire->asked = false;
    return true;
}

/* The server says what it has to say, in many records. 1: it said something; else what fake_receive
 * answers. */
static inline long wire_speak(struct world *world, int fd)
{
    struct wire *wire = wire_at(fd);
    long got = 1;
    for (int i = 0; i < RECORDS_MAX && got > 0; i++) {
        if (wire->held == 0) {
            got = fake_receive(world, fd, wire->plain, sizeof wire->plain);
            wire->held = got > 0 ? (size_t)got : 0;
        }
        if (wire->held > 0) {
            got = wire_write(wire) ? 1 : -EAGAIN;
        }
    }
    if (got == 0 && !wire->hung_up && !the_secured.rude) {
        wire->hung_up = true;
        (void)SSL_shutdown(wire->tls);
    }
    ERR_clear_error();
    return BIO_pending(SSL_get_wbio(wire->tls)) > 0 ? 1 : got;
}

/* --------------------------------------------------------------------------------- the kernel */
/* A call that is to fail is one of the library's: what the server's end does is not counted. */

static int secured_connect(void *world, const dlocki_address *address)
{
    int fd = fake_connect(world, address);
    struct wire *wire;
    if (fd < 0) {
        return fd;
    }
    wire = wire_at(fd);
    SSL_free(wire->tls);
    memset(wire, 0, offsetof(struct wire, plain));
    wire->tls = SSL_new(server_tls);
    assert_non_null(wire->tls);
    SSL_set_bio(wire->tls, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_accept_state(wire->tls);
    return fd;
}

static long secured_send(void *context, int fd, const void *bytes, size_t count)
{
    struct world *world = world_of(context);
    struct wire *wire = wire_at(fd);
    const struct fake_socket *socket = socket_at(world, fd);
    size_t sent = lane_lets(world, &wire->up, count);
    int fail_at = world->fail_at;
    if (kernel_fails(world) || wire_breaks(world, fd, &wire->up, &the_secured.breaks_up)) {
        return -EPIPE;
    }
    if (socket->hung_up && world->now >= socket->eof_at) {
        return fake_send(world, fd, bytes, count);
    }
    world->send_room = sent == 0 ? 0 : world->send_room;
    wire->refuses = the_secured.stutters && !wire->refuses;
    sent = wire->refuses || world->send_room == 0 ? 0 : sent;
    secured_note(world, sent > 0);
    if (sent == 0) {
        return -EAGAIN;
    }
    lane_pass(&wire->up, sent);
    assert_int_equal(BIO_write(SSL_get_rbio(wire->tls), bytes, (int)sent), sent);
    world->fail_at = 0;
    wire_turn(world, fd);
    world->fail_at = fail_at;
    return (long)sent;
}

static long secured_receive(void *context, int fd, void *bytes, size_t count)
{
    struct world *world = world_of(context);
    struct wire *wire = wire_at(fd);
    size_t got = lane_lets(world, &wire->down, count);
    long said = -EAGAIN;
    int fail_at = world->fail_at;
    if (kernel_fails(world) || wire_breaks(world, fd, &wire->down, &the_secured.breaks_down)) {
        return -ECONNRESET;
    }
    world->fail_at = 0;
    if (got > 0) {
        said = BIO_pending(SSL_get_wbio(wire->tls)) > 0 ? 1 : wire_speak(world, fd);
    }
    world->fail_at = fail_at;
    secured_note(world, said > 0);
    if (said <= 0) {
        return said;
    }
    said = BIO_read(SSL_get_wbio(wire->tls), bytes, (int)got);
    assert_true(said > 0);
    ((unsigned char *)bytes)[said / 2] ^= the_secured.spoils;
    the_secured.spoils = false;
    lane_pass(&wire->down, (size_t)said);
    return said;
}

static void secured_close(void *world, int fd)
{
    if (fd >= WORLD_FD && fd < WORLD_SET_FD) {
        the_secured.parted += (SSL_get_shutdown(wire_at(fd)->tls) & SSL_RECEIVED_SHUTDOWN) != 0;
    }
    fake_close(world, fd);
}

static bool secured_readable(struct world *world, int fd)
{
    const struct wire *wire = wire_at(fd);
    return world->now >= wire->down.rests &&
           (BIO_pending(SSL_get_wbio(wire->tls)) > 0 ||
            (wire->held == 0 && socket_readable(world, socket_at(world, fd))));
}

static const dlocki_kernel secured_kernel = {
    .now = fake_now,
    .random = fake_random,
    .pid = fake_pid,
    .wake_fd = fake_wake_fd,
    .resolve = fake_resolve,
    .connect = secured_connect,
    .connected = fake_connected,
    .send = secured_send,
    .receive = secured_receive,
    .close = secured_close,
    .wait = fake_wait,
    .set_open = fake_set_open,
    .set_watch = fake_set_watch,
    .timer_open = fake_timer_open,
    .timer_set = fake_timer_set,
    .abort = fake_abort,
};

/* Nothing happens to the bytes any more. */
static inline void secured_heals(void)
{
    memset(&the_secured, 0, offsetof(struct secured, wires));
    the_secured.updates = -1;
}

/* From now on, with a version of TLS; everything else as it should be. The answer is what a factory
 * has to know of the authority. */
static inline dlock_config secured_begin(struct world *world, int version)
{
    dlock_config config = {0};
    if (server_tls == NULL) {
        struct certificate server;
        assert_true(certificate_make(&authority, NULL, "authority", -1, 1));
        assert_true(certificate_make(&server, &authority, "DNS:model", -1, 1));
        server_tls = SSL_CTX_new(TLS_server_method());
        assert_int_equal(SSL_CTX_use_certificate(server_tls, server.x509), 1);
        assert_int_equal(SSL_CTX_use_PrivateKey(server_tls, server.key), 1);
        X509_free(server.x509);
        EVP_PKEY_free(server.key);
    }
    (void)SSL_CTX_set_max_proto_version(server_tls, version);
    SSL_CTX_set_verify(server_tls, SSL_VERIFY_NONE, NULL);
    secured_heals();
    world->url = "rediss://model:6379";
    world->kernel = &secured_kernel;
    world->readable = secured_readable;
    config.tls_ca_file = authority.file;
    return config;
}

#endif /* SECURED_H */
