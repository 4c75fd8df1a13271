/* Connection strings as providers and other clients write them, and dlock's own settings in a URL.
 * Nothing here connects: all hosts are invented. */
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

/* A pasted form, and the plain URL with the same meaning. */
static const char *const equals[][2] = {
    /* StackExchange.Redis */
    {"n.example:6380,password=Ab/c+d=,ssl=True,abortConnect=False",
     "rediss://:Ab%2Fc+d=@n.example:6380"},
    {"h,password=a%41?#&b", "redis://:a%2541%3F%23&b@h"},
    {"h,ssl=true", "rediss://h:6380"},
    {"h:7,password=se@cret,ssl=False", "redis://:se%40cret@h:7"},
    {" h:7 , user = me@x , Password = a b ,", "redis://me%40x:a%20b@h:7"},
    {"\"[::1]:7,defaultDatabase=3,name=app\"", "redis://[::1]:7/3?client_name=app"},
    {"h:7,ssl=true,sslHost=n,sslProtocols=Tls12|Tls13", "rediss://h:7?tls_server_name=n"},
    {"h,allowAdmin=true,syncTimeout=9,connectTimeout=9,tieBreaker=,$KEYS=,version=6.0", "h"},
    {"h,checkCertificateRevocation=false,channelPrefix=a,resolveDns=true", "h"},
    {"h,replicas=1,command_timeout_ms=7", "h?replicas=1&command_timeout_ms=7"},
    {"h,prefix=a%41:", "h?prefix=a%2541%3a"},
    {"h,password=myprefix=a", "redis://:myprefix%3Da@h"},
    {"a:1,b:2,password=p@w", "redis+cluster://:p%40w@a:1,b:2"},
    {"a,b,c,serviceName=m%41", "redis+sentinel://a,b,c/m%2541"},
    {"a,b,user=u,password=pw,serviceName=m",
     "redis+sentinel://u:pw@a,b/m?sentinel_user=u&sentinel_password=pw"},
    {"a,sentinelPassword=,password=pw,serviceName=m", "redis+sentinel://:pw@a/m"},
    {"h,preserveAsyncOrder=false,highPriorityThreads=true,sslProtocols=None", "h"},
    {"a,ssl=true,serviceName=m", "rediss+sentinel://a:26379/m"},

    /* Where StackExchange.Redis uses TLS without being told to, and where it does not */
    {"a.redis.cache.windows.net:6380,password=p", "rediss://:p@a.redis.cache.windows.net:6380"},
    {"A.Redis.Cache.Sovcloud-API.de.:6380", "rediss://A.Redis.Cache.Sovcloud-API.de.:6380"},
    {"a.eu.redis.azure.net:10000,password=p", "rediss://:p@a.eu.redis.azure.net:10000"},
    {"a.redisenterprise.cache.azure.net,name=", "rediss://a.redisenterprise.cache.azure.net:6380"},
    {"a.redis.cache.chinacloudapi.cn:1,b:6380,name=",
     "rediss+cluster://a.redis.cache.chinacloudapi.cn:1,b:6380"},
    {"a.redis.azure.net:10000,ssl=False", "redis://a.redis.azure.net:10000"},
    {"a.redis.cache.windows.net:6379,name=", "redis://a.redis.cache.windows.net"},
    {"a.redis.azure.net.example:6380,name=", "redis://a.redis.azure.net.example:6380"},

    /* redis-cli */
    {"redis-cli --tls -u redis://default:p%41@h:6379", "rediss://default:pA@h"},
    {"$ valkey-cli -u 'redis://h/2?timeout=1&replicas=1'", "redis://h/2?replicas=1"},
    {"redis-cli -u redis://pw@h -n 2", "redis://:pw@h/2"},
    {"redis-cli -h h -p 7 -a p%41+ -n 3", "redis://:p%2541+@h:7/3"},
    {"redis-cli -a 'a $b\"' --user \"m e\" -h h", "redis://m%20e:a%20$b%22@h"},
    {"redis-cli -h h \\\n  --pass -p --no-auth-warning -t 5 -3", "redis://:-p@h"},
    {"REDISCLI_AUTH=pw redis-cli --user u -h h --tls", "rediss://u:pw@h"},
    {"REDISCLI_AUTH='p w' redis-cli -u redis://h", "redis://:p%20w@h"},
    {"REDISCLI_AUTH=old redis-cli -h h -a new", "redis://:new@h"},
    {"URL=\"redis-cli -u redis://h\"", "redis://h"},
    {"/usr/bin/redis-cli -c -h h -p 7000 -n 1", "redis+cluster://h:7000/1"},
    {"redis-cli -h ::1 -p 7", "redis://[::1]:7"},
    {"redis-cli -c -s /run/a%41.sock", "unix:///run/a%2541.sock"},
    {"redis-cli -h h --tls --cacert a --cacertdir d --cert c --key k --sni n",
     "rediss://h?tls_ca_file=a&tls_ca_dir=d&tls_cert_file=c&tls_key_file=k&tls_server_name=n"},

    /* Celery */
    {"sentinel://:p;w@a:1/2;sentinel://:p;w@b/2;sentinel://:p;w@c:3/2?master_name=m",
     "redis+sentinel://:p;w@a:1,b,c:3/m/2"},
    {"sentinel://a/m;sentinel://b/m;", "redis+sentinel://a,b/m"},
    {"sentinel://a?master_name=m;sentinel://b?master_name=m", "redis+sentinel://a,b/m"},

    /* Other clients */
    {"tcp://h:6379?auth=pw&database=2", "redis://:pw@h/2"},
    {"rediscache://h/1?client_class=django_redis.client.DefaultClient", "redis://h/1"},
    {"redis+cluster://a:1, b:1,\n  c:1", "redis+cluster://a:1,b:1,c:1"},
    {"redis+sentinel://:pw@a, b/m", "redis+sentinel://:pw@a,b/m"},
    {"REDIS_URL='redis://h/1' # the cache", "redis://h/1"},

    /* These only look like one of the forms above. */
    {"redis-cli", "redis://redis-cli"},
    {"rediscache:/1", "redis://rediscache/1"},
    {"me:7,x,w=y@h", "redis://me:7%2Cx%2Cw=y@h"},
    {"h?password=a,ssl=true", "redis://:a%2Cssl=true@h"},
    {"redis://:a;sentinel@h", "redis://:a%3Bsentinel@h"},

    /* Timeouts, and options that tune another client */
    {"h?connect_timeout_ms=10s&command_timeout_ms=20ms",
     "h?connect_timeout_ms=10000&command_timeout_ms=20"},
    {"h?connect_timeout_ms=&command_timeout_ms=0&client_name=a%20b", "h"},
    {"h?client_name=%00&wait=true&retry_delay=5&retry_jitter=5&max_idle_ms=5", "h"},
    {"h?wait=yes&reconnect_timeout_ms=5", "h"},
    {"h?command_timeout_ms=1&command_timeout_ms=2", "h?command_timeout_ms=2"},
    {"h?timeout=5&connectTimeout=5&command_timeout=5&socket_timeout_ms=5", "h"},
};

TEST(a_pasted_form_means_the_same_as_its_url)
{
    static dlocki_url expected;
    dlock_error error;
    for (size_t i = 0; i < COUNT(equals); i++) {
        if (!parse(equals[i][1], &error)) {
            fail_msg("%s: %s", equals[i][1], error.text);
        }
        memcpy(&expected, &parsed, sizeof parsed);
        if (!parse(equals[i][0], &error)) {
            fail_msg("%s: %s", equals[i][0], error.text);
        }
        memcpy(expected.ignored, parsed.ignored, sizeof parsed.ignored);
        if (memcmp((const char *)&expected, (const char *)&parsed, sizeof parsed) != 0) {
            fail_msg("%s is not %s", equals[i][0], equals[i][1]);
        }
        dlocki_part urls[DLOCKI_QUORUM_MAX + 1];
        assert_int_equal(dlocki_urls_split(equals[i][0], urls), 0);
    }
}

/* A refused form, and a part of its advice. */
static const char *const refusals[][2] = {
    {"rediss://:S3CRET@h?ssl_cert_reqs=CERT_NONE", "--insecure"},
    {"rediss://:S3CRET@h?ssl_cert_reqs=none", "?tls_ca_file="},
    {"rediss://:S3CRET@h#insecure", "--insecure"},
    {"redis-cli --tls --insecure -h h -a S3CRET", "--insecure"},
    {"redis-cli -a S3CRET", "no host"},
    {"redis-cli -h h -a S3CRET S3CRET", "redis-cli line"},
    {"redis-cli -h h -a", "redis-cli line"},
    {"redis-cli -h h -h S3CRET", "redis-cli line"},
    {"redis-cli -h h -a $S3CRET", "single quotes"},
    {"redis-cli -h h -a \"$S3CRET\"", "single quotes"},
    {"redis-cli -h h -a 'S3CRET", "single quotes"},
    {"redis-cli -h h -a 'S3'CRET", "single quotes"},
    {"redis-cli -h h -p S3CRET", "port"},
    {"redis-cli -h h:1 -p 2", "port"},
    {"redis-cli -u redis://h -p 2", "only one"},
    {"redis-cli -s /a -h h", "only one"},
    {"redis-cli -u redis://h/1 -n 2", "two databases"},
    {"redis-cli -u redis://:S3CRET@h -a S3CRET", "two passwords"},
    {"h,password=a,S3CRET", "comma"},
    {"h,password=a,S3CRET=", "unknown"},
    {"h,tunnel=http:S3CRET", "unknown"},
    {"h,password=S3CRET\nssl=true", "line break"},
    {"h,ssl=true,sslProtocols=Tls13", "TLS option"},
    {"h,ssl=true,checkCertificateRevocation=true", "TLS option"},
    {"h:0,password=S3CRET", "port"},
    {"h,serviceName=", "master name"},
    {"sentinel://:S3CRET@a/0;sentinel://:S3CRET@b/0", "?master_name="},
    {"sentinel://:S3CRET@a/m;sentinel://:S3CRE7@b/m", "differ"},
    {"sentinel://a/m/1;sentinel://b/m/2", "differ"},
    {"sentinel://a/m?db=1;sentinel://b/m", "differ"},
    {"sentinel://:S3CRET@a/0 sentinel://:S3CRET@b/0", "redis+sentinel://"},
    {"sentinel://a/m sentinel://b/m", "redis+sentinel://"},
    {"redis://a:7000,redis://b:7000", "redis+cluster://"},
    {"redis://a:7000,redis://b:7000", "quorum"},
    {"[\"redis://a\",\"redis://b\"]", "quorum"},
    {"redis://a redis://a/1 redis://b", "named twice"},
    {"a:1, b:1", "several servers"},
    {"redis+cluster://a:1 b:1", "commas"},
    {"redis+cluster://:S3CRET, x@a", "space"},
    {"redis+sentinel://a/m, n", "space"},
    {"redis://a:7000?addr=b:7000", "redis+cluster://"},
    {"redis:?host[a]&host[b:6379]&auth=S3CRET&redis_cluster=1", "redis+cluster://"},
    {"redis:default:S3CRET@?host[a:26379]&redis_sentinel=m", "redis+sentinel://"},
    {"redis://redis:tcp://10.0.0.1:6379", "Kubernetes"},
    {"redis://h/0/cache", "namespace"},
    {"https://h", "REST"},
    {"URL=redis://me:12 #S3CRET@h", "space"},
    {"h?wait_replicas=1", "?replicas="},
    {"h?replicas=S3CRET", "replicas"},
    {"h?replicas=1&replicas=2", "twice"},
    {"h?replicas=0&replicas_timeout_ms=9", "replicas"},
    {"h?replicas=1&replicas_timeout_ms=0", "replicas_timeout_ms"},
    {"h?connect_timeout_ms=S3CRET", "connect_timeout_ms is no time"},
    {"h?command_timeout_ms=-1", "command_timeout_ms is no time"},
    {"h?command_timeout_ms=1.5s", "as in 10s"},
    {"h?command_timeout_ms=s", "no time"},
    {"h?command_timeout_ms=2147483648", "no time"},
    {"h?command_timeout_ms=2147484s", "no time"},
    {"h?wait_ms=5", "of an acquire"},
    {"h?wait=5", "\"wait\""},
    {"h?maxHoldMs=5", "\"maxHoldMs\""},
    {"h?max_hold_seconds=5", "--max-hold"},
    {"h?max_hlod_ms=5", "of an acquire"},
    {"h?retry_count=5", "of an acquire"},
    {"h?retry_delay_ms=5", "of an acquire"},
    {"h,password=S3CRET,retry_jitter_ms=5", "of an acquire"},
    {"h?comand_timeout_ms=5", "\"comand_timeout_ms\""},
    {"h?connect_tiemout_ms=5", "misspelt"},
    {"h?connection_timeout_ms=5", "misspelt"},
    {"h?command_timeout_s=5", "misspelt"},
    {"h?replcias_timeout_ms=5", "misspelt"},
    {"h?password=a&waitCRET=5&wait_ms=5", "of an acquire"},
    {"h?timeout=5\\u0026prefix=a", "JSON"},
    {"h?lazy\\u0026db=1", "JSON"},
    {"h?db=1\\u0026prefix=a", "JSON"},
    {"h?reserve_locks=1048577", "1048576"},
    {"redis://:S3CRET@h?replica=1", "\"replica\""},
    {"h?password=S3CRET&db=1&databse=1", "\"databse\""},
    {"rediss://h?ssl_cert_reqs=none", "\"ssl_cert_reqs\""},
    {"h,password=S3CRET,ssl=true,tunnel=http:S3CRET", "\"tunnel\""},
    {"redis-cli -a S3CRET -h h --tls-ciphers x", "\"--tls-ciphers\""},
    {"h?password=a&CRET=x", "unknown"},
    {"h?password=a&pool=1&&seCRET=x", "unknown"},
    {"h?password=a&sslCRET=x", "TLS option"},
    {"h?password=a&user&seCRET=x", "unknown"},
    {"h?password=a&user==&seCRET=x", "unknown"},
    {"unix://:a@/b?seCRET=x@/s", "unknown"},
    {"redis-cli -h h -a S3CRET --tls --insecure", "\"insecure\""},
    {"redis+sentinel://h/m?sentinel_password=a&CRET=x", "unknown"},
    {"h?CRET==", "unknown"},
    {"h,password=a,CRET=x", "unknown"},
    {"redis-cli -h h -a a -CRET", "redis-cli line"},
};

TEST(a_refusal_advises_and_quotes_no_password)
{
    for (size_t i = 0; i < COUNT(refusals); i++) {
        dlock_error error;
        if (dlock_open(refusals[i][0], NULL, &error) != NULL) {
            fail_msg("accepted: %s", refusals[i][0]);
        }
        if (error.code != DLOCK_ARGUMENT || strstr(error.text, refusals[i][1]) == NULL ||
            strstr(error.text, "CRET") != NULL || error.text[strlen(error.text) - 1] != '.') {
            fail_msg("%s: %s", refusals[i][0], error.text);
        }
    }
}

/* What a script has appended to a URL, and what the refusal says. */
static const char *const appended[][2] = {
    {"redis://h/0?socket_timeout=5?replicas=1", "Put & before it"},
    {"redis://h/0?socket_timeout=5?replicas=1", "\"replicas\""},
    {"h?socket_timeout=5?db=3", "\"db\""},
    {"h?socket_timeout=5?ssl=true", "\"ssl\""},
    {"h?socket_timeout=5?ssl", "\"ssl\""},
    {"h?socket_timeout=5;defaultDatabase=3", "\"defaultDatabase\""},
    {"h?socket_timeout=5?pool=2,command_timeout_ms=9", "\"command_timeout_ms\""},
    {"h?socket_timeout=5?password=S3CRET", "\"password\""},
    {"h?command_timeout_ms=500?replicas=1", "\"replicas\""},
    {"h?client_name=a?replicas=1", "\"replicas\""},
    {"h?prefix=app:?replicas=1", "\"replicas\""},
    {"h?prefix=app:;db=1", "percent-encode"},
    {"h?prefix=env=prod,db=main:?replicas=1", "\"replicas\""},
    {"h?pool=size=2;db=1", "\"db\""},
    {"rediss://h?sni=n?replicas=1", "\"replicas\""},
    {"h?lazy?db=3", "\"db\""},
    {"h?db=1?replicas=1", "Put & before it"},
    {"h?replicas=1?tls_ca_file=ca.pem", "\"tls_ca_file\""},
    {"h?pool=1&amp;command_timeout_ms=9", "\"command_timeout_ms\""},
    {"h?password=a&maxCRET=b?db=3", "inside another"},
    {"redis://a redis://b?timeout=5?replicas=1", "URL 2 of 2"},
    {"sentinel://a;sentinel://b?timeout=5?master_name=m", "\"master_name\""},
    {"h,abortConnect=false;defaultDatabase=3", "a comma in a connection string"},
    {"h,abortConnect=false; ssl = true", "\"ssl\""},
    {"h,resolveDns=true&serviceName=m", "\"serviceName\""},
    {"redis-cli -h h -t 5?replicas=1", "\"replicas\""},

    {"h?socket_timeout=5/1", "write &db="},
    {"h?socket_timeout=5//1/", "\"socket_timeout\""},
    {"h?socket_timeout=5/1/cache", "a database"},
    {"h?socket_timeout=5/1?pool=2", "a database"},
    {"h?disable_identity=true/1", "a database"},
    {"h?lazy/1", "a database"},
    {"h,resolveDns=true/1", "defaultDatabase"},
};

TEST(text_that_is_appended_to_an_option_is_refused)
{
    for (size_t i = 0; i < COUNT(appended); i++) {
        dlock_error error;
        if (dlock_open(appended[i][0], NULL, &error) != NULL) {
            fail_msg("accepted: %s", appended[i][0]);
        }
        if (strstr(error.text, appended[i][1]) == NULL || strstr(error.text, "CRET") != NULL) {
            fail_msg("%s: %s", appended[i][0], error.text);
        }
    }
}

TEST(a_value_that_hides_nothing_may_have_separators)
{
    static const char *const urls[] = {
        "h?retry_on_error=ConnectionError,SSLError",
        "h?socket_timeout=5?pool_size=2;colour=red",
        "rediss://h?socket_timeout=5?ssl_min_version=3",
        "h?client_name=worker/1&lib_name=billing/2&prefix=app/3",
        "h?client_name=web,tls;name=x&prefix=app:db=3:",
        "h?prefix=a%3Freplicas=1",
        "h?prefix=env=prod,db=main:&client_name=app=web;user=bob",
        "h,prefix=env=prod;db=main:",
        "h?pool_file=/run/1/x&timeout=1/2s",
        "h?password=a?db=3;ssl=true/1",
        "redis://:a;db=3&ssl=true/1@h",
        "rediss://h?certfile=/cn=a,user=b/1",
        "h,password=a?db=3&ssl=true;user=b/1,channelPrefix=app/1,Application Name=x",
        "redis-cli -h h -a 'a?db=3/1'",
    };
    for (size_t i = 0; i < COUNT(urls); i++) {
        dlock_error error;
        if (!parse(urls[i], &error)) {
            fail_msg("%s: %s", urls[i], error.text);
        }
        assert_int_equal(parsed.database, 0);
    }
}

TEST(options_without_effect_are_noted)
{
    static const char *const forms[][2] = {
        {"h?db=1&command_timeout_ms=5&client_name=a", ""},
        {"h?socket_timeout_ms=5&db=1&resp3", "socket_timeout_ms, resp3"},
        {"h?connect_timeout_ms=0&client_name=a%20b", "connect_timeout_ms, client_name"},
        {"h?abstain_ms=5", "abstain_ms"},
        {"h,password=p,abortConnect=False,tieBreaker=", "abortConnect, tieBreaker"},
        {"h?password=a&maxCRET=b", "(one after the password)"},
        {"redis-cli -h h --raw -t 5", "--raw, -t"},
    };
    for (size_t i = 0; i < COUNT(forms); i++) {
        dlock_factory *factory = open_factory(forms[i][0], NULL);
        assert_string_equal(factory->url.ignored, forms[i][1]);
        dlock_close(factory);
    }
}

/* What -v and doctor list, and then the hint in the error about a late server. */
static const char *texts_about_ignored(const char *url)
{
    static char texts[1024];
    dlock_factory *factory = open_factory(url, NULL);
    dlock_error why = DLOCK_INIT;
    dlocki_ignored_timeout_explain(&factory->url, false, &why);
    (void)snprintf(texts, sizeof texts, "%s|%s", factory->url.ignored, why.text);
    dlock_close(factory);
    return texts;
}

TEST(the_rest_of_a_split_password_is_not_named)
{
    static const char *const urls[][2] = {
        {"h?password=tea&biscuittimeout", "biscuit"},
        {"h?password=tea&biscuit_timeout=5", "biscuit"},
        {"h?password=tea&timeoutBiscuit=5", "Biscuit"},
        {"h?password=tea&timeout", "timeout"},
        {"h?password=tea&pool=party", "pool"},
        {"h?password=tea&keepalive", "alive"},
        {"h?password=tea&keepalive==", "alive"},
        {"h?pass=life&liberty=", "liberty"},
        {"h?auth=life&liberty=death", "liberty"},
        {"h?password=&liberty", "liberty"},
        {"h?password=a&&max=1&liberty", "liberty"},
        {"h?password=a&user&liberty", "liberty"},
        {"h?password=a&Maxine&db=1", "Maxine"},
        {"redis+sentinel://h/m?sentinel_password=a&liberty", "liberty"},
        {"sentinel://a;sentinel://b?master_name=m&password=a&liberty", "liberty"},
        {"h,password=a,Maxine=,abortConnect=false", "Maxine"},
        {"h,password=a,$ecret=1", "ecret"},
        {"h,serviceName=m,sentinelPassword=a,teatimeout=5", "tea"},
        {"redis-cli -u 'redis://h?password=a&liberty'", "liberty"},
        {"redis://a redis://b?password=a&teatimeout=5", "tea"},
        {"unix://:a@/b?liberty=@/s", "liberty"},
    };
    for (size_t i = 0; i < COUNT(urls); i++) {
        const char *texts = texts_about_ignored(urls[i][0]);
        if (strstr(texts, urls[i][1]) != NULL || strstr(texts, "after the password") == NULL) {
            fail_msg("%s: %s", urls[i][0], texts);
        }
    }
}

TEST(a_real_option_after_a_password_is_named)
{
    static const char *const urls[][2] = {
        {"h?password=p&socket_timeout=5", "URL's socket_timeout is"},
        {"h?password=p&socket_connect_timeout=None", "URL's socket_connect_timeout is"},
        {"h?password=p&liberty&timeout=5s", "URL's timeout is"},
        {"h?password=p&command_timeout_ms=0", "URL's command_timeout_ms is"},
        {"h?password=p&connection_pool_size=5&lazy=true", "connection_pool_size, lazy|"},
        {"h?password=p&health_check_interval=5&protocol=3", "health_check_interval, protocol|"},
        {"h?password=p&db=1&sokket_timeout_ms=5", "URL's sokket_timeout_ms is"},
        {"redis://:p@h?sokket_timeout_ms=5", "URL's sokket_timeout_ms is"},
        {"unix://:p@/s?sokket_timeout_ms=5", "URL's sokket_timeout_ms is"},
        {"redis://a?password=p redis://b?sokket_timeout_ms=5", "URL's sokket_timeout_ms is"},
        {"h,password=p,allowAdmin=true,synctimeout=9", "allowAdmin, synctimeout|"},
        {"redis-cli -h h -a p --no-auth-warning -t 5", "--no-auth-warning, -t|"},
    };
    for (size_t i = 0; i < COUNT(urls); i++) {
        const char *texts = texts_about_ignored(urls[i][0]);
        if (strstr(texts, urls[i][1]) == NULL) {
            fail_msg("%s: %s", urls[i][0], texts);
        }
    }
}

TEST(a_socket_that_may_be_the_rest_of_a_password_is_not_shown)
{
    assert_true(parse("unix://:a@/b?max@/s", NULL));
    assert_string_equal(dlocki_place_shown(&parsed, parsed.places), dlocki_not_shown);

    assert_true(parse("unix://:a@/b?max", NULL));
    assert_string_equal(dlocki_place_shown(&parsed, parsed.places), "/b");
}

TEST(an_ignored_timeout_is_found_in_each_form)
{
    static const char *const forms[][2] = {
        {"h,abortConnect=False,syncTimeout=9", "URL's syncTimeout is"},
        {"redis-cli -h h --raw -t 5", "URL's -t is"},
        {"redis://a?pool=1 redis://b?timeout=5 redis://c", "URL's timeout is"},
    };
    for (size_t i = 0; i < COUNT(forms); i++) {
        dlock_factory *factory = open_factory(forms[i][0], NULL);
        dlock_error why = DLOCK_INIT;
        dlocki_ignored_timeout_explain(&factory->url, false, &why);
        dlock_close(factory);
        assert_non_null(strstr(why.text, forms[i][1]));
    }
}

TEST(a_form_may_be_cut_anywhere)
{
    for (size_t i = 0; i < COUNT(equals); i++) {
        for (int length = 0; equals[i][0][length] != 0; length++) {
            char text[128];
            dlock_error error;
            (void)snprintf(text, sizeof text, "%.*s", length, equals[i][0]);
            assert_true(parse(text, &error) ? parsed.places->host[0] != 0
                                            : error.code == DLOCK_ARGUMENT);
        }
    }
}

TEST(a_cluster_may_have_64_hosts)
{
    char text[1024] = "redis+cluster://h:1";
    dlock_error error;
    for (int port = 2; port <= 65; port++) {
        assert_true(parse(text, &error));
        assert_int_equal(parsed.places[port - 2].port, port - 1);
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), ",h:%d", port);
    }
    assert_false(parse(text, &error));
    assert_non_null(strstr(error.text, "more than 64 hosts"));
}

static void expect_settings(const char *url, const dlock_config *config, const char *expected)
{
    char found[128];
    dlock_factory *factory = open_factory(url, config);
    (void)snprintf(found, sizeof found, "%d %d %d %d %d %s", (int)factory->connect_timeout_ms,
                   (int)factory->command_timeout_ms, (int)factory->replicas,
                   (int)factory->replicas_timeout_ms, (int)factory->reply_timeout_ms,
                   factory->client_name);
    dlock_close(factory);
    assert_string_equal(found, expected);
}

TEST(the_url_has_settings_and_the_config_overrides_them)
{
    static const char all[] = "redis://h?connect_timeout_ms=1&command_timeout_ms=2&replicas=3"
                              "&replicas_timeout_ms=4&client_name=url";
    const dlock_config config = {.connect_timeout_ms = 10,
                                 .command_timeout_ms = 20,
                                 .replicas = 30,
                                 .replicas_timeout_ms = 40,
                                 .client_name = "c"};
    expect_settings(all, NULL, "1 2 3 4 6 url");
    expect_settings(all, &config, "10 20 30 40 60 c");
    expect_settings(all, &(dlock_config){.client_name = ""}, "1 2 3 4 6 ");
    expect_settings("h?replicas_timeout_ms=9", NULL, "1500 1000 0 9 1009 ");
    expect_settings("h?replicas=0", NULL, "1500 1000 0 0 1000 ");
    expect_settings("h?replicas=1", NULL, "1500 1000 1 250 1250 ");
    expect_settings("h?replicas=1", &(dlock_config){.replicas_timeout_ms = 5},
                    "1500 1000 1 5 1005 ");
    expect_settings("h?replicas_timeout_ms=5", &(dlock_config){.replicas = 2},
                    "1500 1000 2 5 1005 ");
}

TEST(a_quorum_uses_the_largest_number_and_the_first_name)
{
    static const char urls[] = "redis://a?command_timeout_ms=7 "
                               "redis://b?command_timeout_ms=9&client_name=b&replicas=1 "
                               "redis://c?command_timeout_ms=8&client_name=c";
    expect_settings(urls, NULL, "1500 9 1 250 259 b");
    expect_settings(urls, &(dlock_config){.command_timeout_ms = 1}, "1500 1 1 250 251 b");
}

static void *count_bytes(size_t size, void *user)
{
    *(size_t *)user += size;
    return malloc(size);
}

static void release_bytes(void *memory, void *user)
{
    (void)user;
    free(memory);
}

static size_t bytes_of(const char *url, int32_t reserve_locks)
{
    size_t bytes = 0;
    const dlock_config config = {.alloc = count_bytes,
                                 .free = release_bytes,
                                 .user = &bytes,
                                 .reserve_locks = reserve_locks};
    dlock_close(open_factory(url, &config));
    return bytes;
}

TEST(the_url_reserves_locks)
{
    assert_true(bytes_of("h", 500) > bytes_of("h", 100));
    assert_int_equal(bytes_of("h?reserve_locks=500", 0), bytes_of("h", 500));
    assert_int_equal(bytes_of("h?reserve_locks=500", 100), bytes_of("h", 100));
    assert_int_equal(bytes_of("redis://a?reserve_locks=99 redis://b", 0),
                     bytes_of("redis://a redis://b", 99));
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
