/* Whole calls over TLS on a scripted server: bytes that come when they like, buffers that are full,
 * keys that change, and ends of every kind. */
#define _GNU_SOURCE
#define DLOCK_TLS
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/secured.h"

/* Calls of the kernel in a row that may move nothing: for each connection one that looks whether
 * there is more, and one that finds the buffer full. */
enum { IDLE_MAX = 6 };

/* The lanes rest at every byte in turn, of so many. */
enum { STRIDE = 20 };

static const dlock_options lease = {.expiry_ms = 10000};
static const dlock_options waits = {.expiry_ms = 10000, .wait_ms = 60000};
static const int versions[] = {TLS1_2_VERSION, TLS1_3_VERSION};

/* Two programs; each connection is secured by this version. */
static struct crowd *two_begin(int version)
{
    struct crowd *crowd = crowd_begin(0, 1);
    dlock_config config = secured_begin(crowd->world, version);
    crowd_join(crowd, &secured_kernel, &config);
    crowd_join(crowd, &secured_kernel, &config);
    return crowd;
}

/* One takes the lock, the other waits for it, is told that it is its own, and gives it back: on
 * three connections, and without asking the kernel again and again for nothing. By itself the
 * waiter would ask only after DLOCKI_LOOK_MS. */
static void hand_off(struct crowd *crowd)
{
    struct world *world = crowd->world;
    struct call *first;
    struct call *second;
    int64_t released;
    works_again(crowd->factories[0], "by a call that blocks");
    crowd_acquire(crowd, 0, "beside it", &lease)->on_done = crowd_pass_on;
    crowd_acquire(crowd, 0, "and so", &lease)->on_done = crowd_pass_on;
    first = crowd_take(crowd, 0, "k", &lease);
    second = crowd_acquire(crowd, 1, "k", &waits);
    while (world_ticket_count(world) == 0 || world_inbox_count(world) == 0) {
        crowd_run(crowd, 1);
    }
    released = world->now;
    crowd_release(first);
    crowd_finish(crowd, second);
    assert_yes(second->answer, &second->lock);
    assert_true(world->now - released < 1500);
    crowd_release(second);
    crowd_finish(crowd, second);
    assert_yes(second->answer, &second->lock);
    assert_int_equal(world->connects, 3);
    assert_in_range(the_secured.most_idle, 0, IDLE_MAX);
    crowd_close(crowd);
}

/* What the server asks for before each answer. */
enum demand { NOTHING, NEW_KEYS, NEW_KEYS_BOTH_WAYS };

/* At once, byte by byte, or with a pause before the n-th byte, for every n; half of the time every
 * other try to send finds no room. */
static void hand_off_however_bytes_come(int version, enum demand demand)
{
    enum { AT_ONCE, ONE_BYTE, WITH_PAUSES, WAYS };
    static const int updates[] = {-1, SSL_KEY_UPDATE_NOT_REQUESTED, SSL_KEY_UPDATE_REQUESTED};
    for (int way = AT_ONCE; way < WAYS; way++) {
        for (size_t phase = 0; phase < (way == WITH_PAUSES ? STRIDE : 2); phase++) {
            struct crowd *crowd = two_begin(version);
            /* With a pause after every few bytes, two whole scripts take over a second. */
            crowd->factories[0]->reply_timeout_ms = crowd->factories[1]->reply_timeout_ms = 2000;
            the_secured.stutters = phase % 2 != 0;
            the_secured.most = way == ONE_BYTE ? 1 : 0;
            the_secured.stride = way == WITH_PAUSES ? STRIDE : 0;
            the_secured.phase = phase;
            the_secured.updates = updates[demand];
            hand_off(crowd);
        }
    }
}

TEST(bytes_may_come_and_go_as_they_like)
{
    hand_off_however_bytes_come(TLS1_2_VERSION, NOTHING);
    hand_off_however_bytes_come(TLS1_3_VERSION, NOTHING);
}

TEST(the_server_may_ask_for_new_keys_before_each_answer)
{
    hand_off_however_bytes_come(TLS1_3_VERSION, NEW_KEYS);
    hand_off_however_bytes_come(TLS1_3_VERSION, NEW_KEYS_BOTH_WAYS);
}

/* With TLS 1.2. It is told no, and this one hangs up then. */
TEST(a_server_that_wants_a_new_handshake_gets_a_new_connection)
{
    for (int skip = 0; skip < 3; skip++) {
        struct crowd *crowd = two_begin(TLS1_2_VERSION);
        struct call *call;
        for (int i = 0; i < skip; i++) {
            works_again(crowd->factories[0], "k");
        }
        the_secured.renegotiates = true;
        call = crowd_take(crowd, 0, "k", &lease);
        assert_yes(dlock_extend(&call->lock, 0), &call->lock);
        assert_yes(dlock_release(&call->lock), &call->lock);
        assert_false(the_secured.renegotiates);
        assert_int_equal(crowd->world->connects, 2);
        crowd_close(crowd);
    }
}

/* What OpenSSL has taken from the socket no poll tells of. */
TEST(many_answers_may_come_at_once)
{
    enum { CALLS = 30 };
    for (int i = 0; i < 2; i++) {
        struct crowd *crowd = two_begin(versions[i]);
        char keys[CALLS][16];
        int64_t began;
        works_again(crowd->factories[0], "k");
        began = crowd->world->now;
        for (int j = 0; j < CALLS; j++) {
            (void)snprintf(keys[j], sizeof keys[j], "k%d", j);
            crowd_acquire(crowd, 0, keys[j], &lease);
        }
        crowd_until(crowd, CALLS);
        assert_int_equal(crowd->world->now - began, 2);
        crowd_close(crowd);
    }
}

/* One factory of a world of its own. */
static dlock_factory *one_begin(struct world **world, int version)
{
    dlock_config config;
    *world = world_begin();
    config = secured_begin(*world, version);
    (*world)->latency_ms = 1;
    return world_open(*world, &config);
}

static void one_round(dlock_factory *factory)
{
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_yes(dlock_release(&lock), &lock);
}

/* In the handshake that is UNREACHABLE; later the call goes on by another connection. */
TEST(a_connection_may_break_behind_any_byte)
{
    enum { STEP = 19 };
    for (size_t i = 0; i < 4; i++) {
        bool broke = true;
        for (size_t at = i + 1; broke; at += STEP) {
            struct world *world;
            dlock_factory *factory = one_begin(&world, versions[i % 2]);
            size_t *breaks = i < 2 ? &the_secured.breaks_up : &the_secured.breaks_down;
            dlock_lock lock = DLOCK_INIT;
            *breaks = at;
            if (dlock_acquire(factory, &lock, "k", &lease)) {
                assert_yes(dlock_release(&lock), &lock);
            } else {
                assert_code(&lock, DLOCK_UNREACHABLE);
                assert_int_equal(stats_of(factory).connects, 0);
            }
            broke = *breaks == 0;
            *breaks = 0;
            works_again(factory, "k");
            world_close_clean(world, factory);
        }
    }
}

/* With a word, without, and by a reset. */
TEST(a_server_may_hang_up_in_any_way)
{
    for (int way = 0; way < 6; way++) {
        struct world *world;
        dlock_factory *factory = one_begin(&world, versions[way % 2]);
        dlock_lock lock = DLOCK_INIT;
        the_secured.rude = way / 2 != 0;
        assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
        world_fault(world, FAULT_CLOSE_AFTER, DLOCKI_COMMAND_EXTEND)->bytes = way / 2 == 2;
        assert_yes(dlock_extend(&lock, 0), &lock);
        world_cut_commands(world);
        assert_yes(dlock_release(&lock), &lock);
        assert_int_equal(world->connects, 3);
        world_close_clean(world, factory);
        assert_int_equal(the_secured.parted, 1);   /* of the one that was closed by us */
    }
}

/* Its alert has come when the first command finds the connection closed. */
TEST(a_server_that_wants_a_certificate_is_heard)
{
    for (int i = 0; i < 4; i++) {
        struct world *world;
        dlock_factory *factory = one_begin(&world, versions[i % 2]);
        dlock_lock lock = DLOCK_INIT;
        world->latency_ms = i / 2;
        SSL_CTX_set_verify(server_tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        assert_no(dlock_acquire(factory, &lock, "k", &waits), &lock, DLOCK_REFUSED);
        assert_non_null(strstr(dlock_why(&lock)->text, "tls_cert_file"));
        assert_int_equal(world->connects, 1);
        world_close_clean(world, factory);
    }
}

TEST(a_refused_handshake_is_no_outage)
{
    struct world *world;
    dlock_factory *factory = one_begin(&world, versions[0]);
    SSL_CTX_set_verify(server_tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);

    const dlock_options options = {.fail_open = true};
    for (int i = 0; i < 3; i++) {
        dlock_lock lock = DLOCK_INIT;
        assert_no(dlock_acquire(factory, &lock, "k", &options), &lock, DLOCK_REFUSED);
    }
    world_close_clean(world, factory);
}

/* OpenSSL's queue of errors is the thread's, and what lies in it need not be ours. */
TEST(errors_of_the_program_are_its_own)
{
    for (int i = 0; i < 2; i++) {
        struct world *world;
        dlock_factory *factory = one_begin(&world, versions[i]);
        dlock_lock lock = DLOCK_INIT;
        ERR_raise(ERR_LIB_SSL, SSL_R_BAD_LENGTH);
        assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
        for (int j = 0; j < 3; j++) {
            world_sleep(world, 1000);
            ERR_raise(ERR_LIB_SSL, SSL_R_BAD_LENGTH);
            assert_yes(dlock_extend(&lock, 0), &lock);
            assert_int_equal(ERR_peek_error(), 0);
        }
        assert_yes(dlock_release(&lock), &lock);
        assert_int_equal(world->connects, 1);
        world_close_clean(world, factory);
    }
}

TEST(the_name_in_a_certificate_has_a_limit)
{
    char name[DLOCKI_HOST_MAX + 2] = "";
    memset(name, 'n', DLOCKI_HOST_MAX + 1);
    for (int i = 0; i < 2; i++) {
        struct world *world = world_begin();
        dlock_config config = secured_begin(world, TLS1_3_VERSION);
        dlock_factory *factory;
        dlock_error error;
        config.tls_server_name = name + i;
        factory = dlocki_open_in(&secured_kernel, world, world->url, &config, &error);
        assert_int_equal(error.code, i == 0 ? DLOCK_ARGUMENT : DLOCK_OK);
        dlock_close(factory);
    }
}

TEST(a_final_dot_is_left_out_of_the_name_check_and_of_sni)
{
    static const struct {
        const char *url;
        const char *name;
        enum { MATCHES, DIFFERS, IS_INVALID } kind;
    } cases[] = {
        {"rediss://model.:6379", NULL, MATCHES},        {"rediss://other:6379", "model.", MATCHES},
        {"rediss://other.:6379", NULL, DIFFERS},        {"rediss://model:6379", ".", IS_INVALID},
        {"rediss://model:6379", "model..", IS_INVALID},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct world *world = world_begin();
        dlock_config config = secured_begin(world, TLS1_3_VERSION);
        dlock_lock lock = DLOCK_INIT;
        world->url = cases[i].url;
        config.tls_server_name = cases[i].name;
        dlock_factory *factory = world_open(world, &config);
        if (cases[i].kind == MATCHES) {
            works_again(factory, "k");
            SSL *server = wire_at(factory->node.link.fd)->tls;
            assert_string_equal(SSL_get_servername(server, TLSEXT_NAMETYPE_host_name), "model");
        } else {
            assert_no(dlock_acquire(factory, &lock, "k", &lease), &lock, DLOCK_REFUSED);
            bool is_rejected = cases[i].kind == IS_INVALID && OPENSSL_VERSION_NUMBER >= 0x40000000;
            const char *words = is_rejected ? "a name that OpenSSL rejects" : "another host";
            assert_non_null(strstr(dlock_why(&lock)->text, words));
        }
        world_close_clean(world, factory);
    }
}

/* --------------------------------------------------------------------------------------- alerts */

static const dlock_options fails_open = {.fail_open = true};

static struct {
    dlocki_kernel kernel;
    int alert;             /* the reply to a ClientHello                           */
    int alerting;          /* at this number of the first addresses                */
    size_t read;           /* bytes of the alert                                   */
    int failing_send;      /* the number of the send that arrives, but fails       */
    bool is_broken;        /* all sends on the current connection fail             */
    bool garbles;          /* the server gets an invalid record after the next one */
} the_peer;

static int peer_connect(void *world, const dlocki_address *address)
{
    the_peer.read = 0;
    the_peer.is_broken = false;
    return secured_connect(world, address);
}

static long peer_send(void *world, int fd, const void *bytes, size_t count)
{
    static const unsigned char unknown_type[] = {99, 3, 3, 0, 1, 0};
    if (the_peer.is_broken) {
        return -EPIPE;
    }

    long sent = secured_send(world, fd, bytes, count);
    if (the_peer.garbles) {
        the_peer.garbles = false;
        (void)BIO_write(SSL_get_rbio(wire_at(fd)->tls), unknown_type, sizeof unknown_type);
        wire_turn(world, fd);
    }
    return --the_peer.failing_send == 0 ? -EPIPE : sent;
}

static long peer_receive(void *world, int fd, void *bytes, size_t count)
{
    const unsigned char fatal[] = {21, 3, 3, 0, 2, 2, (unsigned char)the_peer.alert};
    if (socket_at(world, fd)->address - the_world.addresses >= the_peer.alerting) {
        return secured_receive(world, fd, bytes, count);
    }

    size_t left = sizeof fatal - the_peer.read;
    count = count < left ? count : left;
    memcpy(bytes, fatal + the_peer.read, count);
    the_peer.read += count;
    return (long)count;
}

static dlock_factory *peer_begin(int version, int alert, int alerting)
{
    struct world *world = world_begin();
    dlock_config config = secured_begin(world, version);
    memset(&the_peer, 0, sizeof the_peer);
    the_peer.kernel = secured_kernel;
    the_peer.kernel.connect = peer_connect;
    the_peer.kernel.send = peer_send;
    the_peer.kernel.receive = peer_receive;
    the_peer.alert = alert;
    the_peer.alerting = alerting;

    world->kernel = &the_peer.kernel;
    world->latency_ms = 1;
    return world_open(world, &config);
}

static bool alert_fits_an_outage(int alert)
{
    return alert == SSL_AD_CLOSE_NOTIFY || alert == SSL_AD_USER_CANCELLED ||
           alert == SSL_AD_INTERNAL_ERROR || alert == SSL_AD_BAD_RECORD_MAC ||
           alert == SSL_AD_DECRYPTION_FAILED || alert == SSL_AD_RECORD_OVERFLOW ||
           alert == SSL_AD_DECOMPRESSION_FAILURE || alert == SSL_AD_DECODE_ERROR;
}

TEST(each_alert_is_a_refusal_unless_it_fits_an_outage)
{
    dlock_factory *factory = peer_begin(TLS1_3_VERSION, 0, 1);
    for (int alert = 0; alert <= UCHAR_MAX; alert++) {
        dlock_lock lock = DLOCK_INIT;
        the_peer.alert = alert;
        world_sleep(&the_world, 5000);   /* so that the call does not skip the server */

        bool continues = dlock_acquire(factory, &lock, "k", &fails_open);
        assert_int_equal(continues, alert_fits_an_outage(alert));
        assert_code(&lock, continues ? DLOCK_OK : DLOCK_REFUSED);
        assert_int_equal(strstr(dlock_why(&lock)->text, "maxclients") != NULL, continues);
        (void)dlock_release(&lock);
    }
    world_close(&the_world, factory);
}

TEST(an_alert_is_named)
{
    static const struct {
        int alert;
        const char *words;
    } cases[] = {{SSL_AD_UNRECOGNIZED_NAME, "tls_server_name"},
                 {SSL_AD_INSUFFICIENT_SECURITY, "TLS alert: insufficient security"},
                 {200, "TLS alert"}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        dlock_factory *factory = peer_begin(TLS1_3_VERSION, cases[i].alert, 1);
        dlock_lock lock = DLOCK_INIT;
        assert_no(dlock_acquire(factory, &lock, "k", &waits), &lock, DLOCK_REFUSED);
        assert_non_null(strstr(dlock_why(&lock)->text, cases[i].words));
        world_close(&the_world, factory);
    }
}

/* One of several proxies may lack the name. */
TEST(after_an_alert_the_next_address_is_tried)
{
    enum { WORKS, IS_DOWN, ALERTS, WAYS };
    for (int last = 0; last < WAYS; last++) {
        dlock_factory *factory =
            peer_begin(TLS1_3_VERSION, SSL_AD_UNRECOGNIZED_NAME, last == ALERTS ? 3 : 2);
        the_world.address_count = 3;
        the_world.addresses[2].now_errno = last == IS_DOWN ? ECONNREFUSED : 0;

        for (int i = 0; i < 5; i++) {
            dlock_lock lock = DLOCK_INIT;
            assert_int_equal(dlock_acquire(factory, &lock, "k", &fails_open), last == WORKS);
            assert_false(dlock_is_degraded(&lock));
            assert_code(&lock, last == WORKS ? DLOCK_OK : DLOCK_REFUSED);
            (void)dlock_release(&lock);
        }
        world_close(&the_world, factory);
    }
}

/* The server's reset can come before the handshake's last send, or before the first command. */
TEST(an_alert_is_read_after_a_send_has_failed)
{
    static const struct {
        int version;
        int send;
    } cases[] = {{TLS1_2_VERSION, 2}, {TLS1_3_VERSION, 2}, {TLS1_3_VERSION, 3}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        dlock_factory *factory = peer_begin(cases[i].version, 0, 0);
        SSL_CTX_set_verify(server_tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        the_peer.failing_send = cases[i].send;

        dlock_lock lock = DLOCK_INIT;
        assert_no(dlock_acquire(factory, &lock, "k", &fails_open), &lock, DLOCK_REFUSED);
        assert_non_null(strstr(dlock_why(&lock)->text, "tls_cert_file"));
        assert_int_equal(the_world.connects, 1);
        world_close(&the_world, factory);
    }
}

TEST(a_handshake_ends_at_once_if_a_send_fails)
{
    for (int i = 0; i < 4; i++) {
        dlock_factory *factory = peer_begin(versions[i % 2], 0, 0);
        the_peer.failing_send = 1 + i / 2;
        int64_t began_at = the_world.now;

        dlock_lock lock = DLOCK_INIT;
        assert_no(dlock_acquire(factory, &lock, "k", &lease), &lock, DLOCK_UNREACHABLE);
        assert_non_null(strstr(dlock_why(&lock)->text, "aborted the TLS handshake"));
        assert_in_range(the_world.now - began_at, 0, 10);
        world_close(&the_world, factory);
    }
}

TEST(a_command_is_repeated_at_once_if_its_send_fails)
{
    dlock_factory *factory = peer_begin(TLS1_3_VERSION, 0, 0);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);

    the_peer.is_broken = true;
    int64_t began_at = the_world.now;
    assert_yes(dlock_release(&lock), &lock);
    assert_in_range(the_world.now - began_at, 0, 100);
    assert_int_equal(the_world.connects, 2);
    world_close(&the_world, factory);
}

TEST(a_release_that_an_alert_cuts_off_is_repeated)
{
    dlock_factory *factory = peer_begin(TLS1_3_VERSION, 0, 0);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);

    the_peer.garbles = true;
    assert_yes(dlock_release(&lock), &lock);
    assert_int_equal(the_world.connects, 2);
    world_close(&the_world, factory);
}

/* What the server is, or wants, and what is to be changed. */
TEST(each_reason_says_what_helps)
{
    static const struct {
        long verified;
        int reason;
        const char *word;
    } cases[] = {
        {X509_V_ERR_HOSTNAME_MISMATCH, 0, "tls_server_name"},
        {X509_V_ERR_IP_ADDRESS_MISMATCH, 0, "tls_server_name"},
        {X509_V_ERR_CERT_HAS_EXPIRED, 0, "expired"},
        {X509_V_ERR_CERT_NOT_YET_VALID, 0, "clock"},
        {X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, 0, "tls_ca_file"},
        {X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN, 0, "unknown authority"},
        {X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE, 0, "unknown authority"},
        {X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT, 0, "add the root"},
        {X509_V_ERR_INVALID_PURPOSE, 0, "wrong purpose"},
        {X509_V_ERR_EE_KEY_TOO_SMALL, 0, "fails verification"},
        {X509_V_OK, SSL_R_WRONG_VERSION_NUMBER, "redis://"},
        {X509_V_OK, SSL_R_PACKET_LENGTH_TOO_LONG, "redis://"},
        {X509_V_OK, SSL_R_UNEXPECTED_MESSAGE, "redis://"},
        {X509_V_OK, SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE, "tls_cert_file"},
        {X509_V_OK, SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED, "tls_cert_file"},
        {X509_V_OK, SSL_R_SSLV3_ALERT_BAD_CERTIFICATE, "tls_cert_file"},
        {X509_V_OK, SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE, "tls_cert_file"},
        {X509_V_OK, SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED, "tls_cert_file"},
        {X509_V_OK, SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED, "tls_cert_file"},
        {X509_V_OK, SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN, "tls_cert_file"},
        {X509_V_OK, SSL_R_TLSV1_ALERT_ACCESS_DENIED, "tls_cert_file"},
        {X509_V_OK, SSL_R_TLSV1_ALERT_UNKNOWN_CA, "tls_cert_file"},
        {X509_V_OK, SSL_R_TLSV1_ALERT_DECRYPT_ERROR, "tls_cert_file"},
        {X509_V_OK, SSL_R_DH_KEY_TOO_SMALL, "does not allow"},
        {X509_V_OK, SSL_R_WRONG_SIGNATURE_TYPE, "does not allow"},
        {X509_V_OK, SSL_R_UNSAFE_LEGACY_RENEGOTIATION_DISABLED, "does not allow"},
        {X509_V_OK, SSL_R_UNSUPPORTED_PROTOCOL, "1.2"},
        {X509_V_OK, SSL_R_TLSV1_ALERT_PROTOCOL_VERSION, "1.2"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        const char *says = dlocki_tls_says(cases[i].verified, cases[i].reason, TLS1_2_VERSION,
                                           &(const char *){""});
        assert_non_null(says);
        assert_non_null(strstr(says, cases[i].word));
    }
    assert_null(dlocki_tls_says(X509_V_OK, 0, TLS1_2_VERSION, NULL));
}

/* ----------------------------------------------------------------------- what OpenSSL allocates */

static int64_t blocks;
static int64_t granted = INT64_MAX;   /* so many more, and then none */

static void *count_malloc(size_t size, const char *file, int line)
{
    (void)file;
    (void)line;
    if (granted <= 0) {
        return NULL;
    }
    granted--;
    blocks++;
    return malloc(size);
}

static void *count_realloc(void *old, size_t size, const char *file, int line)
{
    (void)file;
    (void)line;
    blocks += old == NULL;
    return realloc(old, size);
}

static void count_free(void *memory, const char *file, int line)
{
    (void)file;
    (void)line;
    blocks -= memory != NULL;
    free(memory);
}

/* The first rounds fill what OpenSSL keeps for the whole program. The server's ends are there until
 * their places are taken. */
TEST(a_closed_factory_leaves_nothing_with_openssl)
{
    enum { ROUNDS = 10, WARM = 4 };
    int64_t left[ROUNDS];
    for (int i = 0; i < ROUNDS; i++) {
        struct world *world;
        dlock_factory *factory = one_begin(&world, versions[i % 2]);
        one_round(factory);
        world_cut_commands(world);
        one_round(factory);
        world_close_clean(world, factory);
        left[i] = blocks;
        assert_true(i < WARM || left[i] == left[i - 2]);
    }
}

static void first_wire_rests(struct world *world)
{
    wire_at(WORLD_FD)->down.rests = world->now + 2000;
    world->on_wait = NULL;
}

/* TLS 1.2 needs another round trip after the late bytes, which the next call must wait for. */
TEST(a_late_handshake_and_a_late_reply_cost_no_connection)
{
    for (int i = 0; i < 2; i++) {
        struct world *world;
        dlock_factory *factory = one_begin(&world, versions[i]);
        dlock_lock lock = DLOCK_INIT;
        for (int round = 0; round < 2; round++) {
            world->on_wait = first_wire_rests;
            assert_no(dlock_acquire(factory, &lock, "k", &lease), &lock, DLOCK_UNREACHABLE);
            world_sleep(world, 2000);
            assert_string_equal(world_holder(world, "k"), "");

            the_secured.stride = 300;
            the_secured.phase = 299;
            works_again(factory, "k");
            secured_heals();
        }

        assert_int_equal(world->connects, 1);
        world_close_clean(world, factory);
    }
}

/* Whatever OpenSSL finds no memory for, a factory is open or it is not. Of a directory that was not
 * noted nobody can say why. */
TEST(without_memory_nothing_is_opened)
{
    bool opened = false;
    for (int64_t i = 0; !opened; i++) {
        struct world *world = world_begin();
        dlock_config config = secured_begin(world, TLS1_3_VERSION);
        dlock_factory *factory;
        dlock_error error;
        config.tls_ca_file = NULL;
        config.tls_ca_dir = "/";
        granted = i;
        factory = dlocki_open_in(&secured_kernel, world, world->url, &config, &error);
        granted = INT64_MAX;
        opened = factory != NULL;
        assert_true(i > 0 || error.code == DLOCK_MEMORY);
        assert_true(opened || error.code == DLOCK_MEMORY || error.code == DLOCK_ARGUMENT);
        dlock_close(factory);
    }
}

static int child_closes_and_frees_nothing(void *factory)
{
    int64_t before = blocks;
    ((dlock_factory *)factory)->waits.writing = 1;
    dlock_close((dlock_factory *)factory);
    return blocks != before;
}

/* Another thread may have been replacing the certificates at the moment of the fork. */
TEST(a_child_forked_during_a_call_leaves_the_certificates_alone)
{
    dlock_config config = secured_begin(world_begin(), TLS1_3_VERSION);
    dlock_factory *factory = open_factory("rediss://localhost", &config);   /* never connects */
    assert_int_equal(child_wait(child_start(child_closes_and_frees_nothing, factory)), 0);
    dlock_close(factory);
}

/* on_wait: the connection stands, and is to be secured. */
static int64_t grants;

static void grant_on_wait(struct world *world)
{
    granted = world->waits == 1 ? grants : INT64_MAX;
}

/* The next connection has some again. What fails in the handshake itself looks as if the server had
 * broken it off, which has no memory here either. */
TEST(without_memory_no_connection_is_secured)
{
    int refused = 0;
    for (grants = 0; refused == grants; grants++) {
        struct world *world;
        dlock_factory *factory = one_begin(&world, TLS1_3_VERSION);
        dlock_lock lock = DLOCK_INIT;
        world->on_wait = grant_on_wait;
        assert_false(dlock_acquire(factory, &lock, "k", &lease));
        refused += dlock_why(&lock)->code == DLOCK_MEMORY;
        granted = INT64_MAX;
        works_again(factory, "j");
        world_close_clean(world, factory);
    }
    assert_true(refused > 5);
}

TEST(many_short_holds_with_no_options_need_no_second_handshake)
{
    for (int asks_renewal = 0; asks_renewal < 2; asks_renewal++) {
        struct crowd *crowd = two_begin(TLS1_3_VERSION);
        const dlock_options options = {.auto_renew = asks_renewal};
        for (int i = 0; i < 2 * DLOCKI_MANY_LOCKS; i++) {
            char key[16];
            (void)snprintf(key, sizeof key, "k%d", i);
            crowd_acquire(crowd, 0, key, &options);
        }
        crowd_run(crowd, DLOCKI_SHORT_HOLD_MS - 1);
        assert_int_equal(world_inbox_count(crowd->world), asks_renewal);
        crowd_close(crowd);
    }
}

int main(void)
{
    if (CRYPTO_set_mem_functions(count_malloc, count_realloc, count_free) != 1) {
        return 1;   /* it has allocated already */
    }
    return run_suite();
}
