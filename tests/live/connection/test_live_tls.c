/* TLS with a real server: locks over it, and what is said where it does not come about. */
#define _GNU_SOURCE
#define DLOCK_TLS
#include "tests/harness/library.h"
#include "tests/live/connection/peer.h"
#include "tests/live/stack.h"
#include "tests/harness/proxy/relay.h"
#include "tests/harness/servers/servers.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

static const dlock_options waits = {.expiry_ms = 30000, .wait_ms = 20000};

/* An authority that the tests do not trust; servers; clients. */
static struct certificate stranger;
static struct certificate server_good;
static struct certificate server_other;
static struct certificate server_expired;
static struct certificate server_early;
static struct certificate server_strange;
static struct certificate server_for_clients;
static struct certificate server_unreadable;
static struct certificate server_dotted;
static struct certificate client_good;
static struct certificate client_strange;

static void certificates_make(void)
{
    static const char here[] = "DNS:localhost,IP:127.0.0.1";
    assert_true(certificate_make(&authority, NULL, "authority", -9, 9));
    assert_true(certificate_make(&stranger, NULL, "stranger", -9, 9));
    assert_true(certificate_make(&server_good, &authority, here, -9, 9));
    assert_true(certificate_make(&server_other, &authority, "DNS:redis.example", -9, 9));
    assert_true(certificate_make(&server_expired, &authority, here, -9, -1));
    assert_true(certificate_make(&server_early, &authority, here, 1, 9));
    assert_true(certificate_make(&server_strange, &stranger, here, -9, 9));
    assert_true(certificate_make(&server_for_clients, &authority, here, -9, 9));
    assert_true(certificate_extend(server_for_clients.x509, NID_ext_key_usage, "clientAuth"));
    assert_true(certificate_sign(&server_for_clients, &authority));
    assert_true(certificate_make(&server_unreadable, &authority, here, -9, 9));
    assert_true(certificate_extend(server_unreadable.x509, NID_netscape_comment, "critical,x"));
    assert_true(certificate_sign(&server_unreadable, &authority));
    assert_true(certificate_make(&server_dotted, &authority, "DNS:redis.example.", -9, 9));
    assert_true(certificate_make(&client_good, &authority, "DNS:client", -9, 9));
    assert_true(certificate_make(&client_strange, &stranger, "DNS:client", -9, 9));
}

/* ------------------------------------------------------------------------------- locks over TLS */

TEST(locks_exclude_queue_and_are_handed_over)
{
    static const char *const protocols[] = {"TLSv1.2", "TLSv1.3"};
    for (size_t i = 0; i < COUNT(protocols); i++) {
        struct peer peer;
        struct guest guests[2];
        dlock_config config = trusting();
        dlock_lock held = DLOCK_INIT;
        peer_start(&peer, &server_good, "no", protocols[i]);
        dlock_factory *one = open_factory(peer.url, &config);
        dlock_factory *other = open_factory(peer.url, &config);
        assert_yes(dlock_acquire(one, &held, "k", &lease), &held);
        assert_held(&peer.live.server, &held, "k");
        guest_arrives(&peer.live.server, "k", guests, 0, other, &waits);
        guest_arrives(&peer.live.server, "k", guests, 1, one, &waits);
        assert_yes(dlock_extend(&held, 0), &held);
        assert_int_equal(guests_told(guests, 2), 0);
        assert_yes(dlock_release(&held), &held);
        guests_served_in_order(&peer.live, guests, 2, "k");
        assert_int_equal(stats_of(one).handed_over, 1);
        assert_int_equal(stats_of(other).handed_over, 1);
        dlock_close(one);
        dlock_close(other);
        peer_stop(&peer);
    }
}

TEST(calls_with_tls_and_a_name_fit_a_small_stack)
{
    struct peer peer;
    dlock_config config = *patient_config();
    config.tls_ca_file = authority.file;
    config.tls_cert_file = client_good.file;
    config.tls_key_file = client_good.key_file;
    peer_start(&peer, &server_good, "yes", "TLSv1.3");
    assert_stack_suffices(peer.url, &config);
    peer_stop(&peer);
}

/* The renewer is a thread, and reads and writes the same connection as who calls. */
TEST(a_lock_is_renewed)
{
    static const dlock_options renewed = {.expiry_ms = 1500, .auto_renew = true};
    struct peer peer;
    dlock_config config = trusting();
    dlock_lock lock = DLOCK_INIT;
    dlock_lock other = DLOCK_INIT;
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    dlock_factory *factory = open_factory(peer.url, &config);
    assert_yes(dlock_acquire(factory, &lock, "k", &renewed), &lock);
    for (int64_t end = now_ms() + 20000; stats_of(factory).renewed < 2 && now_ms() < end;) {
        assert_yes(dlock_acquire(factory, &other, "other", &lease), &other);
        assert_yes(dlock_release(&other), &other);
    }
    assert_in_range(stats_of(factory).renewed, 2, 3);
    assert_held(&peer.live.server, &lock, "k");
    assert_yes(dlock_release(&lock), &lock);
    assert_int_equal(stats_of(factory).connects, 2);
    dlock_close(factory);
    peer_stop(&peer);
}

/* No other thread is in a call. The paused server makes the handshake wait for its reply, and no
 * timeout wakes the renewer before the lease ends. */
TEST(the_renewer_completes_a_handshake_by_itself)
{
    static const dlock_options renewed = {.expiry_ms = 4500, .auto_renew = true};
    static dlock_lock lock;
    struct peer peer;
    dlock_config config = trusting();
    config.connect_timeout_ms = 20000;
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    dlock_factory *factory = open_factory(peer.url, &config);
    assert_yes(dlock_acquire(factory, &lock, "k", &renewed), &lock);
    inboxes_wait(&peer.live.server, 1);
    server_do(&peer.live.server, "CLIENT KILL TYPE normal");
    server_pause(&peer.live.server);
    uint64_t before = stats_of(factory).renewed;
    pause_ms(1700);
    server_continue(&peer.live.server);
    while (stats_of(factory).renewed == before && dlock_is_acquired(&lock)) {
        pause_ms(5);
    }
    assert_true(stats_of(factory).renewed > before);
    assert_yes(dlock_release(&lock), &lock);
    dlock_close(factory);
    peer_stop(&peer);
}

/* The program stays idle, or closes its factory, before the server runs the acquire. */
TEST(a_grant_after_a_stall_is_released_without_another_call)
{
    struct peer peer;
    struct server *server = &peer.live.server;
    dlock_config config = trusting();
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    for (int closes = 0; closes < 2; closes++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_factory *factory = open_factory(peer.url, &config);
        assert_yes(dlock_acquire(factory, &lock, "other", &waits), &lock);
        assert_yes(dlock_release(&lock), &lock);
        server_do(server, "FLUSHALL");

        server_pause(server);
        assert_no(dlock_acquire(factory, &lock, "k", &lease), &lock, DLOCK_UNREACHABLE);
        dlock_close(closes ? factory : NULL);
        server_continue(server);

        server_soon(server, "EXISTS {k}:fence", 1);
        server_soon(server, "EXISTS k", 0);
        dlock_close(closes ? NULL : factory);
    }
    peer_stop(&peer);
}

/* With this minimum for the TTL, the socket drops all packets, and so all acknowledgements. */
TEST(a_dead_path_differs_from_a_stopped_server)
{
    const int ttl = 255;
    struct peer peer;
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    server_pause(&peer.live.server);
    dlocki_address address;
    assert_int_equal(dlocki_system.resolve(NULL, "127.0.0.1", peer.port, &address, 1), 1);
    struct pollfd client = {dlocki_system.connect(NULL, &address), POLLOUT, 0};
    assert_int_equal(poll(&client, 1, 10000), 1);

    assert_int_equal(dlocki_system.send(NULL, client.fd, "x", 1), 1);
    pause_ms(500);
    assert_false(dlocki_system.is_unheard(NULL, client.fd));

    assert_int_equal(setsockopt(client.fd, IPPROTO_IP, IP_MINTTL, &ttl, sizeof ttl), 0);
    assert_int_equal(dlocki_system.send(NULL, client.fd, "x", 1), 1);
    for (int i = 0; i < 500 && !dlocki_system.is_unheard(NULL, client.fd); i++) {
        pause_ms(10);
    }
    assert_true(dlocki_system.is_unheard(NULL, client.fd));

    (void)close(client.fd);
    server_continue(&peer.live.server);
    peer_stop(&peer);
}

/* And the descriptor is quiet where there is nothing to do. */
TEST(an_event_loop_drives_it)
{
    struct peer peer;
    dlock_config config = trusting();
    dlock_lock lock = DLOCK_INIT;
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    dlock_factory *factory = open_factory(peer.url, &config);
    for (int i = 0; i < 20; i++) {
        assert_yes(loop_acquire(factory, &lock, "k", &lease), &lock);
        assert_yes(loop_extend(factory, &lock, 60000), &lock);
        assert_yes(loop_release(factory, &lock), &lock);
    }
    assert_in_range(loop_for(factory, 200), 0, 3);
    assert_int_equal(stats_of(factory).connects, 1);
    loop_close(factory);
    peer_stop(&peer);
}

static int child_closes(void *factory)
{
    dlock_close((dlock_factory *)factory);
    return 0;
}

/* It says no word of leave on the connection that is the parent's, too. */
TEST(a_forked_child_leaves_the_connection_alone)
{
    struct peer peer;
    dlock_config config = trusting();
    dlock_lock lock = DLOCK_INIT;
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    dlock_factory *factory = open_factory(peer.url, &config);
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
    assert_int_equal(child_wait(child_start(child_closes, factory)), 0);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_yes(dlock_release(&lock), &lock);
    assert_int_equal(stats_of(factory).connects, 1);
    dlock_close(factory);
    peer_stop(&peer);
}

TEST(to_close_gives_back_locks_and_descriptors)
{
    struct peer peer;
    dlock_config config = trusting();
    dlock_lock lock = DLOCK_INIT;
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    int before = descriptors();
    dlock_factory *factory = open_factory(peer.url, &config);
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
    dlock_close(factory);
    assert_gone(&peer.live.server, "k");
    assert_int_equal(descriptors(), before);
    peer_stop(&peer);
}

/* ----------------------------------------------------------------- where it does not come about */

/* An acquire that would wait ends at once, or when the handshake takes too long. */
static void check_refused(const char *url, const dlock_config *config, int code, const char *text)
{
    dlock_factory *factory = open_factory(url, config);
    dlock_lock lock = DLOCK_INIT;
    dlock_options options = {.wait_ms = code == DLOCK_REFUSED ? 20000 : 0};
    int64_t began = now_ms();
    assert_no(dlock_acquire(factory, &lock, "k", &options), &lock, code);
    assert_says(dlock_why(&lock)->text, text);
    assert_true(now_ms() - began < 10000);
    dlock_close(factory);
}

TEST(each_certificate_that_does_not_do_is_told_apart)
{
    static const struct {
        const struct certificate *its;
        const char *text;
    } cases[] = {
        {&server_other, "has a certificate for another host"},
        {&server_other, "(replicas need that name too)"},
        {&server_expired, "has a certificate that has expired"},
        {&server_early, "has a certificate that is not valid yet"},
        {&server_strange, "has a certificate of an unknown authority"},
        {&server_for_clients, "has a certificate with the wrong purpose"},
        {&server_unreadable, "fails verification: unhandled critical extension."},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct peer peer;
        dlock_config config = trusting();
        dlock_config careless = {.tls_insecure = true};
        peer_start(&peer, cases[i].its, "no", i % 2 != 0 ? "TLSv1.2" : "TLSv1.3");
        check_refused(peer.url, &config, DLOCK_REFUSED, cases[i].text);
        dlock_factory *factory = open_factory(peer.url, &careless);
        dlock_lock lock = DLOCK_INIT;
        assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
        dlock_close(factory);
        peer_stop(&peer);
    }
}

/* Applies a line as if the system's openssl.cnf had it. That lasts, so only a child does it. */
static void configure_openssl(const char *section, const char *line)
{
    char text[256];
    (void)snprintf(text, sizeof text,
                   "openssl_conf = all\n[all]\nssl_conf = ssl\nalg_section = algorithms\n"
                   "[ssl]\nsystem_default = tls\n[tls]\nMinProtocol = None\n"
                   "[algorithms]\n[%s]\n%s\n",
                   section, line);

    CONF *configuration = NCONF_new(NULL);
    BIO *input = BIO_new_mem_buf(text, -1);
    child_check(OPENSSL_init_ssl(OPENSSL_INIT_LOAD_CONFIG, NULL) == 1);
    child_check(NCONF_load_bio(configuration, input, NULL) == 1);
    child_check(CONF_modules_load(configuration, NULL, 0) == 1);
    BIO_free(input);
    NCONF_free(configuration);
}

static int child_raises_the_minimum(void *url)
{
    const dlock_config config = trusting();
    configure_openssl("tls", "MinProtocol = TLSv1");
    dlock_factory *factory = dlock_open(url, &config, NULL);
    const dlocki_tls *tls = factory->tls;
    child_check(SSL_CTX_get_min_proto_version(tls->context) == TLS1_2_VERSION);
    dlock_close(factory);
    return 0;
}

static int child_follows_the_minimum(void *url)
{
    const dlock_config config = trusting();
    configure_openssl("tls", "MinProtocol = TLSv1.3");
    dlock_factory *factory = dlock_open(url, &config, NULL);
    dlock_lock lock = DLOCK_INIT;
    child_check(!dlock_acquire(factory, &lock, "k", &waits));
    child_check(dlock_why(&lock)->code == DLOCK_REFUSED);
    child_check(strstr(dlock_why(&lock)->text, "before 1.3") != NULL);
    dlock_close(factory);
    return 0;
}

TEST(the_minimum_version_of_the_system_is_raised_but_never_lowered)
{
    struct peer peer;
    peer_start(&peer, &server_good, "no", "TLSv1.2");
    assert_int_equal(child_wait(child_start(child_raises_the_minimum, peer.url)), 0);
    assert_int_equal(child_wait(child_start(child_follows_the_minimum, peer.url)), 0);
    peer_stop(&peer);
}

static int child_has_no_algorithms(void *url)
{
    dlock_error error;
    configure_openssl("algorithms", "default_properties = provider=absent");
    child_check(dlock_open(url, NULL, &error) == NULL);
    child_check(error.code == DLOCK_REFUSED && strstr(error.text, "openssl.cnf") != NULL);
    child_check(ERR_peek_error() == 0);
    return 0;
}

TEST(an_openssl_that_cannot_work_is_named)
{
    char url[] = "rediss://localhost";   /* it never connects */
    assert_int_equal(child_wait(child_start(child_has_no_algorithms, url)), 0);
}

TEST(a_server_that_wants_a_certificate_says_so)
{
    static const char *const protocols[] = {"TLSv1.2", "TLSv1.3"};
    for (size_t i = 0; i < COUNT(protocols); i++) {
        struct peer peer;
        dlock_config config = trusting();
        dlock_config careless = {.tls_insecure = true};
        peer_start(&peer, &server_good, "yes", protocols[i]);
        check_refused(peer.url, &config, DLOCK_REFUSED, "tls_cert_file");
        check_refused(peer.url, &careless, DLOCK_REFUSED, "tls_cert_file");
        config.tls_cert_file = client_strange.file;
        config.tls_key_file = client_strange.key_file;
        check_refused(peer.url, &config, DLOCK_REFUSED, "tls_cert_file");
        config.tls_cert_file = client_good.file;
        config.tls_key_file = client_good.key_file;
        dlock_factory *factory = open_factory(peer.url, &config);
        dlock_lock lock = DLOCK_INIT;
        assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
        dlock_close(factory);
        peer_stop(&peer);
    }
}

TEST(who_comes_without_tls_or_finds_none_is_told)
{
    struct peer peer;
    struct server plain;
    char url[64];
    dlock_config config = trusting();
    dlock_lock lock = DLOCK_INIT;
    peer_start(&peer, &server_good, "no", "TLSv1.2 TLSv1.3");
    (void)snprintf(url, sizeof url, "redis://localhost:%d", peer.port);
    check_refused(url, NULL, DLOCK_UNREACHABLE, "rediss://");
    peer_stop(&peer);
    server_start(&plain, true, NULL);
    (void)snprintf(url, sizeof url, "rediss://localhost:%d", plain.port);
    config.connect_timeout_ms = 300;
    /* Redis 7 says nothing to a handshake, Redis 8 says that it is none of its. */
    dlock_factory *factory = open_factory(url, &config);
    assert_false(dlock_acquire(factory, &lock, "k", &lease));
    assert_in_range(dlock_why(&lock)->code, DLOCK_UNREACHABLE, DLOCK_REFUSED);
    assert_non_null(strstr(dlock_why(&lock)->text, "does not speak TLS"));
    dlock_close(factory);
    server_stop(&plain);
}

/* ------------------------------------------------------------------ what the config and URL say */

/* What a connection needs here, by what the URL and the config call it. */
static const struct {
    const char *option;
    size_t field;
    const char *right;
} words[] = {
    {"ssl_ca_certs", offsetof(dlock_config, tls_ca_file), authority.file},
    {"ssl_certfile", offsetof(dlock_config, tls_cert_file), client_good.file},
    {"ssl_keyfile", offsetof(dlock_config, tls_key_file), client_good.key_file},
    {"ssl_server_name", offsetof(dlock_config, tls_server_name), "redis.example"},
};

static void config_say(dlock_config *config, size_t field, const char *text)
{
    memcpy((char *)config + field, &text, sizeof text);
}

static void url_say(char url[512], const char *option, const char *text)
{
    size_t used = strlen(url);
    (void)snprintf(url + used, 512 - used, "%c%s=%s", strchr(url, '?') != NULL ? '&' : '?', option,
                   text);
}

/* Each word alone in either place; where both have it the config's counts. */
TEST(what_the_url_does_not_say_the_config_may_and_it_comes_first)
{
    static const char *const wrong[] = {stranger.file, client_strange.file, client_strange.key_file,
                                        "localhost"};
    struct peer peer;
    peer_start(&peer, &server_other, "yes", "TLSv1.2 TLSv1.3");
    for (unsigned in_url = 0; in_url < 1u << COUNT(words); in_url++) {
        dlock_config config = {0};
        char url[512];
        (void)snprintf(url, sizeof url, "%s", peer.url);
        for (size_t i = 0; i < COUNT(words); i++) {
            if ((in_url >> i & 1) != 0) {
                url_say(url, words[i].option, words[i].right);
            } else {
                config_say(&config, words[i].field, words[i].right);
            }
        }
        assert_true(locks(url, &config));
    }
    for (int config_is_right = 0; config_is_right < 2; config_is_right++) {
        dlock_config config = {0};
        char url[512];
        (void)snprintf(url, sizeof url, "%s", peer.url);
        for (size_t i = 0; i < COUNT(words); i++) {
            url_say(url, words[i].option, config_is_right != 0 ? wrong[i] : words[i].right);
            config_say(&config, words[i].field, config_is_right != 0 ? words[i].right : wrong[i]);
        }
        assert_int_equal(locks(url, &config), config_is_right);
    }
    peer_stop(&peer);
}

TEST(a_certificate_may_have_the_final_dot_too)
{
    struct peer peer;
    dlock_config config = trusting();
    peer_start(&peer, &server_dotted, "no", "TLSv1.3");
    config.tls_server_name = "redis.example.";
#if OPENSSL_VERSION_NUMBER >= 0x40000000   /* it accepts no such name */
    check_refused(peer.url, &config, DLOCK_REFUSED, "has a certificate for another host");
#else
    assert_true(locks(peer.url, &config));
#endif
    peer_stop(&peer);
}

/* OpenSSL looks there for a file that is called by the authority's name, hashed. */
TEST(authorities_may_stand_in_a_directory)
{
    struct peer peer;
    dlock_config config = {0};
    char path[SERVER_PATH_MAX + 16];
    char url[512];
    peer_start(&peer, &server_good, "no", "TLSv1.2 TLSv1.3");
    config.tls_ca_dir = peer.live.server.directory;
    (void)snprintf(url, sizeof url, "%s", peer.url);
    url_say(url, "ssl_ca_path", config.tls_ca_dir);
    assert_false(locks(peer.url, &config));
    (void)snprintf(path, sizeof path, "%s/%08lx.0", config.tls_ca_dir,
                   X509_subject_name_hash(authority.x509));
    assert_int_equal(symlink(authority.file, path), 0);
    assert_true(locks(peer.url, &config));
    assert_true(locks(url, NULL));
    peer_stop(&peer);
}

static void check_argument(const dlock_config *config, const char *name)
{
    dlock_error error;
    assert_null(dlock_open("rediss://localhost", config, &error));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    check_text(error.text, __FILE__, __LINE__);
    if (!begins_with(error.text, name)) {
        fail_msg("\"%s\" does not begin with %s", error.text, name);
    }
}

TEST(a_file_that_does_not_do_is_named_at_once)
{
    static const char *const bad[] = {"/nowhere", "/", "/dev/null", "", "/proc/self/exe"};
    for (size_t i = 0; i < COUNT(bad); i++) {
        dlock_config config = {.tls_ca_file = bad[i]};
        check_argument(&config, "tls_ca_file");
        config = (dlock_config){.tls_cert_file = bad[i], .tls_key_file = client_good.key_file};
        check_argument(&config, "tls_cert_file");
        config = (dlock_config){.tls_cert_file = client_good.file, .tls_key_file = bad[i]};
        check_argument(&config, "tls_key_file");
        config = (dlock_config){.tls_ca_dir = i == 1 ? "/etc/passwd" : bad[i]};
        check_argument(&config, "tls_ca_dir");
    }
    dlock_config config = {.tls_ca_file = authority.key_file};
    check_argument(&config, "tls_ca_file");
    config = (dlock_config){.tls_cert_file = client_good.file};   /* has no key in it */
    check_argument(&config, "tls_key_file");
    config = (dlock_config){.tls_key_file = client_good.key_file};
    check_argument(&config, "tls_key_file");
    config = (dlock_config){.tls_cert_file = client_good.file, .tls_key_file = authority.key_file};
    check_argument(&config, "tls_key_file");
}

/* Nor is it taken from there, where somebody has typed something else. */
TEST(a_pass_phrase_is_not_asked_for)
{
    dlock_config config = {.tls_cert_file = client_good.file};
    char path[48];
    int input = dup(0);
    int typed = memfd_create("typed", MFD_CLOEXEC);
    assert_true(certificate_write(path, NULL, client_good.key, "secret"));
    assert_int_equal(write(typed, "secret\n", 7), 7);
    assert_int_equal(lseek(typed, 0, SEEK_SET), 0);
    assert_int_equal(dup2(typed, 0), 0);
    config.tls_key_file = path;
    check_argument(&config, "tls_key_file");
    assert_int_equal(lseek(typed, 0, SEEK_CUR), 0);
    assert_int_equal(dup2(input, 0), 0);
    (void)close(input);
    (void)close(typed);
}

TEST(a_config_that_speaks_of_tls_needs_a_url_that_does)
{
    const dlock_config configs[] = {
        {.tls_ca_file = authority.file},      {.tls_ca_dir = "/"},
        {.tls_cert_file = client_good.file},  {.tls_key_file = client_good.key_file},
        {.tls_server_name = "redis.example"}, {.tls_insecure = true},
    };
    for (size_t i = 0; i < COUNT(configs); i++) {
        dlock_error error;
        assert_null(dlock_open("redis://localhost", &configs[i], &error));
        assert_int_equal(error.code, DLOCK_ARGUMENT);
        assert_non_null(strstr(error.text, "rediss://"));
    }
}

/* OpenSSL's queue of errors is the thread's. The scripted world's server clears it in this thread;
 * a real one does not. A connection that was quiet is read first. */
TEST(errors_of_the_program_cost_no_connection)
{
    struct peer peer;
    dlock_config config = trusting();
    dlock_lock lock = DLOCK_INIT;
    dlock_stats stats;
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    dlock_factory *factory = open_factory(peer.url, &config);
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
    for (int i = 0; i < 3; i++) {
        usleep(50000);
        ERR_raise(ERR_LIB_SSL, SSL_R_BAD_LENGTH);
        assert_yes(dlock_extend(&lock, 0), &lock);
    }
    dlock_stats_get(factory, &stats);
    assert_int_equal(stats.disconnects, 0);
    assert_yes(dlock_release(&lock), &lock);
    dlock_close(factory);
    peer_stop(&peer);
}

/* --------------------------------------------------------------------- servers that stand still */

TEST(a_server_that_stands_still_is_given_up_in_time)
{
    struct peer peer;
    dlock_config config = trusting();
    dlock_lock lock = DLOCK_INIT;
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    dlock_factory *factory = open_factory(peer.url, &config);
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
    server_pause(&peer.live.server);
    config.connect_timeout_ms = 300;
    check_refused(peer.url, &config, DLOCK_UNREACHABLE, "did not answer the TLS handshake in time");
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_UNREACHABLE);
    server_continue(&peer.live.server);
    for (int64_t end = now_ms() + 15000; !dlock_extend(&lock, 0) && now_ms() < end;) {
        assert_code(&lock, DLOCK_UNREACHABLE);   /* it has a backlog */
    }
    assert_yes(dlock_release(&lock), &lock);
    dlock_close(factory);
    peer_stop(&peer);
}

/* Passes connections on to a port, and can close one direction of the first. */
struct half_closer {
    atomic_int mutes;   /* 1: the server is to say no more, without a word of leave; 2: so it is */
    int listener;
    int port;
};

static int relay_body(void *argument)
{
    static struct pair pairs[4];
    struct half_closer *closer = (struct half_closer *)argument;
    struct sockaddr_in server = {.sin_family = AF_INET, .sin_port = htons((uint16_t)closer->port)};
    struct relay relay = {.listener = closer->listener, .pairs = pairs, .room = COUNT(pairs)};
    server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    memcpy(&relay.server, &server, sizeof server);
    relay.server_length = sizeof server;
    child_check(relay_open(&relay));
    while (getppid() > 1) {
        int wait_ms = relay_run(&relay, 2);
        (void)poll(&(struct pollfd){relay.epoll, POLLIN, 0}, 1, wait_ms);
        if (atomic_load(&closer->mutes) == 1) {
            child_check(pairs[0].used && shutdown(pairs[0].down.to, SHUT_WR) == 0);
            atomic_store(&closer->mutes, 2);
        }
    }
    return 0;
}

TEST(a_connection_that_is_half_closed_is_left)
{
    struct peer peer;
    struct half_closer *relay = (struct half_closer *)shared_memory(sizeof *relay);
    dlock_config config = trusting();
    dlock_lock lock = DLOCK_INIT;
    char url[64];
    int port = free_port();
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    relay->port = peer.port;
    relay->listener = port_bind(SOCK_STREAM, (unsigned)port);
    assert_int_equal(listen(relay->listener, 8), 0);
    pid_t child = child_start(relay_body, relay);
    (void)snprintf(url, sizeof url, "rediss://127.0.0.1:%d", port);
    dlock_factory *factory = open_factory(url, &config);
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
    atomic_store(&relay->mutes, 1);
    await(&relay->mutes, 2);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_yes(dlock_release(&lock), &lock);
    assert_int_equal(stats_of(factory).connects, 2);
    dlock_close(factory);
    (void)kill(child, SIGKILL);
    (void)child_wait(child);
    (void)close(relay->listener);
    peer_stop(&peer);
}

int main(void)
{
    certificates_make();
    return run_side_by_side(4);
}
