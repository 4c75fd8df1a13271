/* URLs, configs, options and keys. The input is lines: the URL, the config's user, password and
 * client name, the options as numbers with blanks between them; what follows is the key. An empty
 * line is a NULL pointer. A URL that is taken says the same when it is written anew, and names its
 * server; one in plain letters and digits is read a second time, by other means; what is refused is
 * refused with a text that repeats nothing of it. Then a factory is opened with it, and a lock
 * started, in a world without a network: what the rules of the header forbid is refused before
 * anything is sent, and what they allow is not.
 *
 * If the input begins with a line such as "=host", the lines after it are a URL and the value of
 * that text in the config or in the options. After "=limits", the value is added to the limit of
 * each number in the config. The input may have repetitions: see fuzz_expand. */
#include "fuzz/fuzz.h"
#include "fuzz/shared/nowhere.h"
#include "fuzz/shared/quarantine.h"

#include <sys/eventfd.h>

/* ------------------------------------------------------------------------------------- parsing */

/* Every byte percent-coded. */
static char *write_coded(char *to, const char *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        to += sprintf(to, i % 2 == 0 ? "%%%02x" : "%%%02X", (unsigned)(unsigned char)bytes[i]);
    }
    return to;
}

/* Every option that says something. */
static char *write_options(char *to, const dlocki_url *url)
{
    static const char *const names[] = {"ssl_ca_certs", "ssl_ca_path", "ssl_certfile",
                                        "ssl_keyfile", "ssl_server_name"};
    for (int i = 0; i < DLOCKI_TLS_WORDS; i++) {
        if (url->tls[i][0] != 0) {
            to = write_coded(to + sprintf(to, "&%s=", names[i]), url->tls[i], strlen(url->tls[i]));
        }
    }
    for (const struct dlocki_setting *setting = dlocki_settings; setting->name != NULL; setting++) {
        int64_t number;
        memcpy(&number, (const char *)url + setting->offset, sizeof number);
        FUZZ_CHECK(number <= setting->most);
        if (number != 0) {
            to += sprintf(to, "&%s=%" PRId64, setting->name, dlocki_most(number, 0));
        }
    }
    to = write_coded(to + sprintf(to, "&client_name="), url->client_name, strlen(url->client_name));
    if (url->prefix[0] != 0) {
        to = write_coded(to + sprintf(to, "&prefix="), url->prefix, strlen(url->prefix));
    }
    if (url->is_sentinel) {
        to = write_coded(to + sprintf(to, "&sentinel_user="), url->sentinel_username,
                         strlen(url->sentinel_username));
        to = write_coded(to + sprintf(to, "&sentinel_pass="), url->sentinel_password,
                         strlen(url->sentinel_password));
        to += sprintf(to, "%s%s", url->sentinel_plain ? "&sentinel_ssl=no" : "",
                      url->sentinel_tls ? "&sentinel_ssl=yes" : "");
    }
    return to;
}

static char *write_mapped_place(char *to, const dlocki_place *place)
{
    char text[DLOCKI_HOST_MAX + 32];
    int length = sprintf(text, strchr(place->host, ':') != NULL ? "[%s]:%d" : "%s:%d", place->host,
                         (int)place->port);
    return write_coded(to, text, (size_t)length);
}

/* Each entry of the address map as an option of its own. */
static char *write_map(char *to, const dlocki_url *url)
{
    for (int i = 0; i < url->mapping_count; i++) {
        to = write_mapped_place(to + sprintf(to, "&address_map="), &url->mappings[i].announced);
        to = write_mapped_place(to + sprintf(to, "="), &url->mappings[i].real);
    }
    return to;
}

/* The same URL in other words. The caller frees it. */
static char *url_again(const dlocki_url *url)
{
    char *text = (char *)malloc(3 * sizeof *url);
    char *to = text;
    FUZZ_CHECK(text != NULL);
    to += sprintf(to, "%s%s",
                  url->places->is_unix ? "unix"
                  : url->is_tls        ? "valkeys"
                                       : "valkey",
                  url->is_sentinel  ? "-sentinel://"
                  : url->is_cluster ? "-cluster://"
                                    : "://");
    if (url->has_password || url->username_length > 0) {
        to = write_coded(to, url->username, url->username_length);
        if (url->has_password) {
            *to++ = ':';
            to = write_coded(to, url->password, url->password_length);
        }
        *to++ = '@';
    }
    if (url->places->is_unix) {
        to += sprintf(to, "/");
        to = write_coded(to, url->places->host + 1, strlen(url->places->host) - 1);
    }
    for (int i = 0; i < url->place_count && !url->places->is_unix; i++) {
        to += sprintf(to, "%s", i > 0 ? "," : "");
        to = write_coded(to, url->places[i].host, strlen(url->places[i].host));
        to += sprintf(to, ":%" PRId64, url->places[i].port);
    }
    to += sprintf(to, "?db=%" PRId64, url->database);
    if (url->is_sentinel) {
        to = write_coded(to + sprintf(to, "&master_name="), url->master, strlen(url->master));
    }
    write_options(write_map(to, url), url);
    return text;
}

static void mapped_place_check(const dlocki_place *place)
{
    size_t length = strnlen(place->host, sizeof place->host);
    FUZZ_CHECK(!place->is_unix && place->port >= 1 && place->port <= 65535);
    FUZZ_CHECK(length > 0 && length <= DLOCKI_HOST_MAX);
    FUZZ_CHECK(strpbrk(place->host, "/?#@,= []") == NULL);   /* errors name this host */
}

/* Every entry takes effect, in one step, and only for its own port. */
static void map_check(const dlocki_url *url)
{
    FUZZ_CHECK(url->mapping_count >= 0 && url->mapping_count <= DLOCKI_MAPPINGS_MAX);
    for (int i = 0; i < url->mapping_count; i++) {
        const dlocki_mapping *mapping = &url->mappings[i];
        mapped_place_check(&mapping->announced);
        mapped_place_check(&mapping->real);

        dlocki_place place = mapping->announced;
        for (char *c = place.host; *c != 0 && *c != '%'; c++) {
            *c = dlocki_lower(*c);
        }
        FUZZ_CHECK(dlocki_place_mapped(url, &place) == &mapping->real);

        place.port++;
        FUZZ_CHECK(dlocki_place_mapped(url, &place) != &mapping->real);
    }
}

static void url_check(const dlocki_url *url)
{
    dlocki_url *again = (dlocki_url *)calloc(1, sizeof *again);
    char *text;
    dlock_error error;
    size_t length = strnlen(url->places->host, sizeof url->places->host);
    FUZZ_CHECK(again != NULL && length > 0 && length <= DLOCKI_HOST_MAX);
    FUZZ_CHECK(url->username_length <= DLOCKI_SECRET_MAX);
    FUZZ_CHECK(url->password_length <= DLOCKI_SECRET_MAX);
    FUZZ_CHECK(url->has_password || url->password_length == 0);
    FUZZ_CHECK(url->database >= 0 && url->database <= INT32_MAX);
    FUZZ_CHECK(!url->is_literal && url->place_count >= 1 &&
               url->place_count <= (url->is_cluster    ? DLOCKI_SEEDS_MAX
                                    : url->is_sentinel ? DLOCKI_PLACES_MAX
                                                       : 1));
    FUZZ_CHECK(!url->is_cluster || (!url->is_sentinel && !url->places->is_unix));
    if (url->places->is_unix) {
        struct sockaddr_un address;
        FUZZ_CHECK(url->places->host[0] == '/' && length < sizeof address.sun_path &&
                   url->places->port == 0);
    } else {
        FUZZ_CHECK(url->places->port >= 1 && url->places->port <= 65535);
    }
    map_check(url);
    text = url_again(url);
    FUZZ_CHECK(dlocki_url_parse(text, again, &error) && again->ignored[0] == 0);
    FUZZ_CHECK(fuzz_is_printable(url->ignored, sizeof url->ignored));
    memcpy(again->ignored, url->ignored, sizeof url->ignored);
    FUZZ_CHECK(!again->may_be_swapped);   /* its hosts have ports */
    again->may_be_swapped = url->may_be_swapped;
    FUZZ_CHECK(memcmp(url, again, sizeof *url) == 0);
    free(text);
    free(again);
}

/* The spelling that a refusal suggests for a prefix is valid, and has no login or other option. */
static void spelling_check(const char *option)
{
    char text[300];
    dlocki_url *url = (dlocki_url *)calloc(1, sizeof *url);
    size_t length = strcspn(option, "\"");
    FUZZ_CHECK(url != NULL && option[length] == '"');

    snprintf(text, sizeof text, "redis://h?%.*s", (int)length, option);
    FUZZ_CHECK(dlocki_url_parse(text, url, NULL));
    FUZZ_CHECK(strpbrk(url->prefix, "${%") != NULL && strpbrk(url->prefix, "@=") == NULL);
    free(url);
}

/* A refusal may end with the URL's prefix, which is no secret, whatever it is called. */
static void spelling_remove(dlock_error *error)
{
    FUZZ_CHECK(fuzz_is_printable(error->text, sizeof error->text));

    char *spelling = strstr(error->text, "\"prefix=");
    if (spelling != NULL) {
        spelling_check(spelling + 1);
        *spelling = 0;
    }
}

/* Does the text repeat 16 bytes, or more, of the URL? The only words of the library that are so
 * long are examples of URLs and the name of an option. A refusal may end with a name from it. */
static void repeats_check(const char *says, const char *url)
{
    static const char *const words[] = {
        "redis://user:password@host:6379/0",
        "redis://user:pass%40word@host:6379/0",
        "redis+sentinel://host:26379,host:26379/name",
        "redis+sentinel://",
        "redis+cluster://host:6379,host:6379",
        "redis+cluster://",
        "redis://host:6379",
        "redis://[::1]:6379",
        "unix:///path?db=0",
        "ssl_check_hostname",
        "connect_timeout_ms",
        "command_timeout_ms",
        "replicas_timeout_ms",
        "config.tls_insecure",
        "sentinel_tls=true",
        "REDIS_SERVICE_PORT",
        "tcp://host:port",
        "address_map=ANNOUNCED:PORT=REAL:PORT",
    };
    char text[sizeof((dlock_error *)0)->text + 1];
    size_t length = strlen(url);
    char part[17] = {0};
    snprintf(text, sizeof text, "%s", says);
    char *name = strstr(text, " The option is \"");
    if (name != NULL) {
        *name = 0;
    }
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        char *word = strstr(text, words[i]);
        if (word != NULL) {
            memset(word, ' ', strlen(words[i]));
        }
    }
    for (size_t i = 0; i + 16 <= length; i++) {
        memcpy(part, url + i, 16);
        FUZZ_CHECK(memchr(part, ' ', 16) != NULL || strstr(text, part) == NULL);
    }
}

#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* Moves up to nine of these bytes from the text; false: there are none, or more. */
static bool word_take(const char **text, const char *of, char word[10])
{
    size_t length = strspn(*text, of);
    if (length == 0 || length > 9) {
        return false;
    }
    memcpy(word, *text, length);
    word[length] = 0;
    *text += length;
    return true;
}

/* A redis-cli line and a StackExchange.Redis string with the same values mean the same. */
static void forms_check(const dlocki_url *url)
{
    dlocki_url *again = (dlocki_url *)malloc(sizeof *again);
    char forms[2][160];
    FUZZ_CHECK(again != NULL);
    sprintf(forms[0], "redis-cli -h %.9s -p %d -n %d --user '%.9s' -a \"%.9s\"", url->places->host,
            (int)url->places->port, (int)url->database, url->username, url->password);
    sprintf(forms[1], "%.9s:%d,defaultDatabase=%d,user=%.9s,password=%.9s", url->places->host,
            (int)url->places->port, (int)url->database, url->username, url->password);
    for (int i = 0; i < 2; i++) {
        memset(again, 0, sizeof *again);
        FUZZ_CHECK(dlocki_url_parse(forms[i], again, NULL));
        FUZZ_CHECK(!again->may_be_swapped);   /* these forms name each part */
        again->may_be_swapped = url->may_be_swapped;
        FUZZ_CHECK(memcmp(url, again, sizeof *url) == 0);
    }
    free(again);
}

/* The second reading, from left to right, of scheme://user:password@host:port/database, of which
 * only the host must be there. `url` is what the library has read; NULL: it refuses. */
static void plain_check(const char *text, const dlocki_url *url)
{
    static const char *const schemes[] = {"redis://", "valkey://", "tcp://", ""};
    char user[10] = "";
    char password[10] = "";
    char host[10];
    char port[10] = "6379";
    char database[10] = "0";
    int scheme = 0;
    while (strncmp(text, schemes[scheme], strlen(schemes[scheme])) != 0) {
        scheme++;
    }
    text += strlen(schemes[scheme]);
    if (strchr(text, '@') != NULL &&
        !(word_take(&text, LETTERS DIGITS, user) && *text++ == ':' &&
          word_take(&text, LETTERS DIGITS, password) && *text++ == '@')) {
        return;
    }
    if (!word_take(&text, LETTERS ".", host) ||
        (*text == ':' && !(text++, word_take(&text, DIGITS, port))) ||
        (*text == '/' && !(text++, word_take(&text, DIGITS, database))) || *text != 0) {
        return;
    }
    FUZZ_CHECK((url != NULL) == (atoi(port) > 0 && atoi(port) < 65536));
    if (url != NULL) {
        FUZZ_CHECK(!url->places->is_unix && strcmp(url->places->host, host) == 0);
        FUZZ_CHECK(url->places->port == atoi(port) && url->database == atoi(database));
        FUZZ_CHECK(strcmp(url->username, user) == 0 && strcmp(url->password, password) == 0);
        forms_check(url);
    }
}

/* What stands around a URL changes nothing, and which server it is stands in it. */
static void surroundings_check(const char *text, const dlocki_url *url)
{
    size_t length = strlen(text);
    char *around = (char *)malloc(length + 8);
    dlocki_url *again = (dlocki_url *)calloc(1, sizeof *again);
    FUZZ_CHECK(around != NULL && again != NULL);
    sprintf(around, "\t' %s'\r\n", text);
    FUZZ_CHECK(dlocki_url_parse(around, again, NULL) == (url != NULL));
    if (url != NULL) {
        FUZZ_CHECK(memcmp(url, again, sizeof *url) == 0);
        FUZZ_CHECK(strstr(text, url->places->host) != NULL || strchr(text, '%') != NULL);
        FUZZ_CHECK(strncmp(text, "rediss://", 9) != 0 || url->is_tls);
    }
    free(again);
    free(around);
}

/* The parsers get a part of a text, and must not read past it. Here it has no NUL after it. */
static void ends_check(const char *text, dlocki_url *url)
{
    const dlocki_part inner = dlocki_url_unwrap(text);
    char *copy = fuzz_copy(inner.from, dlocki_length(inner), 0);
    dlocki_part part = {copy, copy + dlocki_length(inner)};
    dlock_error error;
    (void)(dlocki_is_cli(part)                     ? dlocki_cli_read(part, url, &error)
           : dlocki_dotnet_hosts_end(part) != NULL ? dlocki_dotnet_read(part, url, &error)
           : dlocki_is_celery(part)                ? dlocki_celery_read(part, url, &error)
                                                   : dlocki_url_read(part, url, &error));
    fuzz_watched_check();
    memset(url, 0, sizeof *url);
    free(copy);
}

/* NULL: the URL is refused. The caller frees it. */
static dlocki_url *url_try(const char *text)
{
    dlocki_url *url = (dlocki_url *)calloc(1, sizeof *url);
    dlock_error error;
    bool good;
    FUZZ_CHECK(url != NULL);
    fuzz_block_add(url, sizeof *url);
    ends_check(text != NULL ? text : "", url);
    good = dlocki_url_parse(text, url, &error);
    fuzz_unwatch(url, sizeof *url);
    if (text != NULL) {
        plain_check(text, good ? url : NULL);
        surroundings_check(text, good ? url : NULL);
    }
    if (good) {
        url_check(url);
        return url;
    }
    FUZZ_CHECK(error.code == DLOCK_ARGUMENT);
    spelling_remove(&error);
    fuzz_text_check(&error);
    repeats_check(error.text, text != NULL ? text : "");
    memset(url, 0, sizeof *url);
    FUZZ_CHECK(!dlocki_url_parse(text, url, NULL));
    free(url);
    return NULL;
}

/* ---------------------------------------------------------------------------------------- keys */

/* The part of a key that decides about its slot in a cluster. */
static void slot_part(const char *key, size_t length, const char **part, size_t *count)
{
    const char *open = (const char *)memchr(key, '{', length);
    const char *close = NULL;
    *part = key;
    *count = length;
    if (open != NULL) {
        close = (const char *)memchr(open + 1, '}', length - (size_t)(open + 1 - key));
    }
    if (close != NULL && close > open + 1) {
        *part = open + 1;
        *count = (size_t)(close - open) - 1;
    }
}

/* CRC-16/XMODEM, bit by bit. */
static int slot_of(const char *part, size_t count)
{
    unsigned crc = 0;
    for (size_t bit = 0; bit < 8 * count; bit++) {
        unsigned top = (crc >> 15 ^ (unsigned char)part[bit / 8] >> (7 - bit % 8)) & 1;
        crc = (crc << 1 ^ top * 0x1021) & 0xffff;
    }
    return (int)(crc % 16384);
}

/* The helpers share a slot with their key wherever that can be, and differ from it. */
static void helpers_check(const char *key, size_t length)
{
    const dlocki_command command = {.key = key, .key_length = length};
    dlocki_out *out = (dlocki_out *)calloc(1, sizeof *out);
    struct fuzz_reply word;
    long first;
    const char *parts[2];
    size_t counts[2];
    FUZZ_CHECK(out != NULL);
    const dlocki_helpers *names = dlocki_helpers_of(key, length);
    dlocki_put_helper(out, &command, names->head, names->queue);
    dlocki_put_helper(out, &command, names->head, names->fence);
    first = fuzz_parse((const char *)out->bytes, out->to, &word);
    FUZZ_CHECK(first > 0 && word.type == '$' && word.lengths[0] > length);
    FUZZ_CHECK(fuzz_parse((const char *)out->bytes + first, out->to - (size_t)first, &word) ==
               (long)out->to - first);
    FUZZ_CHECK(word.type == '$' && word.lengths[0] > length);
    slot_part(key, length, &parts[0], &counts[0]);
    slot_part(word.texts[0], word.lengths[0], &parts[1], &counts[1]);
    FUZZ_CHECK(dlocki_key_slot(key, length) == slot_of(parts[0], counts[0]));
    FUZZ_CHECK(dlocki_key_has_tag(key, length) == (counts[0] != length));
    if (counts[0] != length || memchr(key, '}', length) == NULL) {
        FUZZ_CHECK(counts[0] == counts[1] && memcmp(parts[0], parts[1], counts[0]) == 0);
    }
    free(out);
}

/* ----------------------------------------------------------------------------------- a factory */

struct told {
    struct fuzz_memory memory;   /* first, for fuzz_alloc */
    int done;
    bool answer;
};

static void told_done(dlock_lock *lock, bool answer, void *user)
{
    struct told *told = (struct told *)user;
    told->done++;
    told->answer = answer;
    FUZZ_CHECK(!dlock_is_pending(lock));
}

static bool margin_is_legal(const dlock_options *options, int64_t expiry)
{
    int64_t usable = expiry - expiry / (fuzz_is_renewed(options) ? 3 : 100) - 2;
    return options->margin_ms == 0 || (options->margin_ms > 0 && options->margin_ms < usable);
}

static int64_t expiry_of(const dlock_factory *factory, const dlock_options *options)
{
    int64_t of_url = factory->url.lease_ms;
    int64_t by_default = of_url == 0 ? DLOCK_DEFAULT_EXPIRY_MS : of_url;
    return options->expiry_ms == 0 ? by_default : options->expiry_ms;
}

static bool options_are_legal(const dlock_factory *factory, const dlock_options *options)
{
    int64_t expiry = expiry_of(factory, options);
    return expiry >= 3 && expiry <= DLOCK_EXPIRY_MAX_MS && options->retry_count >= -1 &&
           options->retry_delay_ms >= 0 && options->retry_jitter_ms >= 0 &&
           options->wait_ms >= -1 && options->max_hold_ms >= 0 &&
           options->holders >= DLOCK_SHARED && options->holders <= 1 << 20 &&
           margin_is_legal(options, expiry);
}

static bool quorum_allows(const dlock_factory *factory, const dlock_options *options)
{
    const dlocki_quorums *quorums = factory->quorums;
    int64_t expiry = expiry_of(factory, options);
    return quorums == NULL || ((options->holders == 0 || options->holders == 1) &&
                               (quorums->abstain_ms == 0 || expiry <= quorums->abstain_ms));
}

/* Error texts name the server, whatever it is called. */
static bool hosts_look_secret(const dlock_factory *factory)
{
    const dlocki_quorums *quorums = factory->quorums;
    bool found = false;
    for (int i = 0; i < (quorums != NULL ? quorums->count : factory->url.place_count); i++) {
        const char *host =
            (quorums != NULL ? quorums->urls[i].places : &factory->url.places[i])->host;
        found = found || strstr(host, FUZZ_SECRET) != NULL ||
                strstr(host, FUZZ_SERVER_WORD) != NULL || strstr(host, "dl1-") != NULL;
    }
    return found;
}

/* One lock is started, and the factory closed. */
static void lock_try(dlock_factory *factory, struct nowhere *world, struct told *told,
                     const char *key, size_t length, dlock_options *options)
{
    char *copy = fuzz_copy(key, length, options->key_length == 0 ? 1 : 0);
    dlock_lock lock = DLOCK_INIT;
    size_t real = options->key_length == 0 ? strlen(copy) : options->key_length;
    size_t before = strlen(factory->url.prefix);
    bool legal = options_are_legal(factory, options) && quorum_allows(factory, options) &&
                 real > 0 && before + real <= DLOCK_KEY_MAX;
    bool repeats = hosts_look_secret(factory);
    bool begun = dlock_acquire_start(factory, &lock, copy, options, told_done, told);
    FUZZ_CHECK(begun == legal);
    fuzz_buffers_check(factory);
    if (begun) {
        FUZZ_CHECK(dlock_is_pending(&lock));
        const char *stored = dlock_key(&lock);
        FUZZ_CHECK(memcmp(stored, factory->url.prefix, before) == 0 &&
                   memcmp(stored + before, copy, real) == 0 && stored[before + real] == 0);
        helpers_check(stored, before + real);
    } else {
        FUZZ_CHECK(world->looks == 0 && dlock_why(&lock)->code == DLOCK_ARGUMENT);
        fuzz_why_check(&lock);
    }
    free(copy);
    dlock_process(factory);
    dlock_close(factory);
    FUZZ_CHECK(told->done == (begun ? 1 : 0) && !dlock_is_pending(&lock));
    FUZZ_CHECK(!told->answer || options->fail_open);
    FUZZ_CHECK(!dlock_is_acquired(&lock) && dlock_fence(&lock) == 0);
    if (!repeats) {
        fuzz_why_check(&lock);
    }
}

/* Without the line breaks at its end; no line of the input has another one than '\r'. */
static size_t secret_length(const char *secret)
{
    const char *last = secret + strlen(secret);
    while (last > secret && last[-1] == '\r') {
        last--;
    }
    return (size_t)(last - secret);
}

/* Is the config one that the header allows with this URL? */
static bool config_is_legal(const dlock_config *config, const dlocki_url *url)
{
    size_t user = config->username != NULL ? secret_length(config->username) : url->username_length;
    size_t secret = config->password != NULL ? secret_length(config->password) : 0;
    const char *name = config->client_name != NULL ? config->client_name : "";
    for (const char *c = name; *c != 0; c++) {
        if (*c < '!' || *c > '~') {
            return false;
        }
    }
    return user <= DLOCKI_SECRET_MAX && secret <= DLOCKI_SECRET_MAX && strlen(name) <= 64 &&
           config->connect_timeout_ms >= 0 && config->command_timeout_ms >= 0 &&
           (user == 0 || config->password != NULL || url->has_password) &&
           !url->is_tls;   /* this program has no OpenSSL */
}

/* Each URL of a quorum that was opened is valid alone, means the same there, and names a server
 * of its own. */
static void quorum_check(const dlock_factory *factory, const dlocki_part *parts, int count,
                         const dlock_config *config)
{
    FUZZ_CHECK(count <= 9 && factory->node_count == count && 2 * factory->quorums->need > count);
    for (int i = 0; i < count; i++) {
        const dlocki_node *node = factory->nodes[i];
        char *text = fuzz_copy(parts[i].from, dlocki_length(parts[i]), 1);
        dlocki_url *url = url_try(text);
        FUZZ_CHECK(url != NULL && !url->is_sentinel && !url->is_cluster &&
                   config_is_legal(config, url));
        FUZZ_CHECK(dlocki_is_place(&node->place, url->places) &&
                   node->url->database == url->database);
        FUZZ_CHECK(config->password != NULL || strcmp(node->url->password, url->password) == 0);
        FUZZ_CHECK(url->prefix[0] == 0 || strcmp(url->prefix, factory->url.prefix) == 0);
        for (int j = 0; j < i; j++) {
            FUZZ_CHECK(!dlocki_is_place(dlocki_link_target(&factory->nodes[j]->link),
                                        dlocki_link_target(&node->link)));
        }
        free(url);
        free(text);
    }
}

/* Cuts the next line off; NULL: it is empty. The caller frees it. */
static char *line_take(struct fuzz_input *input)
{
    const uint8_t *end =
        input->left > 0 ? (const uint8_t *)memchr(input->at, '\n', input->left) : NULL;
    size_t length = end != NULL ? (size_t)(end - input->at) : input->left;
    char *line = length > 0 ? fuzz_copy(input->at, length, 1) : NULL;
    input->at += length + (end != NULL);
    input->left -= length + (end != NULL);
    return line;
}

/* The numbers of a line: options, timeouts, key_length, holders and margin. */
static void numbers_take(const char *line, dlock_options *options, dlock_config *config)
{
    long long n[12] = {0};
    const char *at = line != NULL ? line : "";
    for (int i = 0; i < 12 && *at != 0; i++) {
        char *end;
        n[i] = strtoll(at, &end, 10);
        at = end != at ? end : at + 1;
    }
    options->expiry_ms = n[0];
    options->retry_count = (int32_t)n[1];
    options->retry_delay_ms = (int32_t)n[2];
    options->retry_jitter_ms = (int32_t)n[3];
    options->wait_ms = n[4];
    options->max_hold_ms = n[5];
    options->no_queue = (n[6] & 1) != 0;
    options->no_fence = (n[6] & 2) != 0;
    options->auto_renew = (n[6] & 4) != 0;
    options->fail_open = (n[6] & 8) != 0;
    config->connect_timeout_ms = (int32_t)n[7];
    config->command_timeout_ms = (int32_t)n[8];
    options->key_length = (size_t)(n[9] & 2047);
    options->holders = (int32_t)n[10];
    options->margin_ms = n[11];
}

static bool listed_never(const dlock_listing *lock, void *user)
{
    FUZZ_CHECK(lock == NULL && user != NULL);   /* no server can be reached */
    return false;
}

/* Sets the one text that `name` names, and makes the calls that copy it. */
static void text_try(const char *name, const char *url, const char *value)
{
    struct nowhere world = {.now = 1000};
    struct told told = {0};
    dlock_config config = {.alloc = fuzz_alloc, .free = fuzz_free, .user = &told};
    dlock_options options = {0};
    dlock_lock lock = DLOCK_INIT;
    const char *key = "k";
    const char *owner = NULL;
    const struct {
        const char *name;
        const char **text;
    } texts[] = {{"=host", &config.host},
                 {"=prefix", &config.prefix},
                 {"=sentinel_username", &config.sentinel_username},
                 {"=sentinel_password", &config.sentinel_password},
                 {"=tls_server_name", &config.tls_server_name},
                 {"=label", &options.label},
                 {"=key", &key},
                 {"=owner", &owner}};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        *texts[i].text = strcmp(name, texts[i].name) == 0 ? value : *texts[i].text;
    }
    dlock_factory *factory = dlocki_open_in(&nowhere_kernel, &world, url, &config, NULL);
    if (factory != NULL) {
        (void)(owner != NULL ? dlock_adopt(factory, &lock, key, owner, &options)
                             : dlock_acquire(factory, &lock, key, &options));
        const dlocki_audience audience = {listed_never, NULL, NULL, NULL, 0};
        char no_room[1];
        (void)dlock_list(factory, key, listed_never, NULL, NULL);
        (void)dlocki_list_locks(factory, key, false, &audience, NULL);
        (void)dlock_server_command(factory, "DEL", key, no_room + 1, 0, NULL);
        fuzz_buffers_check(factory);
        dlock_close(factory);
    }
    FUZZ_CHECK(told.memory.blocks == 0);
}

/* Sets each number of the config in turn to its limit plus `excess`. */
static void limits_try(const char *url, int16_t excess)
{
    const dlock_config configs[] = {{.host = "h", .port = 65535 + excess},
                                    {.reserve_locks = DLOCKI_RESERVE_MAX + excess},
                                    {.abstain_ms = DLOCK_EXPIRY_MAX_MS + excess},
                                    {.fence_keep_ms = DLOCK_EXPIRY_MAX_MS + excess}};
    for (size_t i = 0; i < sizeof configs / sizeof *configs; i++) {
        struct nowhere world = {.now = 1000};
        dlock_factory *factory = dlocki_open_in(&nowhere_kernel, &world, url, &configs[i], NULL);
        FUZZ_CHECK(factory == NULL || excess <= 0);
        dlock_close(factory);
    }
}

static void lines_try(struct fuzz_input input)
{
    char *url_text = line_take(&input);
    char *username = line_take(&input);
    char *password = line_take(&input);
    char *client_name = line_take(&input);
    char *numbers = line_take(&input);
    dlock_config config = {.username = username, .password = password, .client_name = client_name};
    dlock_options options = {0};
    struct nowhere world = {.now = 1000};
    struct told told = {0};
    dlock_error error;
    dlock_factory *factory;
    dlocki_url *url = url_try(url_text);
    numbers_take(numbers, &options, &config);
    config.alloc = fuzz_alloc;
    config.free = fuzz_free;
    config.user = &told;
    if (options.key_length > input.left) {
        options.key_length = input.left;
    }
    factory = dlocki_open_in(&nowhere_kernel, &world, url_text, &config, &error);
    spelling_remove(&error);
    dlocki_part parts[DLOCKI_QUORUM_MAX + 1];
    int count = dlocki_urls_split(url_text, parts);
    if (count == 0) {
        FUZZ_CHECK((factory != NULL) == (url != NULL && config_is_legal(&config, url) &&
                                         (url->replicas > 0 || url->replicas_timeout_ms == 0)));
    } else if (factory != NULL) {
        quorum_check(factory, parts, count, &config);
    } else {
        repeats_check(error.text, url_text);
    }
    FUZZ_CHECK(world.looks == 0);
    fuzz_text_check(&error);
    if (factory != NULL) {
        lock_try(factory, &world, &told, (const char *)input.at, input.left, &options);
    } else {
        FUZZ_CHECK(error.code == DLOCK_ARGUMENT);
    }
    FUZZ_CHECK(told.memory.blocks == 0 && world.wakes == 0);
    free(url);
    free(url_text);
    free(username);
    free(password);
    free(client_name);
    free(numbers);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct fuzz_input all = fuzz_expand((struct fuzz_input){data, size}, 4096);
    struct fuzz_input input = all;
    if (input.left > 0 && *input.at == '=') {
        char *name = line_take(&input);
        char *url = line_take(&input);
        char *value = fuzz_copy(input.at, input.left, 1);
        if (strcmp(name, "=limits") == 0) {
            limits_try(url, (int16_t)strtol(value, NULL, 10));
        } else {
            text_try(name, url, value);
        }
        free(value);
        free(url);
        free(name);
    } else {
        lines_try(input);
    }
    free((void *)all.at);
    return 0;
}
