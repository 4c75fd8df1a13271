/* A program exits while it holds a lock over TLS. Each test runs this program again with arguments,
 * because it needs a process that has not used OpenSSL yet. */
#define _GNU_SOURCE
#define DLOCK_TLS
#include "tests/harness/library.h"
#include "tests/live/connection/peer.h"

/* ----------------------------------------------------------------------- the program that exits */

enum { PROGRAM, URL, SOCKET, CA_FILE, ARGUMENTS };

static char **arguments;
static dlock_factory *factory;
static dlock_lock held;
static void *volatile abandoned[2];   /* cannot be freed after OpenSSL has shut down */
static bool is_shut_down;

static bool story_has(const char *word)
{
    const char *story = getenv("DLOCK_TEST_STORY");
    return story != NULL && strstr(story, word) != NULL;
}

static void await_two_renewals(void)
{
    uint64_t wanted = stats_of(factory).renewed + 2;
    while (stats_of(factory).renewed < wanted) {
        child_check(dlock_is_acquired(&held));
        pause_ms(5);
    }
}

/* After its shutdown OpenSSL must not be called. Most calls that matter free something. */
static void watched_free(void *memory, const char *file, int line)
{
    (void)file;
    (void)line;
    child_check(!is_shut_down);
    free(memory);
}

static void calls_fail_with_the_reason(void)
{
    dlock_error error;
    is_shut_down = true;
    for (int i = 0; i < 2; i++) {   /* on the old connection, then on a new one */
        dlock_lock lock = DLOCK_INIT;
        child_check(!dlock_acquire(factory, &lock, "other", &lease));
        child_check(strstr(dlock_why(&lock)->text, "OpenSSL was shut down") != NULL);
    }
    child_check(dlock_open(arguments[URL], NULL, &error) == NULL);
    child_check(strstr(error.text, "OpenSSL was shut down") != NULL);
}

/* It is registered first, so it runs after OpenSSL's handler, as a static destructor does. */
static void exit_handler(void)
{
    if (story_has("reconnects")) {
        redisContext *raw = redisConnectUnix(arguments[SOCKET]);
        freeReplyObject(redisCommand(raw, "CLIENT KILL TYPE normal LADDR %s",
                                     arguments[URL] + strlen("rediss://")));
        redisFree(raw);
    }
    if (story_has("renews")) {
        await_two_renewals();
        child_check(!story_has("reconnects") || stats_of(factory).disconnects > 0);
    }
    if (story_has("fails")) {
        calls_fail_with_the_reason();
    }
    if (story_has("closes")) {
        dlock_close(factory);
    }
}

/* Runs ahead of the library's constructor, as a program does that loads it with dlopen(). */
__attribute__((constructor(101))) static void before_the_library(void)
{
    child_check(atexit(exit_handler) == 0);
    if (story_has("NO_ATEXIT")) {
        child_check(OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL) == 1);
    }
    if (story_has("fails")) {
        child_check(CRYPTO_set_mem_functions(NULL, NULL, watched_free) == 1);
    }
    if (story_has("loaded late")) {
        SSL_CTX_free(SSL_CTX_new(TLS_client_method()));
    }
}

static int program(void)
{
    static const dlock_options renewed = {.expiry_ms = 3000, .auto_renew = true};
    dlock_config config = {.tls_ca_file = arguments[CA_FILE]};
    if (story_has("OpenSSL first")) {
        SSL_CTX_free(SSL_CTX_new(TLS_client_method()));
    }
    factory = open_factory(arguments[URL], &config);
    child_check(dlock_acquire(factory, &held, "k", story_has("renews") ? &renewed : &lease));
    if (story_has("fails")) {
        abandoned[0] = factory->tls;
        abandoned[1] = factory->node.link.tls;
    }
    return 0;
}

/* ------------------------------------------------------------------------------------ the tests */

static struct certificate server_good;
static char *self;

static int child_runs(void *words)
{
    return execv(self, (char **)words);
}

/* The program must exit with 0. Returns the number of its keys that are left on the server. */
static int64_t run(const char *story)
{
    struct peer peer;
    struct server *server = &peer.live.server;
    char url[64];
    char *words[] = {self, url, server->socket, authority.file, NULL};
    assert_int_equal(setenv("DLOCK_TEST_STORY", story, 1), 0);
    peer_start(&peer, &server_good, "no", "TLSv1.3");
    (void)snprintf(url, sizeof url, "rediss://127.0.0.1:%d", peer.port);
    pid_t child = child_start(child_runs, words);
    assert_int_equal(unsetenv("DLOCK_TEST_STORY"), 0);
    assert_int_equal(child_wait(child), 0);
    int64_t left = server_integer(server, "EXISTS k other");
    peer_stop(&peer);
    return left;
}

TEST(a_lock_is_renewed_during_exit_even_on_a_new_connection)
{
    (void)run("reconnects, renews");
}

TEST(an_exit_handler_may_close_the_factory)
{
    assert_int_equal(run("closes"), 0);
    assert_int_equal(run("reconnects, closes"), 0);
}

TEST(the_program_may_use_openssl_before_it_opens_a_factory)
{
    assert_int_equal(run("OpenSSL first, reconnects, closes"), 0);
}

#if OPENSSL_VERSION_NUMBER < 0x40000000   /* version 4 keeps working, even after its cleanup */
TEST(after_openssl_has_shut_down_calls_fail_and_the_lock_is_left_to_expire)
{
    assert_int_equal(run("loaded late, fails, closes"), 1);
    assert_int_equal(run("loaded late, reconnects, fails, closes"), 1);
}
#endif

TEST(a_program_that_loads_the_library_late_can_turn_the_exit_handler_off)
{
    assert_int_equal(run("NO_ATEXIT, loaded late, reconnects, renews, closes"), 0);
}

int main(int argc, char **argv)
{
    if (argc == ARGUMENTS) {
        arguments = argv;
        return program();
    }
    self = argv[PROGRAM];
    assert_true(certificate_make(&authority, NULL, "authority", -9, 9));
    assert_true(certificate_make(&server_good, &authority, "IP:127.0.0.1", -9, 9));
    return run_side_by_side(4);
}
