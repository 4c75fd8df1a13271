/* Here is the program's copy of the library, too: its parser of URLs is not public. */
#define _GNU_SOURCE   /* memmem */
#define DLOCK_TLS
#define DLOCK_IMPLEMENTATION
#include "stress/shared/servers/tap.h"
#define connect(fd, address, length) tap_connect(fd, address, length)
#define send(fd, bytes, count, flags) tap_send(fd, bytes, count, flags)
#define recv(fd, bytes, count, flags) tap_recv(fd, bytes, count, flags)
#include "dlock.h"
#undef connect
#undef send
#undef recv

#include "stress/shared/servers/link.h"
#include "stress/shared/servers/tunnel.h"
#include "tests/harness/scripts.h"

/* ------------------------------------------------------------------------------------------ TLS */

/* It never connects. It has loaded the certificates, in the same way as the workers do. */
static dlock_factory *tls_factory;
static pthread_mutex_t tls_mutex = PTHREAD_MUTEX_INITIALIZER;

bool link_prepare_tls(const char *text)
{
    pthread_mutex_lock(&tls_mutex);
    tls_factory = tls_factory != NULL ? tls_factory : dlock_open(text, NULL, NULL);
    if (tls_factory != NULL && tls_factory->tls == NULL) {
        dlock_close(tls_factory);
        tls_factory = NULL;
    }
    pthread_mutex_unlock(&tls_mutex);
    return tls_factory != NULL;
}

SSL *link_tls_session(const char *host)
{
    if (tls_factory == NULL) {
        return NULL;
    }
    dlocki_tls *shared = tls_factory->tls;
    const char *name = tls_factory->url.tls[DLOCKI_TLS_SERVER_NAME];
    const char *says = NULL;
    pthread_mutex_lock(&tls_mutex);
    dlocki_tls_refresh(shared);
    SSL *tls = SSL_new(shared->context);
    bool good = tls != NULL && dlocki_identity_use(&shared->identity, tls) &&
                dlocki_tls_expect(tls, name[0] != '\0' ? name : host, &says);
    pthread_mutex_unlock(&tls_mutex);
    if (!good) {
        SSL_free(tls);
        return NULL;
    }
    SSL_set_connect_state(tls);
    return tls;
}

/* Takes over `link`. NULL: the handshake has failed. */
static redisContext *link_secure(redisContext *link, const char *host, struct timeval timeout)
{
    SSL *tls = link->err == 0 && redisSetTimeout(link, timeout) == REDIS_OK ? link_tls_session(host)
                                                                            : NULL;
    if (tls == NULL) {
        redisFree(link);
        return NULL;
    }
    int plain = tunnel_open(tls, redisFreeKeepFd(link));
    return plain >= 0 ? redisConnectFd(plain) : NULL;
}

/* ---------------------------------------------------------------------------------- connections */

/* Was the command obeyed? Else `why` says that it was not. */
static bool link_obeys(redisContext *link, redisReply *reply, char *why, size_t room)
{
    bool obeyed = reply != NULL && reply->type != REDIS_REPLY_ERROR;
    if (reply == NULL) {
        snprintf(why, room, "%s", link->errstr);
    } else if (!obeyed) {
        snprintf(why, room, "the server does not take this password or database");
    }
    freeReplyObject(reply);
    return obeyed;
}

static bool link_log_in(redisContext *link, const char *username, size_t username_length,
                        const char *password, size_t password_length, char *why, size_t room)
{
    return link_obeys(
        link,
        username_length > 0
            ? redisCommand(link, "AUTH %b %b", username, username_length, password, password_length)
            : redisCommand(link, "AUTH %b", password, password_length),
        why, room);
}

static redisContext *link_connect(const dlocki_url *url, const dlocki_place *place, int timeout_ms,
                                  char *why, size_t room)
{
    struct timeval timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000};
    redisContext *link = place->is_unix
                             ? redisConnectUnixWithTimeout(place->host, timeout)
                             : redisConnectWithTimeout(place->host, (int)place->port, timeout);
    if (link != NULL && url->is_tls) {
        link = link_secure(link, place->host, timeout);
    }
    if (link != NULL && link->err == 0 && redisSetTimeout(link, timeout) == REDIS_OK) {
        return link;
    }
    snprintf(why, room, "%s",
             link != NULL  ? link->errstr
             : url->is_tls ? "no server answers by TLS"
                           : "no memory");
    if (link != NULL) {
        redisFree(link);
    }
    return NULL;
}

static redisContext *link_connect_sentinel(const dlocki_url *url, const dlocki_place *sentinel,
                                           int timeout_ms, char *why, size_t room)
{
    redisContext *link = link_connect(url, sentinel, timeout_ms, why, room);
    size_t username_length = strlen(url->sentinel_username);
    size_t password_length = strlen(url->sentinel_password);
    if (link != NULL && username_length + password_length > 0 &&
        !link_log_in(link, url->sentinel_username, username_length, url->sentinel_password,
                     password_length, why, room)) {
        redisFree(link);
        link = NULL;
    }
    return link;
}

/* Asks this sentinel. */
static bool link_seek(const dlocki_url *url, const dlocki_place *sentinel, int timeout_ms,
                      dlocki_place *master, char *why, size_t room)
{
    redisContext *link = link_connect_sentinel(url, sentinel, timeout_ms, why, room);
    redisReply *reply = NULL;
    if (link != NULL) {
        reply = redisCommand(link, "SENTINEL GET-MASTER-ADDR-BY-NAME %s", url->master);
        snprintf(why, room, "%s%s",
                 reply == NULL                      ? link->errstr
                 : reply->type == REDIS_REPLY_ERROR ? "a sentinel refuses to say who is "
                                                    : "a sentinel does not know ",
                 reply == NULL ? "" : url->master);
    }
    bool found = reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2;
    if (found) {
        snprintf(master->host, sizeof master->host, "%s", reply->element[0]->str);
        master->port = strtol(reply->element[1]->str, NULL, 10);
    }
    freeReplyObject(reply);
    if (link != NULL) {
        redisFree(link);
    }
    return found;
}

static bool link_find(const dlocki_url *url, int timeout_ms, dlocki_place *place, char *why,
                      size_t room)
{
    bool found = !url->is_sentinel;
    for (int i = 0; i < url->place_count && !found; i++) {
        found = link_seek(url, &url->places[i], timeout_ms, place, why, room);
    }
    return found;
}

static bool link_greet(redisContext *link, const dlocki_url *url, char *why, size_t room)
{
    return (!url->has_password || link_log_in(link, url->username, url->username_length,
                                              url->password, url->password_length, why, room)) &&
           (url->database == 0 ||
            link_obeys(link, redisCommand(link, "SELECT %d", (int)url->database), why, room));
}

/* An address without a host means another port of the same host. */
static void link_redirect(dlocki_place *place, const char *address)
{
    const char *port = address != NULL ? strrchr(address, ':') : NULL;
    if (port != NULL) {
        place->port = strtol(port + 1, NULL, 10);
    }
    if (port != NULL && port > address) {
        snprintf(place->host, sizeof place->host, "%.*s", (int)(port - address), address);
        place->is_unix = false;
    }
}

/* `host` selects one of a cluster's nodes, and `address`, unless it is NULL, any other. */
static redisContext *link_open_one(const char *text, int host, const char *address, int timeout_ms,
                                   char *why, size_t room)
{
    redisContext *link = NULL;
    dlocki_place place;
    dlock_error error;
    dlocki_url url = {0};
    if (!dlocki_url_parse(text, &url, &error)) {
        snprintf(why, room, "%s", error.text);
        return NULL;
    }
    place = url.places[host];
    link_redirect(&place, address);
    if (address != NULL || link_find(&url, timeout_ms, &place, why, room)) {
        link = link_connect(&url, &place, timeout_ms, why, room);
    }
    if (link != NULL && !link_greet(link, &url, why, room)) {
        redisFree(link);
        link = NULL;
    }
    dlocki_wipe(&url, sizeof url);
    return link;
}

/* ------------------------------------------------------------------------------ several servers */

enum { LINK_URL_MAX = 32768 };

/* Copies the nth URL of a quorum, or else the whole text. Returns the number of URLs. */
static int link_split(const char *text, int nth, char url[LINK_URL_MAX])
{
    dlocki_part urls[DLOCKI_QUORUM_MAX + 1];
    int count = dlocki_urls_split(text, urls);
    dlocki_part one = nth < count ? urls[nth] : (dlocki_part){text, text + strlen(text)};
    snprintf(url, LINK_URL_MAX, "%.*s", (int)dlocki_length(one), one.from);
    return count > 0 ? count : 1;
}

bool link_is_quorum(const char *text)
{
    char url[LINK_URL_MAX];
    return link_split(text, 0, url) > 1;
}

int link_servers(const char *text)
{
    char first[LINK_URL_MAX];
    dlocki_url url = {0};
    int count = link_split(text, 0, first);
    if (count == 1 && dlocki_url_parse(text, &url, NULL) && url.is_cluster) {
        count = url.place_count;
    }
    dlocki_wipe(&url, sizeof url);
    return count;
}

redisContext *link_open_nth(const char *text, int nth, int timeout_ms, char *why, size_t room)
{
    char url[LINK_URL_MAX];
    int host = link_split(text, nth, url) > 1 ? 0 : nth;
    return link_open_one(url, host, NULL, timeout_ms, why, room);
}

redisContext *link_open_at(const char *text, const char *address, int timeout_ms)
{
    char why[256];
    return link_open_one(text, 0, address, timeout_ms, why, sizeof why);
}

redisContext *link_open(const char *text, int timeout_ms, char *why, size_t room)
{
    return link_open_nth(text, 0, timeout_ms, why, room);
}

redisContext *link_open_sentinel(const char *text, int nth, int timeout_ms)
{
    char why[256];
    dlocki_url url = {0};
    redisContext *link =
        dlocki_url_parse(text, &url, NULL)
            ? link_connect_sentinel(&url, &url.places[nth], timeout_ms, why, sizeof why)
            : NULL;
    dlocki_wipe(&url, sizeof url);
    return link;
}

struct link_setup link_setup_of(const char *text, int nth)
{
    struct link_setup setup = {.abstain_ms = DLOCK_DEFAULT_ABSTAIN_MS};
    char one[LINK_URL_MAX];
    for (int i = 0; i < link_split(text, i, one); i++) {
        dlocki_url url = {0};
        if (dlocki_url_parse(one, &url, NULL)) {
            const dlocki_place *place = &url.places[url.is_sentinel ? nth : 0];
            setup.sentinels = url.is_sentinel ? url.place_count : 0;
            setup.replicas = (int)url.replicas;
            setup.abstain_ms =
                url.abstain_ms != 0 ? dlocki_most(url.abstain_ms, 0) : setup.abstain_ms;
            snprintf(setup.master, sizeof setup.master, "%s", url.master);
            if (i == nth || url.is_sentinel) {
                snprintf(setup.address, sizeof setup.address, place->is_unix ? "%s" : "%s:%d",
                         place->host, (int)place->port);
            }
        }
        dlocki_wipe(&url, sizeof url);
    }
    return setup;
}

void link_each_url(const char *text, void (*visit)(const char *url))
{
    char url[LINK_URL_MAX];
    for (int nth = 0; nth < link_split(text, nth, url); nth++) {
        visit(url);
    }
}

/* ----------------------------------------------------------------------------------------- keys */

const char link_if_held[] = DLOCK_IF_HELD;
const int link_granted = DLOCKI_LUA_GRANTED;
const int link_was_held = DLOCKI_LUA_WAS_HELD;

const char *link_prefix(const char *text)
{
    static char prefix[DLOCK_KEY_MAX];
    char one[LINK_URL_MAX];
    prefix[0] = '\0';
    for (int nth = 0; prefix[0] == '\0' && nth < link_split(text, nth, one); nth++) {
        dlocki_url url = {0};
        if (dlocki_url_parse(one, &url, NULL)) {
            memcpy(prefix, url.prefix, sizeof prefix);
        }
        dlocki_wipe(&url, sizeof url);
    }
    return prefix;
}

int link_slot(const char *key)
{
    return dlocki_key_slot(key, strlen(key));
}

void link_key(const char *prefix, const char *name, const char *part, char key[LINK_KEY_MAX])
{
    snprintf(key, LINK_KEY_MAX, "%s%s", prefix, name);
    if (part != NULL) {
        bool tagged = dlocki_key_has_tag(key, strlen(key));
        snprintf(key, LINK_KEY_MAX, tagged ? "%s%s:dlock:%s" : "{%s%s}:%s", prefix, name, part);
    }
}

/* --------------------------------------------------------------------------------- kinds of URL */

static bool link_enters_cluster(const char *text)
{
    char reply[256];
    dlock_config config = {.command_timeout_ms = 5000};
    dlock_factory *factory = dlock_open(text, &config, NULL);
    bool told = dlock_server_command(factory, "INFO", "cluster", reply, sizeof reply, NULL);
    dlock_close(factory);
    return told && strstr(reply, "cluster_enabled:1") != NULL;
}

bool link_is_single(const char *text)
{
    dlocki_url url = {0};
    bool single = dlocki_url_parse(text, &url, NULL) && !url.is_sentinel && !url.is_cluster;
    dlocki_wipe(&url, sizeof url);
    return single && !link_is_quorum(text) && !link_enters_cluster(text);
}

/* ------------------------------------------------------------------------------------- requests */

/* The script is sent as its SHA-1, or as its text. */
static bool link_runs(const char *bytes, size_t length, enum dlocki_script_name name)
{
    const char *const forms[] = {dlocki_scripts[name].sha1, script_texts[name]};
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        if (memmem(bytes, length, forms[i], strnlen(forms[i], length + 1)) != NULL) {
            return true;
        }
    }
    return false;
}

bool link_acquires(const char *bytes, size_t length)
{
    return link_runs(bytes, length, DLOCKI_SCRIPT_ACQUIRE) ||
           link_runs(bytes, length, DLOCKI_SCRIPT_JOIN);
}

bool link_extends(const char *bytes, size_t length)
{
    return link_runs(bytes, length, DLOCKI_SCRIPT_EXTEND) ||
           link_runs(bytes, length, DLOCKI_SCRIPT_PROLONG) ||
           link_runs(bytes, length, DLOCKI_SCRIPT_ADOPT) ||
           link_runs(bytes, length, DLOCKI_SCRIPT_ONCE);
}

const char *link_extend_script(bool is_shared)
{
    return is_shared ? SCRIPT_TEXT(PROLONG) : SCRIPT_TEXT(EXTEND);
}

bool link_releases(const char *bytes, size_t length)
{
    return link_runs(bytes, length, DLOCKI_SCRIPT_RELEASE);
}
