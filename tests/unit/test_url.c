/* What a URL and the config's user and password mean, what is refused, and that no text gives any
 * of it away. Every URL lies directly before a page without access: reading beyond its end ends
 * the program. */
#define _GNU_SOURCE
#include "tests/harness/library.h"

#include <sys/mman.h>

#define MARKER "S3CRET"

enum { ROOM = 65536 };

static char *page_end;

static int make_the_page(void **state)
{
    char *room =
        (char *)mmap(NULL, ROOM + 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    (void)state;
    assert_true(room != MAP_FAILED);
    page_end = room + ROOM;
    assert_int_equal(mprotect(page_end, 4096, PROT_NONE), 0);
    return 0;
}

/* A copy whose last byte is the last one that may be read. */
static char *at_the_end(const void *bytes, size_t count)
{
    assert_true(count <= ROOM);
    memcpy(page_end - count, bytes, count);
    return page_end - count;
}

/* What is asked of every refusal: a proper sentence, and nothing else is set. */
static void check_refusal(const dlock_error *error, const char *what)
{
    size_t length = strnlen(error->text, sizeof error->text);
    size_t i;
    bool plain = length > 1 && length < sizeof error->text && error->text[length - 1] == '.';
    for (i = 0; i < length; i++) {
        plain = plain && error->text[i] >= ' ' && error->text[i] <= '~';
    }
    if (!plain || error->code != DLOCK_ARGUMENT || error->node != -1 || error->os_errno != 0) {
        fail_msg("%s: code %d, \"%s\"", what, error->code, error->text);
    }
}

static bool parse(const char *text, dlocki_url *url, dlock_error *error)
{
    memset(url, 0, sizeof *url);
    memset(error, 0x55, sizeof *error);
    return dlocki_url_parse(at_the_end(text, strlen(text) + 1), url, error);
}

/* ----------------------------------------------------------------------------- what is accepted */

typedef struct good {
    const char *text;
    const char *host;   /* or the path of the socket */
    int port;           /* 0: a socket               */
    int database;
    const char *username;
    const char *password;   /* NULL: none, and no AUTH is sent */
} good;

static const good goods[] = {
    /* In full. */
    {"redis://localhost", "localhost", 6379, 0, "", NULL},
    {"redis://localhost/", "localhost", 6379, 0, "", NULL},
    {"redis://localhost:6380", "localhost", 6380, 0, "", NULL},
    {"redis://localhost:6380/", "localhost", 6380, 0, "", NULL},
    {"redis://localhost/0", "localhost", 6379, 0, "", NULL},
    {"redis://localhost/1", "localhost", 6379, 1, "", NULL},
    {"redis://localhost:1/15", "localhost", 1, 15, "", NULL},
    {"redis://localhost:65535/2147483647", "localhost", 65535, 2147483647, "", NULL},
    {"valkey://localhost:7/2", "localhost", 7, 2, "", NULL},
    {"redis://127.0.0.1", "127.0.0.1", 6379, 0, "", NULL},
    {"redis://a.b-c_d.example.:6379", "a.b-c_d.example.", 6379, 0, "", NULL},
    {"redis://ex%41mple", "exAmple", 6379, 0, "", NULL},
    {"redis://ex%C3%A4mple", "ex\xc3\xa4mple", 6379, 0, "", NULL},
    {"redis://0", "0", 6379, 0, "", NULL},   /* this machine, in short */
    {"redis://2130706433", "2130706433", 6379, 0, "", NULL},

    /* IPv6. */
    {"redis://[::1]", "::1", 6379, 0, "", NULL},
    {"redis://[::1]/", "::1", 6379, 0, "", NULL},
    {"redis://[::1]:", "::1", 6379, 0, "", NULL},
    {"redis://[::1]:6380", "::1", 6380, 0, "", NULL},
    {"redis://[::1]/3", "::1", 6379, 3, "", NULL},
    {"redis://[2001:db8::ff]:1/2", "2001:db8::ff", 1, 2, "", NULL},
    {"redis://[::ffff:10.0.0.1]", "::ffff:10.0.0.1", 6379, 0, "", NULL},
    {"redis://[fe80::1%25eth0]:6380", "fe80::1%eth0", 6380, 0, "", NULL},
    {"redis://[fe80::1%eth0]:6380", "fe80::1%eth0", 6380, 0, "", NULL},
    {"redis://%3A%3a1", "::1", 6379, 0, "", NULL},
    {"redis://me:pw@[::1]:7/1", "::1", 7, 1, "me", "pw"},
    {"[::1]:6380", "::1", 6380, 0, "", NULL},

    /* User and password. */
    {"redis://me:pw@localhost", "localhost", 6379, 0, "me", "pw"},
    {"redis://me:pw@localhost:6380/4", "localhost", 6380, 4, "me", "pw"},
    {"redis://:pw@localhost", "localhost", 6379, 0, "", "pw"},
    {"redis://me:@localhost", "localhost", 6379, 0, "me", ""},
    {"redis://me@localhost", "localhost", 6379, 0, "me", NULL},
    {"redis://@localhost", "localhost", 6379, 0, "", NULL},
    {"redis://:@localhost", "localhost", 6379, 0, "", NULL},
    {"redis://%6d%65:pw@localhost", "localhost", 6379, 0, "me", "pw"},
    {"redis://m%40e:p%3Aw%2f%2F%25@localhost", "localhost", 6379, 0, "m@e", "p:w//%"},
    {"redis://me:%20%7F%ff@localhost", "localhost", 6379, 0, "me", " \x7f\xff"},
    {"redis://me:pw%3F%23@localhost", "localhost", 6379, 0, "me", "pw?#"},
    {"redis://default:AXb-9_x@eu1-a-1.cache.invalid:33079", "eu1-a-1.cache.invalid", 33079, 0,
     "default", "AXb-9_x"},

    /* What should be coded in them, and is not. */
    {"redis://:a/b=@localhost:6379", "localhost", 6379, 0, "", "a/b="},
    {"redis://me:a/b@localhost", "localhost", 6379, 0, "me", "a/b"},
    {"redis://me:1/b@localhost", "localhost", 6379, 0, "me", "1/b"},
    {"redis://:/@localhost", "localhost", 6379, 0, "", "/"},
    {"redis://:Zm9v+/8=@cache.invalid:6380/2", "cache.invalid", 6380, 2, "", "Zm9v+/8="},
    {"redis://:a?b@localhost", "localhost", 6379, 0, "", "a?b"},
    {"redis://me:a?b@localhost", "localhost", 6379, 0, "me", "a?b"},
    {"redis://me:p?a=b&c@localhost?db=1", "localhost", 6379, 1, "me", "p?a=b&c"},
    {"redis://:a#b@localhost", "localhost", 6379, 0, "", "a#b"},
    {"redis://me:p#w@localhost/1", "localhost", 6379, 1, "me", "p#w"},
    {"redis://me:p:w@localhost", "localhost", 6379, 0, "me", "p:w"},
    {"redis://me:p@w@localhost", "localhost", 6379, 0, "me", "p@w"},
    {"redis://me:p@w/x@localhost", "localhost", 6379, 0, "me", "p@w/x"},
    {"redis://me:@@localhost", "localhost", 6379, 0, "me", "@"},
    {"redis://me@example.com:pw@localhost", "localhost", 6379, 0, "me@example.com", "pw"},
    {"redis://:100%@localhost", "localhost", 6379, 0, "", "100%"},
    {"redis://:%zz%@localhost", "localhost", 6379, 0, "", "%zz%"},
    {"redis://:a%4@localhost", "localhost", 6379, 0, "", "a%4"},
    {"redis://:a/b%40c@localhost", "localhost", 6379, 0, "", "a/b@c"},   /* coded but for '/' */
    {"redis://m%40e:100%@localhost", "localhost", 6379, 0, "m@e", "100%"},
    {"redis://me:7,Xk@localhost", "localhost", 6379, 0, "me", "7,Xk"},
    {"redis://me:p@w,x@localhost", "localhost", 6379, 0, "me", "p@w,x"},
    {"redis://:p,w=x@localhost", "localhost", 6379, 0, "", "p,w=x"},
    {"redis://:[p]@localhost", "localhost", 6379, 0, "", "[p]"},
    {"redis://:\"p'\"@localhost", "localhost", 6379, 0, "", "\"p'\""},
    {"redis://:${p}$!@localhost", "localhost", 6379, 0, "", "${p}$!"},
    {"redis://:p\xc3\xa4ss@localhost", "localhost", 6379, 0, "", "p\xc3\xa4ss"},

    /* Other schemes, or none. */
    {"REDIS://localhost", "localhost", 6379, 0, "", NULL},
    {"Redis://LocalHost", "LocalHost", 6379, 0, "", NULL},
    {"VALKEY://localhost", "localhost", 6379, 0, "", NULL},
    {"tcp://127.0.0.1:6379", "127.0.0.1", 6379, 0, "", NULL},
    {"tcp://10.96.0.12:6379/3?read_write_timeout=0", "10.96.0.12", 6379, 3, "", NULL},
    {"localhost", "localhost", 6379, 0, "", NULL},
    {"localhost:6379", "localhost", 6379, 0, "", NULL},
    {"localhost:", "localhost", 6379, 0, "", NULL},
    {"localhost/1", "localhost", 6379, 1, "", NULL},
    {"localhost:/1", "localhost", 6379, 1, "", NULL},
    {"localhost:6380/1?db=1", "localhost", 6380, 1, "", NULL},
    {"127.0.0.1:6379", "127.0.0.1", 6379, 0, "", NULL},
    {"cache.example.0001.use1.cache.invalid:6379", "cache.example.0001.use1.cache.invalid", 6379, 0,
     "", NULL},
    {"my-cluster.abc123.cache.invalid:6379", "my-cluster.abc123.cache.invalid", 6379, 0, "", NULL},
    {"me:pw@localhost:6380/2", "localhost", 6380, 2, "me", "pw"},
    {":pw@localhost", "localhost", 6379, 0, "", "pw"},
    {"redis", "redis", 6379, 0, "", NULL},   /* hosts in a network of containers */
    {"redis:6379", "redis", 6379, 0, "", NULL},
    {"valkey:6380/1", "valkey", 6380, 1, "", NULL},
    {"tcp:1", "tcp", 1, 0, "", NULL},
    {"redis-cluster:6379", "redis-cluster", 6379, 0, "", NULL},
    {"tls", "tls", 6379, 0, "", NULL},

    /* What is missing, or too much, and says nothing. */
    {"redis://localhost:", "localhost", 6379, 0, "", NULL},
    {"redis://localhost:/", "localhost", 6379, 0, "", NULL},
    {"redis://localhost:/2", "localhost", 6379, 2, "", NULL},
    {"redis://localhost/1/", "localhost", 6379, 1, "", NULL},
    {"redis://localhost//", "localhost", 6379, 0, "", NULL},
    {"redis://localhost//1", "localhost", 6379, 1, "", NULL},
    {"redis://localhost?", "localhost", 6379, 0, "", NULL},
    {"redis://localhost/1?", "localhost", 6379, 1, "", NULL},
    {"redis://localhost/?&db=1&", "localhost", 6379, 1, "", NULL},

    /* Queries. */
    {"redis://localhost:6379?db=1", "localhost", 6379, 1, "", NULL},
    {"redis://localhost:6379/?db=1", "localhost", 6379, 1, "", NULL},
    {"redis://localhost/1?db=1", "localhost", 6379, 1, "", NULL},
    {"redis://localhost?DB=2", "localhost", 6379, 2, "", NULL},
    {"redis://localhost?database=2&db=2", "localhost", 6379, 2, "", NULL},
    {"redis://localhost?user=me&password=pw", "localhost", 6379, 0, "me", "pw"},
    {"redis://localhost?password=pw&username=me", "localhost", 6379, 0, "me", "pw"},
    {"redis://localhost?password=a/b=", "localhost", 6379, 0, "", "a/b="},
    {"redis://localhost?password=a:b?c", "localhost", 6379, 0, "", "a:b?c"},
    {"redis://localhost?password=a%40b%26%2B", "localhost", 6379, 0, "", "a@b&+"},
    {"redis://localhost?password=50%", "localhost", 6379, 0, "", "50%"},
    {"redis://localhost?password=", "localhost", 6379, 0, "", NULL},
    {"redis://localhost?password", "localhost", 6379, 0, "", NULL},
    {"redis://localhost?user=me&password=", "localhost", 6379, 0, "me", ""},
    {"redis://localhost?user=me", "localhost", 6379, 0, "me", NULL},
    {"redis://me@localhost?password=pw", "localhost", 6379, 0, "me", "pw"},
    {"redis://:pw@localhost?user=me", "localhost", 6379, 0, "me", "pw"},
    {"redis://:pw@localhost?user=", "localhost", 6379, 0, "", "pw"},

    /* Options that tune another client. */
    {"redis://localhost:6379/0?timeout=5s", "localhost", 6379, 0, "", NULL},
    {"redis://localhost:6379/1?protocol=3", "localhost", 6379, 1, "", NULL},
    {"redis://h/2?dial_timeout=3&db=2&read_timeout=6s&max_retries=2", "h", 6379, 2, "", NULL},
    {"redis://h?pool_size=10&min_idle_conns=2&conn_max_lifetime=1h", "h", 6379, 0, "", NULL},
    {"redis://h?min_retry_backoff=8ms&pool_fifo=true&client_name=app", "h", 6379, 0, "", NULL},
    {"redis://h?socket_timeout=5&socket_connect_timeout=1.5", "h", 6379, 0, "", NULL},
    {"redis://h?socket_keepalive=True&health_check_interval=30", "h", 6379, 0, "", NULL},
    {"redis://h?decode_responses=True&encoding=utf-8&encoding_errors=x", "h", 6379, 0, "", NULL},
    {"redis://h?max_connections=20&retry_on_timeout=yes&lib_name=x", "h", 6379, 0, "", NULL},
    {"redis://h/4?maxRetriesPerRequest=3&family=6&lazyConnect=true", "h", 6379, 4, "", NULL},
    {"redis://h?connectTimeout=1&keepAlive=1&enableReadyCheck=false", "h", 6379, 0, "", NULL},
    {"redis://h?allowUsernameInURI=true&noDelay=true", "h", 6379, 0, "", NULL},
    {"redis://h?timeout=10s&clientName=app&libraryVersion=1", "h", 6379, 0, "", NULL},
    {"redis://h?persistent=1&weight=1&retry_interval=3", "h", 6379, 0, "", NULL},
    {"redis://h?virtual_host=5&visibility_timeout=3600", "h", 6379, 5, "", NULL},
    {"redis://h?keep-alive=true&pool-size=3&resp=3", "h", 6379, 0, "", NULL},

    /* Other forms; test_url_pasted.c has more. */
    {"localhost:6379,password=secret,ssl=False", "localhost", 6379, 0, "", "secret"},
    {"localhost,password=a/b?c,allowAdmin=true", "localhost", 6379, 0, "", "a/b?c"},
    {"localhost:6379, password=secret", "localhost", 6379, 0, "", "secret"},
    {"localhost:6379,password=se@cret,ssl=False", "localhost", 6379, 0, "", "se@cret"},
    {"localhost,password=se@cret", "localhost", 6379, 0, "", "se@cret"},
    {"redis-cli -u redis://localhost", "localhost", 6379, 0, "", NULL},
    {"redis-cli -h localhost -p 7 -a 'p w' -n 1", "localhost", 7, 1, "", "p w"},
    {"sentinel://:pw@a/1;sentinel://:pw@b/1#name", "a", 26379, 1, "", "pw"},
    {"redis+cluster://a,b/1", "a", 6379, 1, "", NULL},
    {"redis-cluster://a,b?db=2", "a", 6379, 2, "", NULL},

    /* Options that turn TLS off ask for what is done. */
    {"redis://h?ssl=false", "h", 6379, 0, "", NULL},
    {"redis://h?ssl=False&db=1", "h", 6379, 1, "", NULL},
    {"redis://h?tls=0", "h", 6379, 0, "", NULL},
    {"redis://h?useSsl=no", "h", 6379, 0, "", NULL},
    {"redis://h?sslmode=disable", "h", 6379, 0, "", NULL},

    /* What stands around a copied URL. */
    {"redis://localhost:6379\n", "localhost", 6379, 0, "", NULL},
    {"redis://localhost:6379\r\n", "localhost", 6379, 0, "", NULL},
    {" redis://localhost", "localhost", 6379, 0, "", NULL},
    {"\t redis://localhost/1 \t\n\n", "localhost", 6379, 1, "", NULL},
    {"\xef\xbb\xbfredis://localhost\r\n", "localhost", 6379, 0, "", NULL},
    {"\xc2\xa0redis://localhost\xe2\x80\x8b", "localhost", 6379, 0, "", NULL},
    {"\"redis://localhost:6379/1\"", "localhost", 6379, 1, "", NULL},
    {"'redis://localhost'", "localhost", 6379, 0, "", NULL},
    {" 'redis://localhost\n' ", "localhost", 6379, 0, "", NULL},
    {"'\"redis://localhost\"'", "localhost", 6379, 0, "", NULL},
    {"\\\"redis://localhost\\\"", "localhost", 6379, 0, "", NULL},
    {"`redis://localhost`", "localhost", 6379, 0, "", NULL},
    {"<redis://localhost>", "localhost", 6379, 0, "", NULL},
    {"\xe2\x80\x9credis://localhost\xe2\x80\x9d", "localhost", 6379, 0, "", NULL},
    {"\"localhost\"", "localhost", 6379, 0, "", NULL},
    {"\"/run/r.sock\"\n", "/run/r.sock", 0, 0, "", NULL},
    {"REDIS_URL=redis://localhost/1", "localhost", 6379, 1, "", NULL},
    {"REDIS_URL=\"redis://me:a=b@localhost/1\"\n", "localhost", 6379, 1, "me", "a=b"},
    {"export REDIS_URL='redis://localhost'", "localhost", 6379, 0, "", NULL},
    {"REDIS_URL:   redis://:pw@localhost:7", "localhost", 7, 0, "", "pw"},
    {"spring.data.redis.url = redis://localhost", "localhost", 6379, 0, "", NULL},
    {"SOCKET=unix:///run/r.sock", "/run/r.sock", 0, 0, "", NULL},

    /* Sockets. */
    {"unix:///run/redis.sock", "/run/redis.sock", 0, 0, "", NULL},
    {"unix:///run/redis.sock?db=0", "/run/redis.sock", 0, 0, "", NULL},
    {"unix:///run/redis.sock?db=7", "/run/redis.sock", 0, 7, "", NULL},
    {"unix:///run/redis.sock?db=1&password=secret", "/run/redis.sock", 0, 1, "", "secret"},
    {"unix:///run/redis.sock?user=u&pass=a@b&protocol=resp3", "/run/redis.sock", 0, 0, "u", "a@b"},
    {"unix:///r?db=2147483647", "/r", 0, 2147483647, "", NULL},
    {"unix:///a%20b%3F%23%25.sock", "/a b?#%.sock", 0, 0, "", NULL},
    {"unix:///a:b@c/[d].sock", "/a:b@c/[d].sock", 0, 0, "", NULL},
    {"unix:///a@/b,c/$d~%.sock", "/a@/b,c/$d~%.sock", 0, 0, "", NULL},
    {"unix:////run/r.sock", "//run/r.sock", 0, 0, "", NULL},
    {"unix:///run/r.sock/", "/run/r.sock", 0, 0, "", NULL},
    {"unix://:pw@/run/r.sock", "/run/r.sock", 0, 0, "", "pw"},
    {"unix://me:pw@/run/r.sock", "/run/r.sock", 0, 0, "me", "pw"},
    {"unix://me:pw@/run/r.sock?db=3", "/run/r.sock", 0, 3, "me", "pw"},
    {"unix://me@/run/r.sock", "/run/r.sock", 0, 0, "me", NULL},
    {"unix://:a/b?c#d@/run/a@/r.sock", "/run/a@/r.sock", 0, 0, "", "a/b?c#d"},
    {"unix:/run/r.sock", "/run/r.sock", 0, 0, "", NULL},
    {"UNIX:/run/r.sock?db=1", "/run/r.sock", 0, 1, "", NULL},
    {"/run/redis.sock", "/run/redis.sock", 0, 0, "", NULL},
    {"/run/redis.sock?db=2", "/run/redis.sock", 0, 2, "", NULL},
    {"redis+unix:///run/r.sock?db=2", "/run/r.sock", 0, 2, "", NULL},
    {"redis+socket:///run/r.sock?virtual_host=2", "/run/r.sock", 0, 2, "", NULL},
    {"redis-socket://pw:@/run/r.sock?timeout=9s&database=1", "/run/r.sock", 0, 1, "pw", ""},
    {"valkey+unix:///run/r.sock", "/run/r.sock", 0, 0, "", NULL},
};

static bool holds(const char *bytes, size_t length, const char *expected)
{
    return length == strlen(expected) && memcmp(bytes, expected, length) == 0;
}

TEST(a_url_means_what_is_written)
{
    static dlocki_url url;
    dlock_error error;
    size_t i;
    for (i = 0; i < COUNT(goods); i++) {
        const good *is = &goods[i];
        if (!parse(is->text, &url, &error)) {
            fail_msg("%s: %s", is->text, error.text);
        }
        assert_string_equal(url.places->host, is->host);
        assert_int_equal(url.places->is_unix, is->port == 0);
        if (is->port != 0) {
            assert_int_equal(url.places->port, is->port);
        }
        assert_int_equal(url.database, is->database);
        assert_true(holds(url.username, url.username_length, is->username));
        assert_int_equal(url.has_password, is->password != NULL);
        assert_true(
            holds(url.password, url.password_length, is->password != NULL ? is->password : ""));
    }
}

/* URLs that say more than which server. */
static const struct {
    const char *text;
    const char *means;
} others[] = {
    {"rediss://h", "tls h:6379/0"},
    {"rediss://me:pw@h:6380/2", "tls h:6380/2"},
    {"REDISS://h", "tls h:6379/0"},
    {"valkeys://h", "tls h:6379/0"},
    {"tls://h", "tls h:6379/0"},
    {"redis+tls://h", "tls h:6379/0"},
    {"redis+ssl://h", "tls h:6379/0"},
    {"redis://h?ssl=true", "tls h:6379/0"},
    {"redis://h?ssl", "tls h:6379/0"},
    {"redis://h?ssl=", "tls h:6379/0"},
    {"redis://h?tls=1&db=3", "tls h:6379/3"},
    {"redis://h?sslmode=require", "tls h:6379/0"},
    {"redis://h?ssl_cert_reqs=CERT_REQUIRED", "tls h:6379/0"},
    {"rediss://h?ssl_cert_reqs=required&ssl_check_hostname=true", "tls h:6379/0"},
    {"rediss://h?skip_verify=false", "tls h:6379/0"},
    {"rediss://h?verifyPeer=FULL", "tls h:6379/0"},
    {"rediss://h?ssl_ca_certs=/etc/a%20b.pem", "tls h:6379/0 /etc/a b.pem - - - -"},
    {"rediss://h?ssl_certfile=c&ssl_keyfile=k", "tls h:6379/0 - - c k -"},
    {"rediss://h?tlsServerName=n&ssl_ca_path=/d", "tls h:6379/0 - /d - - n"},

    {"redis+sentinel://a/name", "sentinel a:26379/0 name"},
    {"redis-sentinel://a:1,b,c:3/name/4", "sentinel a:1 b:26379 c:3/4 name"},
    {"valkey+sentinel://[::1]:5,b,/name", "sentinel ::1:5 b:26379/0 name"},
    {"sentinel://a/my%20name?db=2", "sentinel a:26379/2 my name"},
    {"rediss+sentinel://:pw@a,b/name/0", "tls sentinel a:26379 b:26379/0 name"},
    {"redis+sentinel://me:p,w@a,b/name", "sentinel a:26379 b:26379/0 name"},
    {"redis-sentinel://a,b/0?sentinelMasterId=name", "sentinel a:26379 b:26379/0 name"},
    {"redis-sentinel://a?master_name=0", "sentinel a:26379/0 0"},
    {"redis-sentinel://a:1,b/3#name", "sentinel a:1 b:26379/3 name"},
    {"redis-sentinel://a:1,b/name#name", "sentinel a:1 b:26379/0 name"},
    {"rediss+sentinel://a/name?sentinel_tls=false", "tls sentinel a:26379/0 name plain"},
    {"redis+sentinel://a/name?sentinelSsl=no&ssl=true", "tls sentinel a:26379/0 name plain"},
    {"rediss+sentinel://a/name?sentinel_tls=true", "tls sentinel a:26379/0 name"},
    {"redis+sentinel://a/name?ssl=true", "tls sentinel a:26379/0 name"},
    {"redis+sentinel://a/name?sentinelUser=u&sentinel_password=%40", "sentinel a:26379/0 name u:@"},
    {"redis+sentinel://a,b,c,d,e,f,g,h/name",
     "sentinel a:26379 b:26379 c:26379 d:26379 e:26379 f:26379 g:26379 h:26379/0 name"},
};

static void say_meaning(const dlocki_url *url, char *to, size_t room)
{
    bool files = false;
    size_t used = (size_t)snprintf(to, room, "%s%s", url->is_tls ? "tls " : "",
                                   url->is_sentinel ? "sentinel " : "");
    for (int i = 0; i < url->place_count; i++) {
        used += (size_t)snprintf(to + used, room - used, "%s%s:%d", i > 0 ? " " : "",
                                 url->places[i].host, (int)url->places[i].port);
    }
    used += (size_t)snprintf(to + used, room - used, "/%d", (int)url->database);
    if (url->is_sentinel) {
        used += (size_t)snprintf(to + used, room - used, " %s%s", url->master,
                                 url->sentinel_plain ? " plain" : "");
        if (url->sentinel_username[0] != 0) {
            used += (size_t)snprintf(to + used, room - used, " %s:%s", url->sentinel_username,
                                     url->sentinel_password);
        }
    }
    for (int i = 0; i < DLOCKI_TLS_WORDS; i++) {
        files = files || url->tls[i][0] != 0;
    }
    for (int i = 0; i < DLOCKI_TLS_WORDS && files; i++) {
        used += (size_t)snprintf(to + used, room - used, " %s",
                                 url->tls[i][0] != 0 ? url->tls[i] : "-");
    }
    assert_true(used < room);
}

TEST(a_url_may_ask_for_tls_and_for_sentinels)
{
    static dlocki_url url;
    dlock_error error;
    char means[256];
    for (size_t i = 0; i < COUNT(others); i++) {
        if (!parse(others[i].text, &url, &error)) {
            fail_msg("%s: %s", others[i].text, error.text);
        }
        say_meaning(&url, means, sizeof means);
        if (strcmp(means, others[i].means) != 0) {
            fail_msg("%s: \"%s\" and not \"%s\"", others[i].text, means, others[i].means);
        }
    }
}

TEST(any_byte_can_be_percent_coded_in_user_and_password)
{
    static dlocki_url url;
    char text[64];
    dlock_error error;
    int byte;
    for (byte = 0; byte < 256; byte++) {
        int wrote = snprintf(text, sizeof text, "redis://a%%%02xb:%%%02X@host", (unsigned)byte,
                             (unsigned)byte);
        assert_true(wrote > 0);
        assert_true(parse(text, &url, &error));
        assert_int_equal(url.username_length, 3);
        assert_int_equal((unsigned char)url.username[1], byte);
        assert_int_equal(url.password_length, 1);
        assert_int_equal((unsigned char)url.password[0], byte);
    }
}

/* ------------------------------------------------------------------------------ what is refused */

typedef struct bad {
    const char *text;
    const char *says;   /* part of the sentence */
} bad;

static const bad bads[] = {
    /* Nothing there. */
    {"", "empty: is the variable set?"},
    {" \r\n", "empty"},
    {"\"\"", "empty"},
    {"\xef\xbb\xbf", "empty"},

    /* No scheme that is known. */
    {"//localhost", "begin with redis://"},
    {"://localhost", "begin with"},
    {"redis:/", "begin with"},
    {"redis:/localhost", "begin with"},
    {"redis:/1", "begin with"},
    {"http://localhost", "begin with"},
    {"https://eu1-a-1.cache.invalid", "begin with"},
    {"redisx://localhost", "begin with"},
    {"xredis://localhost", "begin with"},
    {"$SCHEME://localhost", "begin with"},
    {"redis:tcp://10.96.0.12:6379", "begin with"},

    /* Several servers. */
    {"sentinel://a:26379;sentinel://b:26379", "no master name"},
    {"a:6379,b:6379", "several servers"},
    {"a,b,c", "several servers"},
    {"redis://a,b/1", "several servers"},
    {"redis://:pw@a:1,b:1", "several servers"},
    {"redis://:pw@a:1,:pw@b:1", "ambiguous"},
    {"redis://a redis://b", "space"},
    {"redis://a,redis://b", "second"},
    {"redis://:pw@a:1,redis://:pw@b:1", "second"},
    {"redis://h?addr=b:6379", "another server"},
    {"redis://h?host=b", "another server"},
    {"redis://h?port=6380", "another server"},
    {"redis://h?sentinelMasterId=name", "another server"},
    {"redis://h?master_name=name&timeout=3", "another server"},
    {"redis://h?sentinel_timeout=3", "another server"},

    /* Sentinels. */
    {"redis+sentinel://a", "no master name"},
    {"sentinel://a:26379/", "no master name"},
    {"redis+sentinel://a/0", "no master name"},   /* a number alone is a database */
    {"redis+sentinel://a?db=1", "no master name"},
    {"redis+sentinel:///name", "no host"},
    {"redis+sentinel://a,,b/name", "no host"},
    {"redis+sentinel://a,:26379/name", "no host"},
    {"redis+sentinel://a/name/other", "database"},
    {"redis+sentinel://a/name/1/2", "database"},
    {"redis+sentinel://a/name/1?db=2", "two databases"},
    {"redis+sentinel://a/name?sentinelMasterId=other", "two master names"},
    {"redis+sentinel://a/name#other", "two master names"},
    {"redis+sentinel://a/%00", "malformed"},
    {"redis+sentinel://a,b,c,d,e,f,g,h,i/name", "more than 8"},
    {"redis+sentinel://u:pw@a,u:pw@b/name", "ambiguous"},
    {"redis+sentinel://a/name?addr=b", "another server"},
    {"redis+sentinel://a/name?sentinelPassword=%00", "sentinel_password"},
    {"redis+sentinel+cluster://a/name", "cluster"},

    /* Less than TLS with a check of the server. */
    {"rediss://", "no host"},
    {"REDISS://localhost?ssl=false", "turns it off"},
    {"redis://h?ssl=true&tls=0", "turns it off"},
    {"redis://h?db=1&ssl_cert_reqs=none", "tls_insecure"},
    {"rediss://h?ssl_cert_reqs=CERT_NONE", "tls_insecure"},
    {"rediss://h?ssl_cert_reqs=optional", "tls_insecure"},
    {"rediss://h?ssl_check_hostname=false", "tls_insecure"},
    {"rediss://h?sslmode=prefer", "tls_insecure"},
    {"rediss://h?skip_verify=true", "tls_insecure"},
    {"rediss://h?skip_verify", "tls_insecure"},
    {"rediss://h?insecure=1", "tls_insecure"},
    {"rediss://h?verifyPeer=NONE", "tls_insecure"},
    {"rediss://h?verifyPeer=CA", "tls_insecure"},
    {"rediss://h?ssl_ciphers=NULL", "tls_insecure"},
    {"rediss://h?ssl_ca_certs=", "ssl_ca_certs"},
    {"rediss://h?ssl_ca_certs=%00", "ssl_ca_certs"},
    {"unix:///r?ssl=true", "socket"},

    /* The options of another library. */
    {"redis://localhost:6379,password=se:c@ret", "redis://"},
    {"/run/redis.sock,password=secret", "redis://"},

    /* No host. */
    {"redis://", "no host: is the variable set?"},
    {"redis:///", "no host"},
    {"redis:///0", "no host"},
    {"redis:///1", "no host"},
    {"redis://:6379", "no host"},
    {"redis://:6380", "no host"},
    {"redis://:/1", "no host"},
    {"redis:///run/redis.sock", "unix:///"},
    {"redis://me:pw@", "no host"},
    {"redis://me:pw@/0", "no host"},
    {"redis://me:pw@:6379", "no host"},
    {"redis://?db=1", "no host"},
    {":6379", "no host"},
    {":", "no host"},
    {"@", "no host"},
    {"6379", "no host"},   /* only a port: as an address it would be 0.0.24.235 */
    {"redis://6379/1", "no host"},

    /* No host name. */
    {"redis://a%00b", "host"},
    {"redis://%00", "host"},
    {"redis://a%", "host"},
    {"redis://a%0", "host"},
    {"redis://a%G1", "host"},
    {"redis://a%1G", "host"},
    {"redis://a%%31", "host"},
    {"redis://%-1", "host"},
    {"redis://$REDIS_HOST:6379", "variable"},
    {"redis://${REDIS_HOST}:6379", "variable"},
    {"redis://${REDIS_HOST:-localhost}:6379", "variable"},
    {"redis://%REDIS_HOST%:6379", "variable"},
    {"redis://{{ .Values.host }}", "space"},
    {"redis://<host>:6379", "variable"},
    {"\"redis://localhost", "begin with"},
    {"redis://localhost\"", "quote"},
    {"redis://a\x80", "host"},
    {"redis://\xff", "host"},
    {"redis://\xc3\xa4", "host"},
    {"redis%3A%2F%2F%3Asecret%40localhost", "host"},   /* coded as a whole */
    {"host=localhost", "host"},
    {"redis://host]", "'['"},
    {"redis://a]b:1", "'['"},
    {"redis://a[b", "'['"},
    {"redis://a[b]", "'['"},
    {"redis://[[::1]", "'['"},
    {"redis://[a[::1]", "'['"},

    /* IPv6 without brackets, and brackets without IPv6. */
    {"redis://::1", "brackets"},
    {"redis://::1:6379", "brackets"},
    {"::1", "brackets"},
    {"redis://fe80::1", "brackets"},
    {"redis://2001:db8::1/1", "brackets"},
    {"redis://host:6379:6379", "port"},
    {"redis://::1]", "brackets"},
    {"redis://a[::1]", "'['"},
    {"redis://[::1", "bracket"},
    {"redis://[::1:6379", "bracket"},
    {"redis://[", "bracket"},
    {"redis://[]", "bracket"},
    {"redis://[]:6379", "bracket"},
    {"redis://[localhost]", "bracket"},
    {"redis://[127.0.0.1]", "bracket"},

    /* The port. */
    {"redis://host:0", "port"},
    {"redis://host:00", "port"},
    {"redis://host:65536", "port"},
    {"redis://host:99999", "port"},
    {"redis://host:4294973675", "port"},           /* 2^32 + 6379 */
    {"redis://host:18446744073709557995", "port"}, /* 2^64 + 6379 */
    {"redis://host:-1", "port"},
    {"redis://host:+1", "port"},
    {"redis://host:6379x", "port"},
    {"redis://host:x6379", "port"},
    {"redis://host:0x18eb", "port"},
    {"redis://host:%36379", "port"},
    {"redis://host:63.79", "port"},
    {"redis://host:$PORT", "port"},
    {"redis://host:None/0", "port"},
    {"redis://[::1]6379", "port"},
    {"redis://[::1]x", "port"},
    {"redis://[::1]:0", "port"},
    {"redis://[::1]:65536", "port"},
    {"unix:redis.sock", "port"},

    /* The database. */
    {"redis://host/x", "database"},
    {"redis://host/-1", "database"},
    {"redis://host/+1", "database"},
    {"redis://host/1x", "database"},
    {"redis://host/1/2", "database"},
    {"redis://host/0/cache", "database"},
    {"redis://host/%31", "database"},
    {"redis://host/1.0", "database"},
    {"redis://host/2147483648", "database"},
    {"redis://host/4294967296", "database"},
    {"redis://host/18446744073709551616", "database"},
    {"run/redis.sock", "unix:///"},
    {"redis://host?db=", "database"},
    {"redis://host?db=x", "database"},
    {"redis://host/1?db=2", "two databases, 1 and 2"},
    {"redis://host/0?database=15", "two databases, 0 and 15"},
    {"unix:///a?db=3&database=4", "two databases, 3 and 4"},

    /* The query. */
    {"redis://host/1?x", "'?'"},
    {"redis://host?databse=1", "'?'"},
    {"redis://host?=1", "'?'"},
    {"redis://host?namespace=app", "'?'"},
    {"redis://host?prefix=", "prefix is given twice, is empty"},
    {"redis://host?prefix=a&prefix=b", "prefix is given twice"},
    {"redis://host?prefix=a%00b", "%00"},
    {"redis://host?prefix=%41%", "%25"},
    {"redis://host?timeout=5?prefix=a:", "prefix= inside"},
    {"redis://host?client_name=x;prefix=a:", "prefix= inside"},
    {"redis://host?prefix=a:?prefix=b:", "prefix= inside"},
    {"host:6379,abortConnect=false?prefix=a:", "prefix= inside"},
    {"host:6379,resolveDns=true?prefix=a:", "The option is \"prefix\""},
    {"redis://host?timeout=1&amp;db=1", "'?'"},
    {"redis://host?password=a&b", "%26"},
    {"redis://host?password=a+b", "%2B"},
    {"redis://host?password=a&password=b", "two passwords"},
    {"redis://:a@host?password=b", "two passwords"},
    {"redis://me@host?user=you", "two users"},

    /* Two readings. */
    {"redis://localhost:6379/0?password=a@b", "%40"},
    {"redis://localhost?password=a@b:c", "%40"},
    {"redis://:pw@localhost/0?client_name=me@here", "%40"},
    {"redis://[::1]:1/2?password=a@b", "%40"},
    {"localhost?user=me@example.com&password=pw", "%40"},
    {"redis://me:12?b@localhost", "%3F"},
    {"redis://me:12#b@localhost", "%23"},
    {"redis://:p@w?x@localhost", "%3F"},

    /* What has no meaning. */
    {"redis://host/1#x", "'#'"},
    {"redis://host/#", "'#'"},
    {"redis://host/?#", "'#'"},
    {"redis://host#x", "'#'"},
    {"redis://#", "'#'"},
    {"redis://me:pw@host#", "'#'"},
    {"redis://host?password=a#b", "'#'"},

    {"redis://me%4g%41:pw@host", "user or password"},
    {"redis://me:%41%@host", "%25"},
    {"redis://me:%41%4@host", "%25"},
    {"redis://me:100%%20@host", "%25"},
    {"redis://host?password=%41%G1", "%25"},

    {"redis://a\tredis://b", "space"},
    {"redis://a\r\nFLUSHALL", "space"},
    {"redis://:pass\n  word@localhost", "space"},   /* a terminal's line was too short */
    {"redis://:pass word@localhost", "%20"},
    {"redis://a\x01", "space"},
    {"redis://a\x1f", "space"},
    {"redis://a\x7f", "space"},
    {"unix:///a b", "space"},
    {"redis://redis://localhost", "second"},
    {"redis://redis:tcp://10.96.0.12:6379", "second"},   /* a variable that Kubernetes sets */

    /* Sockets. */
    {"unix://", "path"},
    {"unix:///", "path"},
    {"unix://?db=1", "path"},
    {"unix://run/redis.sock", "host"},
    {"unix://localhost/redis.sock", "host"},
    {"unix://me:pw@host/redis.sock", "host"},
    {"unix://me:pw@", "path"},
    {"unix://$SOCKET", "path"},
    {"unix://%2Frun%2Fr.sock", "path"},
    {"unix:///a%00b", "path"},
    {"unix:///a%41%", "path"},
    {"unix:///a%41%1", "path"},
    {"unix:///a%41%xy", "path"},
    {"unix:///a?d", "'?'"},
    {"unix:///a?db", "database"},
    {"unix:///a?dbs=1", "'?'"},
    {"unix:///a?x=1", "'?'"},
    {"unix:///a?db=", "database"},
    {"unix:///a?db=x", "database"},
    {"unix:///a?db=-1", "database"},
    {"unix:///a?db=1&x=2", "'?'"},
    {"unix:///a?db=1?db=2", "inside another"},
    {"unix:///a?db=2147483648", "database"},
    {"unix:///a?db=%31", "database"},
    {"unix:///a#b", "'#'"},
    {"unix:///a?db=1#b", "'#'"},
};

TEST(a_malformed_url_is_refused_with_a_sentence)
{
    static dlocki_url url;
    dlock_error error;
    size_t i;
    for (i = 0; i < COUNT(bads); i++) {
        if (parse(bads[i].text, &url, &error)) {
            fail_msg("accepted: %s", bads[i].text);
        }
        check_refusal(&error, bads[i].text);
        if (strstr(error.text, bads[i].says) == NULL) {
            fail_msg("%s: says nothing of \"%s\": %s", bads[i].text, bads[i].says, error.text);
        }
    }
}

TEST(a_null_url_is_refused)
{
    static dlocki_url url;
    dlock_error error;
    memset(&url, 0, sizeof url);
    assert_false(dlocki_url_parse(NULL, &url, &error));
    check_refusal(&error, "NULL");
    assert_non_null(strstr(error.text, "NULL: is the variable set?"));
    assert_false(dlocki_url_parse(NULL, &url, NULL));
    assert_false(dlocki_url_parse("http://nonsense", &url, NULL));
    assert_null(dlock_open(NULL, NULL, NULL));
    assert_null(dlock_open("http://nonsense", NULL, NULL));
    assert_null(dlock_open("redis://me@host", NULL, NULL));
}

/* ----------------------------------------------------------------------------------- the limits */

/* before, `count` times `fill`, after */
static const char *long_text(const char *before, const char *fill, size_t count, const char *after)
{
    static char text[ROOM];
    size_t length = strlen(before);
    size_t unit = strlen(fill);
    assert_true(length + unit * count + strlen(after) < sizeof text);
    memcpy(text, before, length);
    for (; count > 0; count--) {
        memcpy(text + length, fill, unit);
        length += unit;
    }
    memcpy(text + length, after, strlen(after) + 1);
    return text;
}

typedef struct limit {
    const char *before;
    const char *fill;
    size_t count;
    const char *after;
    bool fits;
    const char *says;
} limit;

static const limit limits[] = {
    {"redis://", "h", 255, "", true, NULL},
    {"redis://", "h", 255, ":1/2", true, NULL},
    {"redis://", "%68", 255, "", true, NULL},
    {"redis://", "h", 256, "", false, "host"},
    {"redis://", "%68", 256, "", false, "host"},
    {"redis://", "h", 10240, "", false, "host"},
    {"redis://me:pw@", "h", 10240, ":6379", false, "host"},
    {"redis://[::", "1", 253, "]", true, NULL},
    {"redis://[::", "1", 254, "]", false, "host"},
    {"redis://host:", "1", 10240, "", false, "port"},
    {"redis://host/", "1", 10240, "", false, "database"},
    {"unix:///", "s", 106, "", true, NULL},   /* 107 bytes and a NUL fill sun_path */
    {"unix:///", "s", 107, "", false, "path"},
    {"unix:///", "%73", 106, "?db=1", true, NULL},
    {"unix:///", "%73", 107, "?db=1", false, "path"},
    {"unix:///", "s", 10240, "", false, "path"},
    {"redis://:", "p", 4096, "@host", true, NULL},
    {"redis://:", "p", 4097, "@host", false, "user or password"},
    {"redis://:", "%70", 4096, "@host", true, NULL},
    {"redis://:", "%70", 4097, "@host", false, "user or password"},
    {"redis://", "u", 4096, ":pw@host", true, NULL},
    {"redis://", "u", 4097, ":pw@host", false, "user or password"},
    {"redis://:", "p", 50000, "@host", false, "user or password"},
    {"", "r", 50000, "", false, "host"},
    {"", "r", 50000, "://host", false, "begin with"},
    {"", " ", 50000, "redis://host", true, NULL},
    {"redis://host", "/", 50000, "1", true, NULL},
    {"redis://", "@", 50000, "host", false, "user or password"},
    {"redis://", "a?@", 16000, "host", false, "ambiguous"},
    {"redis://", "[@", 25000, "host", false, "user or password"},
    {"redis://host?", "x_", 25000, "=1", false, "'?'"},
    {"redis://host?", "db=1&", 10000, "", true, NULL},
    {"redis://host?password=", "p", 4096, "", true, NULL},
    {"redis://host?password=", "p", 4097, "", false, "user or password"},
};

TEST(a_part_may_be_as_long_as_the_limit_and_no_longer)
{
    static dlocki_url url;
    dlock_error error;
    size_t i;
    for (i = 0; i < COUNT(limits); i++) {
        const limit *is = &limits[i];
        const char *text = long_text(is->before, is->fill, is->count, is->after);
        bool fits = parse(text, &url, &error);
        if (fits != is->fits) {
            fail_msg("%s... %u times", is->before, (unsigned)is->count);
        }
        if (!fits) {
            check_refusal(&error, is->before);
            assert_non_null(strstr(error.text, is->says));
        }
    }
}

TEST(the_longest_parts_come_out_whole)
{
    static dlocki_url url;
    dlock_error error;
    assert_true(parse(long_text("redis://a:", "%70", 4095, "q@host"), &url, &error));
    assert_int_equal(url.password_length, 4096);
    assert_int_equal(url.password[4094], 'p');
    assert_int_equal(url.password[4095], 'q');
    assert_int_equal(url.username_length, 1);
    assert_true(parse(long_text("redis://", "h", 254, "i"), &url, &error));
    assert_int_equal(strlen(url.places->host), 255);
    assert_int_equal(url.places->host[254], 'i');
    assert_true(parse(long_text("unix:///", "s", 105, "t"), &url, &error));
    assert_int_equal(strlen(url.places->host), 107);
    assert_int_equal(url.places->host[106], 't');
}

/* ------------------------------------------------------------------------ whatever stands there */

/* What holds for every text: an answer, and values within their bounds. */
static void check_anything(const char *text)
{
    static dlocki_url url;
    dlock_error error;
    if (!parse(text, &url, &error)) {
        check_refusal(&error, text);
        return;
    }
    if (!url.places->is_unix && strcspn(url.places->host, "/?#@,=") != strlen(url.places->host)) {
        fail_msg("accepted: %s", text);
    }
    assert_in_range(strnlen(url.places->host, sizeof url.places->host), 1,
                    url.places->is_unix ? 107 : DLOCKI_HOST_MAX);
    assert_true(url.database >= 0);
    assert_true(url.username_length <= DLOCKI_SECRET_MAX);
    assert_true(url.password_length <= DLOCKI_SECRET_MAX);
    assert_true(url.has_password || url.password_length == 0);
    if (!url.places->is_unix) {
        assert_in_range(url.places->port, 1, 65535);
    }
}

/* Each text cut at each byte, and with each byte replaced. */
TEST(no_text_is_read_beyond_its_end)
{
    static const char strange[] = "/:@?#%[]0 ~x\x01\x7f\xff";
    char text[128];
    size_t i;
    for (i = 0; i < COUNT(goods) + COUNT(bads); i++) {
        const char *from = i < COUNT(goods) ? goods[i].text : bads[i - COUNT(goods)].text;
        size_t length = strlen(from);
        size_t at;
        assert_true(length < sizeof text);
        for (at = 0; at < length; at++) {
            size_t j;
            memcpy(text, from, at);
            text[at] = 0;
            check_anything(text);
            memcpy(text, from, length + 1);
            for (j = 0; j < sizeof strange - 1; j++) {
                text[at] = strange[j];
                check_anything(text);
            }
        }
    }
}

/* The leaves take parts that end anywhere: no NUL stands behind them. */
TEST(a_part_is_read_up_to_its_end_only)
{
    static const char *const cut[] = {"%41%", "%41%4", "abc%41%", "%%41", "%4%41%4"};
    char to[16];
    size_t length;
    int64_t value;
    size_t i;
    dlocki_part part;
    part.to = page_end;
    for (i = 0; i < COUNT(cut); i++) {
        part.from = at_the_end(cut[i], strlen(cut[i]));
        assert_false(dlocki_decode(part, false, to, sizeof to, &length));
        assert_false(dlocki_decode_text(part, false, to, sizeof to));
    }
    part.from = at_the_end("ab%4", 4);   /* no code: '%' stands for itself */
    assert_true(dlocki_decode_text(part, false, to, sizeof to));
    assert_string_equal(to, "ab%4");
    part.from = at_the_end("a%42c", 5);
    assert_true(dlocki_decode(part, false, to, 3, &length));
    assert_int_equal(length, 3);
    assert_memory_equal(to, "aBc", 3);
    assert_false(dlocki_decode(part, false, to, 2, &length));
    assert_true(dlocki_decode_text(part, false, to, 4));
    assert_string_equal(to, "aBc");
    assert_false(dlocki_decode_text(part, false, to, 3));
    assert_ptr_equal(dlocki_find(part, 'x', false), page_end);
    assert_ptr_equal(dlocki_find(part, 'x', true), page_end);
    assert_ptr_equal(dlocki_find(part, 'c', true), page_end - 1);
    part.from = at_the_end("655", 3);
    assert_true(dlocki_number(part, 65535, &value));
    assert_int_equal(value, 655);
    part.from = page_end;
    assert_false(dlocki_number(part, 65535, &value));
    assert_ptr_equal(dlocki_find(part, 'x', false), page_end);
    assert_true(dlocki_decode(part, false, to, 0, &length));
    assert_int_equal(length, 0);
}

TEST(a_part_is_searched_from_both_sides)
{
    static const char text[] = "a@b@c";
    dlocki_part part;
    part.from = text;
    part.to = text + 5;
    assert_ptr_equal(dlocki_find(part, '@', false), text + 1);
    assert_ptr_equal(dlocki_find(part, '@', true), text + 3);
    assert_ptr_equal(dlocki_find(part, 'a', true), text);
    part.to = text + 3;
    assert_ptr_equal(dlocki_find(part, '@', true), text + 1);
    assert_int_equal(dlocki_length(part), 3);
}

/* ------------------------------------------------------------------------ nothing is given away */

static const char *const leaky[] = {
    MARKER "://host",
    MARKER ":" MARKER,
    MARKER "," MARKER,
    MARKER "=" MARKER,
    MARKER "@",
    "redis:" MARKER,
    "redis:/" MARKER,
    "rediss://" MARKER ":" MARKER "@" MARKER,
    "redis+sentinel://" MARKER ":" MARKER "@" MARKER "/" MARKER "/" MARKER,
    "redis+sentinel://" MARKER ":" MARKER "@" MARKER "/" MARKER "#" MARKER "2",
    MARKER "+sentinel://" MARKER,
    "redis://" MARKER ":" MARKER "@",
    "redis://" MARKER ":" MARKER "@:6379",
    "redis://" MARKER ":" MARKER "@host:" MARKER,
    "redis://" MARKER ":" MARKER "@" MARKER ":0",
    "redis://" MARKER ":" MARKER "@" MARKER ":65536",
    "redis://" MARKER ":" MARKER "@" MARKER "/" MARKER,
    "redis://" MARKER ":" MARKER "@" MARKER "/1?" MARKER,
    "redis://" MARKER ":" MARKER "@" MARKER "/1#" MARKER,
    "redis://" MARKER ":" MARKER "@[" MARKER,
    "redis://" MARKER ":" MARKER "@[" MARKER "]",
    "redis://" MARKER ":" MARKER "@" MARKER "]",
    "redis://" MARKER ":" MARKER "@" MARKER "%00",
    "redis://" MARKER ":" MARKER "%41%G1@host",
    "redis://" MARKER "%41%1:" MARKER "@host",
    "redis://" MARKER ":" MARKER " @host",
    "redis://" MARKER ":" MARKER "@a,b",
    "redis://" MARKER "@a:1," MARKER "@b:1",
    "redis://u:1?" MARKER "@host",
    "redis://u:" MARKER "?" MARKER,
    "redis://host?" MARKER,
    "redis://host?" MARKER "=" MARKER,
    "redis://host?ssl" MARKER "=" MARKER,
    "redis://host?password=" MARKER "&" MARKER,
    "redis://host?password=" MARKER "+",
    "redis://host?password=" MARKER "@" MARKER,
    "redis://" MARKER ":" MARKER "@host?password=" MARKER,
    "redis://host?db=" MARKER,
    "host:6379,password=" MARKER ",ssl=" MARKER,
    "host:6379,password=" MARKER "@" MARKER "," MARKER,
    "host,password=" MARKER "," MARKER "=" MARKER,
    "/path,password=" MARKER,
    "redis%3A%2F%2F%3A" MARKER "%40host",
    "redis://" MARKER "@host",   /* a user without a password */
    "unix://" MARKER ":" MARKER "@" MARKER "/path",
    "unix://" MARKER ":" MARKER "@/" MARKER "%00",
    "unix://" MARKER ":" MARKER "@/" MARKER "?" MARKER,
    "unix://" MARKER ":" MARKER "@/" MARKER "?db=" MARKER,
    "unix://" MARKER ":" MARKER "@/" MARKER "#" MARKER,
    "unix://" MARKER "@/path",
};

TEST(a_refusal_repeats_no_part_of_the_url)
{
    dlock_error error;
    size_t i;
    for (i = 0; i < COUNT(leaky); i++) {
        memset(&error, 0x55, sizeof error);
        assert_null(dlock_open(leaky[i], NULL, &error));
        check_refusal(&error, leaky[i]);
        if (memmem(&error, sizeof error, MARKER, strlen(MARKER)) != NULL) {
            fail_msg("%s: %s", leaky[i], error.text);
        }
    }
    assert_null(dlock_open(long_text("redis://", MARKER, 1700, "@host"), NULL, &error));
    assert_null(strstr(error.text, MARKER));
    assert_null(dlock_open(long_text("redis://", MARKER, 1700, ""), NULL, &error));
    assert_null(strstr(error.text, MARKER));
}

/* A failure later on names the server, never who wanted in. */
TEST(a_failure_names_the_host_and_not_the_user)
{
    char tcp_url[64];
    char tcp_name[32];
    const char *const urls[] = {tcp_url, "unix://" MARKER "1:" MARKER "2@" MISSING_SOCKET "?db=7"};
    const char *const names[] = {tcp_name, MISSING_SOCKET};
    size_t i;
    (void)snprintf(tcp_url, sizeof tcp_url, "redis://" MARKER "1:" MARKER "2@127.0.0.1:%d/7",
                   closed_port());
    (void)snprintf(tcp_name, sizeof tcp_name, "127.0.0.1, port %d,", closed_port());
    for (i = 0; i < COUNT(urls); i++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_factory *factory = open_factory(urls[i], NULL);
        assert_no(dlock_acquire(factory, &lock, "key", NULL), &lock, DLOCK_UNREACHABLE);
        assert_int_equal(dlock_why(&lock)->node, 0);
        assert_non_null(strstr(dlock_why(&lock)->text, names[i]));
        assert_null(memmem(&lock, sizeof lock, MARKER, strlen(MARKER)));
        dlock_close(factory);
    }
}

/* ------------------------------------------------------------------ the config's user, password */

typedef struct overriding {
    const char *url;
    const char *config_username;
    const char *config_password;
    const char *username;   /* NULL: refused */
    const char *password;   /* NULL: none    */
} overriding;

static const overriding overridings[] = {
    {"redis://host", NULL, NULL, "", NULL},
    {"redis://host", NULL, "secret", "", "secret"},
    {"redis://host", "me", "secret", "me", "secret"},
    {"redis://host", "me", "", "me", ""},
    {"redis://host", "me", NULL, NULL, NULL},
    {"redis://host", "", NULL, "", NULL},
    {"redis://host", "", "secret", "", "secret"},
    {"redis://host", NULL, "", "", NULL},
    {"redis://host", "", "", "", NULL},
    {"redis://:pw@host", NULL, "", "", NULL},
    {"redis://host", NULL, "secret\n", "", "secret"},
    {"redis://host", NULL, "secret\r\n", "", "secret"},
    {"redis://host", NULL, " se\ncret \n", "", " se\ncret "},
    {"redis://host", NULL, "\n", "", NULL},
    {"redis://host", "me\n", "secret\n", "me", "secret"},
    {"redis://host", "me", "\n", "me", ""},
    {"redis://host", "\n", NULL, "", NULL},
    {"redis://me:long@host", "i\n", "s\n", "i", "s"},
    {"redis://me:pw@host", NULL, NULL, "me", "pw"},
    {"redis://me:pw@host", "you", NULL, "you", "pw"},
    {"redis://me:pw@host", "i", NULL, "i", "pw"},
    {"redis://me:pw@host", NULL, "secret", "me", "secret"},
    {"redis://me:pw@host", NULL, "s", "me", "s"},
    {"redis://me:pw@host", "you", "secret", "you", "secret"},
    {"redis://me:pw@host", "", NULL, "", "pw"},
    {"redis://me:pw@host", NULL, "", "me", ""},
    {"redis://me@host", NULL, NULL, NULL, NULL},
    {"redis://me@host", NULL, "secret", "me", "secret"},
    {"redis://me@host", "you", NULL, NULL, NULL},
    {"redis://me@host", "", NULL, "", NULL},
    {"redis://:pw@host", "me", NULL, "me", "pw"},
    {"redis://:@host", "me", NULL, NULL, NULL},
    {"unix:///path", "me", "p%40w", "me", "p%40w"},   /* not a URL: taken as it is */
    {"unix://me:pw@/path?db=1", "you", "secret", "you", "secret"},
    {"unix://me@/path", NULL, NULL, NULL, NULL},
};

TEST(the_config_stands_in_for_the_urls_user_and_password)
{
    size_t i;
    for (i = 0; i < COUNT(overridings); i++) {
        const overriding *is = &overridings[i];
        dlock_config config;
        dlock_error error;
        dlock_factory *factory;
        memset(&config, 0, sizeof config);
        config.username = is->config_username;
        config.password = is->config_password;
        factory = dlock_open(is->url, &config, &error);
        if ((factory != NULL) != (is->username != NULL)) {
            fail_msg("row %u, %s", (unsigned)i, is->url);
        }
        if (factory == NULL) {
            check_refusal(&error, is->url);
            assert_non_null(strstr(error.text, "user without a password"));
            continue;
        }
        assert_int_equal(error.code, DLOCK_OK);
        assert_true(holds(factory->url.username, factory->url.username_length, is->username));
        assert_int_equal(factory->url.has_password, is->password != NULL);
        assert_true(holds(factory->url.password, factory->url.password_length,
                          is->password != NULL ? is->password : ""));
        dlock_close(factory);
    }
}

/* The line break counts neither for the limit nor for what is shown to config.login. */
TEST(the_longest_password_may_end_in_a_line_break)
{
    dlock_config config;
    dlock_error error;
    dlock_factory *factory;
    memset(&config, 0, sizeof config);
    config.username = "me\n";
    config.password = long_text("", "p", 4096, "\n");
    factory = dlock_open("redis://someone:else@host", &config, &error);
    assert_non_null(factory);
    assert_int_equal(factory->url.password_length, 4096);
    assert_int_equal(strlen(factory->url.password), 4096);
    assert_string_equal(factory->url.username, "me");
    dlock_close(factory);
    config.password = long_text("", "p", 4097, "\n");
    assert_null(dlock_open("redis://host", &config, &error));
    check_refusal(&error, "a long password");
}

TEST(the_strings_of_the_config_and_the_url_are_copied)
{
    char url[] = "redis://host:7/3";
    char username[] = "me";
    char password[] = "pw";
    char name[] = "client";
    dlock_config config;
    dlock_factory *factory;
    memset(&config, 0, sizeof config);
    config.username = username;
    config.password = password;
    config.client_name = name;
    factory = open_factory(url, &config);
    memset(url, 'x', sizeof url - 1);
    memset(username, 'x', sizeof username - 1);
    memset(password, 'x', sizeof password - 1);
    memset(name, 'x', sizeof name - 1);
    memset(&config, 0x55, sizeof config);
    assert_string_equal(factory->url.places->host, "host");
    assert_true(holds(factory->url.username, factory->url.username_length, "me"));
    assert_true(holds(factory->url.password, factory->url.password_length, "pw"));
    assert_string_equal(factory->client_name, "client");
    dlock_close(factory);
}

TEST(tls_for_sentinels_is_never_dropped_silently)
{
    static const char *const urls[] = {
        "redis+sentinel://a/name?sentinel_tls=true",
        "rediss+sentinel://a/name?sentinel_tls=true&sentinel_tls=false",
        "rediss+sentinel://a/name?sentinel_tls=perhaps",
        "rediss://a?sentinel_tls=false",
    };
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        dlocki_url url = {0};
        assert_false(dlocki_url_parse(urls[i], &url, NULL));
    }
}

int main(void)
{
    watchdog(120);
    return run_suite_between(make_the_page, NULL);
}
