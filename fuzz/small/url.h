/* Valid connection strings in each form. Every field of the result must be what was written. */
#ifndef FUZZ_SMALL_URL_H
#define FUZZ_SMALL_URL_H

#include "fuzz/small/plain.h"

enum url_form { URL_PLAIN, URL_CELERY, URL_DOTNET, URL_CLI, URL_FORMS };

struct url_case {
    enum url_form form;
    bool has_query;
    struct draft draft;
    dlocki_url want;
};

/* Chooses a text for a field, writes it, and returns its length. */
static inline size_t url_value(struct url_case *url, char *field, size_t size)
{
    const size_t length = dice_string(field, size - 1, "azAZ09_!~%#");
    for (const char *c = field; *c != 0; c++) {
        const bool is_coded = url->form < URL_DOTNET && (*c == '%' || *c == '#' || dice_one_in(8));
        draft_add(&url->draft, is_coded ? "%%%02x" : "%c", *c);
    }
    return length;
}

/* Now and then begins an option, by its name in this form. NULL: the form has no such option. */
static inline bool url_option(struct url_case *url, size_t one_in, const char *name,
                              const char *flag)
{
    if (!dice_one_in(one_in) || (url->form == URL_CLI ? flag : name) == NULL) {
        return false;
    }

    if (url->form == URL_CLI) {
        draft_add(&url->draft, "%s%s ", DICE_WORD(" ", "\t", " \\\n "), flag);
    } else if (url->form == URL_DOTNET) {
        draft_add(&url->draft, "%s%s=", DICE_WORD(",", " , ", ",,"), name);
    } else {
        draft_add(&url->draft, "%s%s=", url->has_query ? DICE_WORD("&", "&&") : "?", name);
    }
    url->has_query = true;
    return true;
}

/* `port` is the default; 0 = there is none. */
static inline void url_place(struct url_case *url, dlocki_place *place, int port)
{
    if (dice_one_in(4)) {
        snprintf(place->host, sizeof place->host, "%s", DICE_WORD("::1", "fe80::a:2"));
        draft_add(&url->draft, url->form == URL_CLI ? "%s" : "[%s]", place->host);
    } else {
        dice_string(place->host, DLOCKI_HOST_MAX, "azAZ09.-_");
        place->host[0] = 'h';
        draft_add(&url->draft, "%s", place->host);
    }

    place->port = port;
    if (port == 0 || dice_one_in(2)) {
        place->port = DICE_NUMBER(1, 80, 65535);
        draft_add(&url->draft, url->form == URL_CLI ? " -p %d" : ":%d", (int)place->port);
    }
}

static inline void url_places(struct url_case *url, const char *separator, int port)
{
    dlocki_url *want = &url->want;
    want->place_count = want->is_sentinel || want->is_cluster ? 2 + dice(2) : 1;
    for (int i = 0; i < want->place_count; i++) {
        draft_add(&url->draft, "%s", i > 0 ? separator : "");
        url_place(url, &want->places[i], want->is_sentinel ? 26379 : port);
    }
}

static inline void url_socket(struct url_case *url, const char *start)
{
    dlocki_place *place = url->want.places;
    place->is_unix = true;
    place->host[0] = '/';
    url->want.place_count = 1;
    draft_add(&url->draft, "%s/", start);
    url_value(url, place->host + 1, sizeof((struct sockaddr_un *)0)->sun_path - 1);
}

static inline void url_plain_start(struct url_case *url)
{
    dlocki_url *want = &url->want;
    draft_add(&url->draft, "%s%s%s%s://", DICE_WORD("redis", "Valkey"), want->is_tls ? "s" : "",
              want->is_sentinel ? "+sentinel" : "", want->is_cluster ? "-cluster" : "");
    if (dice_one_in(2)) {
        if (dice_one_in(2)) {
            want->username_length = url_value(url, want->username, sizeof want->username);
        }
        draft_add(&url->draft, ":");
        want->password_length = url_value(url, want->password, sizeof want->password);
        draft_add(&url->draft, "@");
    }

    url_places(url, DICE_WORD(",", ", "), 6379);
    if (want->is_sentinel && dice_one_in(2)) {
        draft_add(&url->draft, "/m");
        want->master[0] = 'm';
        url_value(url, want->master + 1, sizeof want->master - 1);
    }
    if (dice_one_in(2)) {
        want->database = DICE_NUMBER(1, INT32_MAX);
        draft_add(&url->draft, "/%d%s", (int)want->database, DICE_WORD("", "/"));
    }
}

static inline void url_start(struct url_case *url)
{
    dlocki_url *want = &url->want;
    if ((url->form == URL_PLAIN || url->form == URL_CLI) && dice_one_in(6)) {
        url_socket(url, url->form == URL_CLI ? "redis-cli -s " : DICE_WORD("", "unix:", "unix://"));
        return;
    }

    want->is_tls = url->form != URL_CELERY && dice_one_in(3);
    if (url->form == URL_CLI) {
        draft_add(&url->draft, "%s -h ",
                  DICE_WORD("redis-cli", "$ /bin/valkey-cli", "src/redis-cli"));
        url_places(url, "", 6379);
        want->is_cluster = url_option(url, 3, NULL, "-c");
        draft_add(&url->draft, "%s", want->is_tls ? " --tls" : "");
        return;
    }

    want->is_sentinel = url->form == URL_CELERY || dice_one_in(3);
    want->is_cluster = !want->is_sentinel && dice_one_in(2);
    if (url->form == URL_CELERY) {
        draft_add(&url->draft, "sentinel://");
        url_places(url, ";sentinel://", 0);
    } else if (url->form == URL_DOTNET) {
        url_places(url, ",", want->is_tls ? 6380 : 6379);
        draft_add(&url->draft, ",ssl=%s", want->is_tls ? "True" : "False");
    } else {
        url_plain_start(url);
    }
}

static inline void url_login_options(struct url_case *url)
{
    dlocki_url *want = &url->want;
    if (want->username_length == 0 && url_option(url, 4, "user", "--user")) {
        want->username_length = url_value(url, want->username, sizeof want->sentinel_username);
    }
    if (want->password_length == 0 && url_option(url, 3, "password", "-a")) {
        want->password_length = url_value(url, want->password, sizeof want->sentinel_password);
    }
    want->has_password = want->password_length > 0;
    if (!want->is_sentinel) {
        return;
    }

    if (want->master[0] == 0 && url_option(url, 1, "serviceName", NULL)) {
        url_value(url, want->master, sizeof want->master);
    }
    if (url_option(url, 3, "sentinel-password", NULL)) {
        url_value(url, want->sentinel_password, sizeof want->sentinel_password);
    } else if (url->form == URL_DOTNET) {
        memcpy(want->sentinel_password, want->password, want->password_length);
    }
    if (url->form == URL_DOTNET) {
        memcpy(want->sentinel_username, want->username, want->username_length);
    }
}

static inline void url_text_options(struct url_case *url)
{
    static const char *const files[DLOCKI_TLS_WORDS][2] = {{"cafile", "--cacert"},
                                                           {"capath", "--cacertdir"},
                                                           {"ssl_cert", "--cert"},
                                                           {"keyfile", "--key"},
                                                           {"sni", "--sni"}};
    dlocki_url *want = &url->want;
    const int file = dice(DLOCKI_TLS_WORDS);
    if (want->is_tls && url_option(url, 2, files[file][0], files[file][1])) {
        url_value(url, want->tls[file], sizeof want->tls[file]);
    }
    if (url_option(url, 6, url->form == URL_DOTNET ? "name" : "client_name", NULL)) {
        url_value(url, want->client_name, sizeof want->client_name);
    }
    if (url_option(url, 6, "prefix", NULL)) {
        url_value(url, want->prefix, sizeof want->prefix);
    }
    if (url_option(url, 6, "address_map", NULL)) {
        url_place(url, &want->mappings[0].announced, 0);
        draft_add(&url->draft, "=");
        url_place(url, &want->mappings[0].real, 0);
        want->mapping_count = 1;
    }
}

static inline void url_number_options(struct url_case *url)
{
    dlocki_url *want = &url->want;
    const struct {
        const char *name;
        const char *flag;
        int64_t *field;
        int64_t most;
    } numbers[] = {
        {url->form == URL_DOTNET ? "defaultDatabase" : "db", "-n", &want->database, INT32_MAX},
        {"connect_timeout_ms", NULL, &want->connect_timeout_ms, INT32_MAX},
        {"replicas", NULL, &want->replicas, INT32_MAX},
        {"abstain_ms", NULL, &want->abstain_ms, DLOCK_EXPIRY_MAX_MS},
        {"fence_keep_ms", NULL, &want->fence_keep_ms, DLOCK_EXPIRY_MAX_MS},
    };
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        if (*numbers[i].field == 0 && url_option(url, 10, numbers[i].name, numbers[i].flag)) {
            *numbers[i].field = DICE_NUMBER(1, numbers[i].most);
            draft_add(&url->draft, "%" PRId64, *numbers[i].field);
        }
    }

    const char *tuning = url->form == URL_DOTNET ? "tieBreaker" : "pool_size";
    if (url_option(url, 8, tuning, "-t")) {
        draft_add(&url->draft, "5");
        snprintf(want->ignored, sizeof want->ignored, "%s", url->form == URL_CLI ? "-t" : tuning);
    }
}

static inline void url_case(void)
{
    static const char *const around[][2] = {{"", ""}, {" `", "`\r\n"}, {"export URL=", " # ours"}};
    struct url_case url;
    memset(&url, 0, sizeof url);   /* the padding is compared too */
    url.form = (enum url_form)dice(URL_FORMS);
    url_start(&url);
    url_number_options(&url);
    url_login_options(&url);
    url_text_options(&url);

    struct draft whole = {0};
    const int wrapping = dice(strstr(url.draft.text, "://") != NULL ? 3 : 2);
    draft_add(&whole, "%s%s%s", around[wrapping][0], url.draft.text, around[wrapping][1]);

    dlocki_url got;
    memset(&got, 0, sizeof got);
    DRAFT_CHECK(&whole, dlocki_url_parse(whole.text, &got, NULL));
    got.may_be_swapped = false;   /* a guess, which only chooses the words of an error */
    DRAFT_CHECK(&whole, memcmp((const char *)&got, (const char *)&url.want, sizeof got) == 0);
}

#endif /* FUZZ_SMALL_URL_H */
