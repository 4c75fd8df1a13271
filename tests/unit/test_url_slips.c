/* Input that is well-formed, but probably mistyped: what is refused, and what messages quote. No
 * test here connects or looks up a name. */
#define _GNU_SOURCE
#include "tests/harness/library.h"

static dlocki_url url;
static dlock_error error;

static bool parse(const char *text)
{
    memset(&url, 0, sizeof url);
    return dlocki_url_parse(text, &url, &error);
}

static void check_refused(const char *text, const char *says)
{
    if (parse(text)) {
        fail_msg("%s is accepted", text);
    }
    if (strstr(error.text, says) == NULL || strstr(error.text, "secret") != NULL) {
        fail_msg("%s: %s", text, error.text);
    }
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    assert_int_equal(error.text[strlen(error.text) - 1], '.');
}

static const char *with_prefix(const char *prefix)
{
    static char text[300];
    (void)snprintf(text, sizeof text, "redis://h?prefix=%s", prefix);
    return text;
}

TEST(a_variable_in_a_prefix_is_refused_with_its_spelling)
{
    static const char *const rows[][3] = {
        /* typed, suggested, and the key of both */
        {"$STAGE:", "%24STAGE:", "$STAGE:"},
        {"app/${stage}/", "app/%24{stage}/", "app/${stage}/"},
        {"$(hostname):", "%24(hostname):", "$(hostname):"},
        {"$a$_S3_jobs", "%24a%24_S3_jobs", "$a$_S3_jobs"},
        {"5%$X", "5%25%24X", "5%$X"},
        {"a%20$X", "a%20%24X", "a $X"},
        {"{{stage}}:", "%7B{stage}}:", "{{stage}}:"},
        {"%(stage)s:", "%25(stage)s:", "%(stage)s:"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        check_refused(with_prefix(rows[i][0]), rows[i][1]);
        assert_true(parse(with_prefix(rows[i][1])));
        assert_string_equal(url.prefix, rows[i][2]);
    }

    check_refused("h:6379,prefix=$STAGE:", "redis:// URL, and write \"prefix=%24STAGE:\"");
    check_refused("redis-cli -u 'redis://h?prefix=$STAGE:'", "%24STAGE:");
    check_refused(with_prefix("$STAGE:;password=secret"), "write $ as %24");
}

TEST(the_advice_for_a_long_prefix_is_never_cut)
{
    char text[200] = "h,prefix=$A:";

    for (size_t length = strlen(text); length < sizeof text - 1; length++) {
        text[length] = 'x';
        check_refused(text, "%24");
    }
}

TEST(other_dollars_and_braces_stay_legal)
{
    static const char *const prefixes[] = {
        "{STAGE}:", "$", "US$:", "$stage:", "$Stage:", "$1A:", "$_:", "${", "$(", "{{a}", "%(a)"};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        assert_true(parse(with_prefix(prefixes[i])));
        assert_string_equal(url.prefix, prefixes[i]);
    }

    dlock_factory *factory = dlock_open("redis://h", &(dlock_config){.prefix = "$STAGE:"}, NULL);
    assert_non_null(factory);
    dlock_close(factory);
}

TEST(only_a_clear_swap_is_refused)
{
    check_refused("redis://cache.example:6379@secret", "password after");
    check_refused("rediss://192.0.2.1:6380@secret/2?prefix=a:", "password after");
    check_refused("cache.example:6379@secret:", "password after");
    check_refused("redis+sentinel://s.example:26379@secret/main", "password after");
    check_refused("redis-cli -u redis://cache.example:6379@secret", "password after");

    assert_true(parse("redis://default:1234@cache"));
    assert_true(parse("redis://first.last:1234@cache:6379"));
    assert_true(parse("redis://first.last:1234@cache.example"));
    assert_true(parse("redis://first.last:1234@[::1]"));
    assert_true(parse("redis://first.last:65536@cache"));
    assert_true(parse("redis://cache?user=first.last&password=1234"));
    assert_true(parse("unix://first.last:1234@/socket"));
}

/* Does an error about the URL's first server quote its host or path? */
static bool is_quoted(const char *text)
{
    static dlocki_node node;
    assert_true(parse(text));

    node.url = &url;
    dlocki_say_place(&node, url.places, "server", &error, DLOCK_UNREACHABLE, 0, "is away");
    return strstr(error.text, url.places->host) != NULL;
}

TEST(a_possible_password_is_not_quoted)
{
    assert_false(is_quoted("redis://cache:6379@secret"));
    assert_false(is_quoted("redis://cache.example:6379@sec.ret"));
    assert_false(is_quoted("redis://cache.example:6379/0@secret"));
    assert_false(is_quoted("redis://[::1]:6379@secret"));
    assert_false(is_quoted("redis+cluster://a:7000,b:7000@secret"));
    assert_false(is_quoted("redis-cli -u redis://cache.example@secret"));
    assert_false(is_quoted("Tr0ub4dorXq"));
    assert_false(is_quoted("redis://:cache@0123456789abcdef0123456789abcdef"));

    assert_false(is_quoted("unix:///run/redis.sock&password=secret"));
    assert_false(is_quoted("unix:///secret@/run/redis.sock"));
    assert_false(is_quoted("/run/redis.sock:secret"));
    assert_false(is_quoted("/run/redis.sock/secret"));
}

TEST(an_ordinary_server_is_quoted)
{
    assert_true(is_quoted("redis://default:1234@cache"));
    assert_true(is_quoted("redis://:1234@cache"));
    assert_true(is_quoted("redis://app:1234@cache:6379"));
    assert_true(is_quoted("redis://app:1234@192.0.2.1"));
    assert_true(is_quoted("redis://first.last:secret@Redis01"));
    assert_true(is_quoted("redis://production-redis-master-0"));
    assert_true(is_quoted("redis://MyCache1.example"));
    assert_true(is_quoted("unix://app:1234@/run/redis.sock"));

    const dlocki_place announced = {.port = 7000, .host = "node"};
    assert_true(parse("redis+cluster://app:1234@cache"));
    assert_string_equal(dlocki_place_shown(&url, &announced), "node");
}

TEST(another_name_for_the_prefix_leads_to_ours)
{
    check_refused("redis://h?keyPrefix=a:", "?prefix= and that text. The option is \"keyPrefix\"");
    check_refused("redis://h?namespace=a", "?prefix=");
    check_refused("h:6379,key_prefix=a", "?prefix=");
    check_refused("redis://h?password=a&secretprefix=b", "?prefix=");
}

TEST(a_name_that_is_not_ascii_is_refused_for_that)
{
    assert_non_null(
        strstr(dlocki_options_fault(&(dlock_options){.label = "caf\xc3\xa9"}, 1000), "ASCII"));

    assert_null(dlock_open("redis://h", &(dlock_config){.client_name = "caf\xc3\xa9"}, &error));
    assert_non_null(strstr(error.text, "ASCII"));
}

int main(void)
{
    return run_suite();
}
