/* The option address_map: its forms, its refusals, and which addresses match an entry. Nothing here
 * connects: all hosts are invented. */
#include "tests/harness/library.h"

static dlocki_url parsed;

/* Parses a copy of exactly the text's size, so that a sanitizer sees a read beyond its end. */
static bool parse(const char *text, dlock_error *error)
{
    char *copy = strdup(text);
    assert_non_null(copy);

    memset(&parsed, 0, sizeof parsed);
    bool is_valid = dlocki_url_parse(copy, &parsed, error);
    free(copy);
    return is_valid;
}

static void assert_accepted(const char *text)
{
    dlock_error error;
    if (!parse(text, &error)) {
        fail_msg("%s: %s", text, error.text);
    }
}

static void assert_refused(const char *text, const char *cause)
{
    dlock_error error;
    if (dlock_open(text, NULL, &error) != NULL) {
        fail_msg("accepted: %s", text);
    }

    bool is_complete = error.text[strlen(error.text) - 1] == '.';
    bool has_secret = strstr(error.text, "CRET") != NULL;
    if (error.code != DLOCK_ARGUMENT || strstr(error.text, cause) == NULL || has_secret ||
        !is_complete) {
        fail_msg("%s: %s", text, error.text);
    }
}

/* Returns "HOST PORT" of the real address, or "itself". */
static const char *mapped_by(const dlocki_url *url, const char *host, int port)
{
    static char text[DLOCKI_HOST_MAX + 32];
    dlocki_place place = {.port = port};
    (void)snprintf(place.host, sizeof place.host, "%s", host);

    const dlocki_place *real = dlocki_place_mapped(url, &place);
    if (real == &place) {
        return "itself";
    }

    assert_false(real->is_unix);
    (void)snprintf(text, sizeof text, "%s %d", real->host, (int)real->port);
    return text;
}

static const char *mapped(const char *host, int port)
{
    return mapped_by(&parsed, host, port);
}

TEST(without_a_map_every_address_is_itself)
{
    assert_accepted("redis://a:1");
    assert_int_equal(parsed.mapping_count, 0);
    assert_string_equal(mapped("a", 1), "itself");
}

TEST(host_and_port_must_both_match)
{
    assert_accepted("h?address_map=ab:1=x:7,ab:65535=y:8,10.0.0.1:1=z:65535");
    assert_int_equal(parsed.mapping_count, 3);

    assert_string_equal(mapped("ab", 1), "x 7");
    assert_string_equal(mapped("ab", 65535), "y 8");
    assert_string_equal(mapped("10.0.0.1", 1), "z 65535");

    assert_string_equal(mapped("ab", 2), "itself");
    assert_string_equal(mapped("a", 1), "itself");
    assert_string_equal(mapped("abc", 1), "itself");
    assert_string_equal(mapped("10.0.0.10", 1), "itself");
    assert_string_equal(mapped("x", 7), "itself");
}

TEST(the_urls_own_host_stays_its_identity)
{
    assert_accepted("redis://a:1?address_map=a:1=b:2");
    assert_string_equal(parsed.places->host, "a");
    assert_int_equal(parsed.places->port, 1);
    assert_ptr_equal(dlocki_place_mapped(&parsed, parsed.places), &parsed.mappings->real);
}

TEST(a_real_address_is_not_mapped_again)
{
    assert_accepted("h?address_map=a:1=b:2,b:2=a:1,c:3=a:1");
    assert_string_equal(mapped("a", 1), "b 2");
    assert_string_equal(mapped("b", 2), "a 1");
    assert_string_equal(mapped("c", 3), "a 1");
}

TEST(names_match_in_any_letter_case)
{
    assert_accepted("h?address_map=Redis-0.Example:1=Real_1:2");
    assert_string_equal(mapped("rEDIS-0.example", 1), "Real_1 2");
}

TEST(ipv6_addresses_match_in_any_spelling)
{
    assert_accepted("h?address_map=[FD00:0::0a]:1=[::1]:2,[::ffff:10.0.0.1]:1=b:3");
    assert_string_equal(mapped("fd00::a", 1), "::1 2");
    assert_string_equal(mapped("fd00:0:0:0:0:0:0:a", 1), "::1 2");
    assert_string_equal(mapped("::ffff:a00:1", 1), "b 3");
    assert_string_equal(mapped("fd00::b", 1), "itself");
    assert_string_equal(mapped("fd00", 1), "itself");
}

TEST(a_zone_is_part_of_an_address)
{
    assert_accepted("h?address_map=[fe80::1%eth0]:1=a:2,[fe80::1%2512]:1=[fe80::2%2534]:3");
    assert_string_equal(mapped("fe80:0::1%eth0", 1), "a 2");
    assert_string_equal(mapped("fe80::1%12", 1), "fe80::2%34 3");
    assert_string_equal(mapped("fe80::1%eth1", 1), "itself");
    assert_string_equal(mapped("fe80::1", 1), "itself");
}

TEST(every_form_of_url_can_have_a_map)
{
    static const char *const forms[] = {
        "redis://:p,w=d@h/1?address_map=a:1=b:2,[::3]:3=d:4",
        "h?db=1&addressMap=a:1=b:2,[::3]:3=d:4&prefix=p",
        "h?address_map=a:1=b:2&address_map=[::3]:3=d:4",
        "h?address_map=a%3A1%3Db%3A2%2C%5B%3A%3A3%5D%3A3%3Dd%3A4",
        "h?address_map=a:1=b:2%2c[::3]:3=d:4",
        "redis+cluster://x:1, y:2?address_map=a:1=b:2,[::3]:3=d:4",
        "redis+sentinel://x,y/m?address_map=a:1=b:2,[::3]:3=d:4",
        "redis+sentinel://x,y?address_map=a:1=b:2,[::3]:3=d:4#m",
        "sentinel://x/m;sentinel://y/m?address_map=a:1=b:2,[::3]:3=d:4",
        "x:1,y:2,address_map=a:1=b:2, addressMap = [::3]:3=d:4 ,password=p@w",
        "redis-cli -c -u 'redis://h?address_map=a:1=b:2,[::3]:3=d:4'",
        "export REDIS_URL=\"redis://h?address_map=a:1=b:2,[::3]:3=d:4\" # tunnel",
    };

    for (size_t i = 0; i < COUNT(forms); i++) {
        assert_accepted(forms[i]);
        assert_int_equal(parsed.mapping_count, 2);
        assert_string_equal(mapped("a", 1), "b 2");
        assert_string_equal(mapped("::3", 3), "d 4");
        assert_string_equal(parsed.ignored, "");
    }
}

TEST(each_url_of_a_quorum_has_its_own_map)
{
    dlock_factory *factory = dlock_open("redis://a:1?address_map=a:1=x:7,c:1=z:9, "
                                        "redis://b:1?address_map=b:1=y:8 redis://c:1",
                                        NULL, NULL);
    assert_non_null(factory);

    const dlocki_url *urls = factory->quorums->urls;
    assert_string_equal(mapped_by(&urls[0], "a", 1), "x 7");
    assert_string_equal(mapped_by(&urls[1], "b", 1), "y 8");
    assert_string_equal(mapped_by(&urls[2], "c", 1), "itself");
    dlock_close(factory);
}

/* A refused URL, and a part of its error. */
static const char *const refusals[][2] = {
    {"h?address_map", "Entry 1 of the URL's address_map is empty"},
    {"h?address_map=", "is empty"},
    {"h?address_map=a:1=b:2,", "Entry 2 of the URL's address_map is empty"},
    {"h?address_map=a:1=b:2,,c:3=d:4", "is empty"},
    {"h?address_map=S3CRET:1", "no '='"},
    {"h?address_map=a:1=b:2;S3CRET:3=d:4", "second '='"},
    {"h?address_map==b:2", "lacks an address"},
    {"h?address_map=a:1=", "lacks an address"},
    {"h?address_map=S3CRET=b:2", "without a port"},
    {"h?address_map=a:1=S3CRET", "without a port"},
    {"h?address_map=[::1]=b:2", "without a port"},
    {"h?address_map=a:1=b:2,password=S3CRET", "inside another"},
    {"h?address_map=a:=b:2", "1 to 65535"},
    {"h?address_map=a:0=b:2", "1 to 65535"},
    {"h?address_map=a:1=b:65536", "1 to 65535"},
    {"h?address_map=a:1=me:S3CRET", "1 to 65535"},
    {"h?address_map=a:1=:2", "without a host"},
    {"h?address_map=a:1=7000:6379", "without a host"},
    {"h?address_map=fd00::1:1=b:2", "needs brackets"},
    {"h?address_map=[S3CRET]:1=b:2", "brackets that do not hold"},
    {"h?address_map=a:1=[1::2::3]:2", "brackets that do not hold"},
    {"h?address_map=$S3CRET:1=b:2", "invalid character"},
    {"h?address_map=a:1=S3CRET%40b:2", "invalid character"},
    {"h?address_map=a:1=b%25c:2", "invalid character"},
    {"h?address_map=a:1=b:2%00", "%00"},
    {"h?address_map=a:1=%62%:2", "%25"},
    {"h?address_map=a:1=/run/S3CRET", "unix socket"},
    {"h?address_map=a:1=unix:/run/S3CRET", "unix socket"},
    {"redis://h?address_map=a:1=unix:///run/S3CRET", "unix socket"},
    {"redis://h?address_map=a:1=redis://:S3CRET@b:2", "has a URL"},
    {"redis://h?address_map=a:1=b:2&x=redis://c", "second \"://\""},
    {"redis://h?address_map=a:1=b:2 or redis://c", "space"},
    {"h?address_map=a:1=b:2,A:1=c:3", "Entry 2 of the URL's address_map repeats"},
    {"h?address_map=[::1]:1=b:2&address_map=[0::1]:1=b:2", "repeats"},
    {"h?address_map=a:1=b:2&pool-1:3=S3CRET:4", "commas between"},
    {"h,address_map=a:1=b:2,pool-1:3=S3CRET:4", "address_map= before each"},
    {"h,address_map=a:1=b:2%2Cc:3=d:4", "second '='"},
    {"h?address_map=a:1=b:2, c:3=d:4", "space"},
    {"h?address_map=a:1=b:2,prefix=p", "Put & before it"},
    {"redis://a redis://:S3CRET@b?address_map=$b:1=c:2", "entries. This is about URL 2 of 2."},
};

TEST(a_malformed_map_is_refused_with_its_cause)
{
    for (size_t i = 0; i < COUNT(refusals); i++) {
        assert_refused(refusals[i][0], refusals[i][1]);
    }
}

TEST(without_a_map_an_ignored_option_may_have_a_colon)
{
    assert_accepted("h?pool:size=3");
    assert_string_equal(parsed.ignored, "pool:size");
}

static const char *url_with_entries(int count)
{
    static char text[2048];
    int length = snprintf(text, sizeof text, "h?address_map=a:1=b:1");

    for (int port = 2; port <= count; port++) {
        length += snprintf(text + length, sizeof text - (size_t)length, ",a:%d=b:%d", port, port);
    }
    return text;
}

TEST(a_map_may_have_64_entries)
{
    assert_accepted(url_with_entries(64));
    assert_string_equal(mapped("a", 64), "b 64");
    assert_refused(url_with_entries(65), "more than 64 entries");
}

static const char *url_with_hosts(int announced_length, int real_length)
{
    static char text[2048];
    char host[600];
    memset(host, 'h', sizeof host);

    (void)snprintf(text, sizeof text, "h?address_map=%.*s:65535=%.*s:65535", announced_length, host,
                   real_length, host);
    return text;
}

TEST(a_host_may_have_255_bytes)
{
    assert_accepted(url_with_hosts(255, 255));
    assert_int_equal(strlen(parsed.mappings->announced.host), 255);
    assert_int_equal(strlen(parsed.mappings->real.host), 255);

    assert_refused(url_with_hosts(256, 1), "host that is too long");
    assert_refused(url_with_hosts(1, 256), "host that is too long");
    assert_refused(url_with_hosts(600, 1), "address_map is too long");
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
