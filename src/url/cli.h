/* Parses a redis-cli line, as providers print it. No shell runs, and nothing is expanded. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/scan.h"
#include "url/fields.h"
#include "url/hosts.h"
#include "url/options.h"
#include "url/whole.h"

enum dlocki_flag {
    DLOCKI_FLAG_URL,
    DLOCKI_FLAG_HOST,
    DLOCKI_FLAG_PORT,
    DLOCKI_FLAG_SOCKET,
    DLOCKI_FLAG_CLUSTER,
    DLOCKI_FLAG_PASSWORD,
    DLOCKI_FLAG_TIMEOUT = 15,
    DLOCKI_FLAGS
};

/* The first rows are in the order of enum dlocki_flag. */
static const struct {
    const char *names;    /* each between blanks */
    bool has_value;
    const char *option;   /* the URL's option with the same meaning, or NULL */
} dlocki_flags[DLOCKI_FLAGS] = {
    {" -u ", true, NULL},
    {" -h ", true, NULL},
    {" -p ", true, NULL},
    {" -s ", true, NULL},
    {" -c ", false, NULL},
    {" -a --pass ", true, "password"},
    {" --user ", true, "user"},
    {" -n ", true, "db"},
    {" --tls ", false, "tls"},
    {" --insecure ", false, "insecure"},
    {" --cacert ", true, "tls_ca_file"},
    {" --cacertdir ", true, "tls_ca_dir"},
    {" --cert ", true, "tls_cert_file"},
    {" --key ", true, "tls_key_file"},
    {" --sni ", true, "tls_server_name"},
    {" -t ", true, NULL},
};

static const char dlocki_flags_ignored[] = " --no-auth-warning --raw --no-raw -2 -3 -4 -6 ";

static bool dlocki_is_listed(const char *names, dlocki_part word)
{
    size_t length = dlocki_length(word);
    for (; names[1] != 0; names = strchr(names + 1, ' ')) {
        if (strcspn(names + 1, " ") == length && memcmp(names + 1, word.from, length) == 0) {
            return true;
        }
    }
    return false;
}

/* Finds the word at the start of the text, without its quotes. Returns where the text goes on, or
 * NULL if a quote is not closed. */
static const char *dlocki_word_find(dlocki_part text, dlocki_part *word)
{
    bool is_quoted = dlocki_begins(text, "'") || dlocki_begins(text, "\"");
    *word = text;

    if (is_quoted) {
        word->from++;
        word->to = dlocki_find(*word, *text.from, false);
        return word->to < text.to ? word->to + 1 : NULL;
    }

    word->to = text.from;
    while (word->to < text.to && !dlocki_is_blank(*word->to)) {
        word->to++;
    }
    return word->to;
}

/* The characters that a shell would interpret in the word at the start of the text. */
static const char *dlocki_word_specials(dlocki_part text)
{
    if (dlocki_begins(text, "'")) {
        return "";
    }
    return dlocki_begins(text, "\"") ? "$`\\" : "$`\\'\"";
}

/* Splits off a word, which may be in quotes. False: only a shell could tell what it means. */
static bool dlocki_word_cut(dlocki_part *rest, dlocki_part *word)
{
    const char *end = dlocki_word_find(*rest, word);
    bool stands_alone = end != NULL && (end == rest->to || dlocki_is_blank(*end));
    if (!stands_alone) {
        return false;
    }

    const char *special = dlocki_word_specials(*rest);
    for (const char *c = word->from; c < word->to; c++) {
        if (strchr(special, *c) != NULL) {
            return false;
        }
    }

    rest->from = end;
    do {
        *rest = dlocki_unpadded(*rest);
    } while (dlocki_strip(rest, "\\\n", "") || dlocki_strip(rest, "\\\r\n", ""));
    return true;
}

/* Removes "$ REDISCLI_AUTH=password redis-cli ". False: the text is not such a line. */
static bool dlocki_cli_begin(dlocki_part *rest, dlocki_part *password)
{
    dlocki_part program;
    (void)dlocki_strip(rest, "$ ", "");

    if (dlocki_strip(rest, "REDISCLI_AUTH=", "") && !dlocki_word_cut(rest, password)) {
        return false;
    }
    if (!dlocki_word_cut(rest, &program)) {
        return false;
    }

    if (dlocki_begins(program, "/") || dlocki_begins(program, "src/")) {
        program.from = dlocki_find(program, '/', true) + 1;
    }
    return dlocki_is_listed(" redis-cli valkey-cli ", program) && rest->from < rest->to;
}

static bool dlocki_is_cli(dlocki_part text)
{
    dlocki_part password;
    return dlocki_cli_begin(&text, &password);
}

/* DLOCKI_FLAGS: the word is no known flag. */
static int dlocki_flag_find(dlocki_part word)
{
    int flag = 0;
    while (flag < DLOCKI_FLAGS && !dlocki_is_listed(dlocki_flags[flag].names, word)) {
        flag++;
    }
    return flag;
}

/* Sets the value of each flag that is given. That of a flag without a value is empty. */
static bool dlocki_cli_split(dlocki_url *url, dlocki_part rest, dlocki_part values[DLOCKI_FLAGS],
                             dlock_error *error)
{
    static const char unclear[] =
        "The redis-cli line has a variable, a backslash or a stray quote. Put such a value into "
        "single quotes.";

    while (rest.from < rest.to) {
        dlocki_part word;
        if (!dlocki_word_cut(&rest, &word)) {
            return dlocki_say_argument(error, unclear);
        }
        if (dlocki_is_listed(dlocki_flags_ignored, word) && dlocki_url_ignore(url, word)) {
            continue;
        }

        int flag = dlocki_flag_find(word);
        bool is_unexpected = flag == DLOCKI_FLAGS || values[flag].from != NULL;
        if (is_unexpected || (dlocki_flags[flag].has_value && rest.from == rest.to)) {
            return dlocki_url_refuse(
                url, word, dlocki_begins(word, "-"),
                "The redis-cli line has a command, or an option that is unknown, repeated or lacks "
                "its value. Keep only the server, the login and the TLS options.",
                error);
        }

        url->follows_password = flag == DLOCKI_FLAG_PASSWORD;
        values[flag] = dlocki_part_of("");
        if (dlocki_flags[flag].has_value && !dlocki_word_cut(&rest, &values[flag])) {
            return dlocki_say_argument(error, unclear);
        }
    }

    url->follows_password = false;
    const dlocki_part timeout = values[DLOCKI_FLAG_TIMEOUT];
    const dlocki_part name = dlocki_part_of("-t");
    return timeout.from == NULL ||
           (dlocki_appended_check(url, name, timeout, error) && dlocki_url_ignore(url, name));
}

/* Parses -h and -p. An IPv6 address has no brackets here. */
static bool dlocki_cli_host(dlocki_url *url, dlocki_part host, dlocki_part port, dlock_error *error)
{
    char address[64];
    int64_t number = 6379;
    if (port.from != NULL && (!dlocki_number(port, 65535, &number) || number == 0)) {
        return dlocki_say_argument(error, "The redis-cli line's port is not 1 to 65535.");
    }

    bool is_bare_ipv6 =
        dlocki_find(host, ':', false) != dlocki_find(host, ':', true) && *host.from != '[';
    if (is_bare_ipv6 && dlocki_length(host) + 2 < sizeof address) {
        (void)snprintf(address, sizeof address, "[%.*s]", (int)dlocki_length(host), host.from);
        host = dlocki_part_of(address);
    }

    url->place_count = 1;
    url->database = DLOCKI_NO_DATABASE;
    if (!dlocki_url_host(url->places, host, (int)number, error)) {
        return false;
    }

    if (port.from != NULL && url->places->port != number) {
        return dlocki_say_argument(error, "The redis-cli line names two ports.");
    }
    return true;
}

/* Parses -u. For redis-cli, a single word before the '@' is the password. */
static bool dlocki_cli_url(dlocki_url *url, dlocki_part text, dlock_error *error)
{
    if (!dlocki_url_fill(text, url, error)) {
        return false;
    }

    if (!url->has_password && dlocki_contains(text, "@")) {
        memcpy(url->password, url->username, url->username_length);
        memset(url->username, 0, url->username_length);
        url->password_length = url->username_length;
        url->username_length = 0;
        url->has_password = url->password_length > 0;
    }
    return true;
}

static bool dlocki_cli_server(dlocki_url *url, const dlocki_part *values, dlock_error *error)
{
    bool has_url = values[DLOCKI_FLAG_URL].from != NULL;
    bool has_socket = values[DLOCKI_FLAG_SOCKET].from != NULL;
    bool has_host = values[DLOCKI_FLAG_HOST].from != NULL;
    bool has_port = values[DLOCKI_FLAG_PORT].from != NULL;
    if (has_url + has_socket + (has_host || has_port) > 1) {
        return dlocki_say_argument(
            error, "The redis-cli line may have only one of -u, -s, and -h with -p.");
    }

    if (has_url) {
        return dlocki_cli_url(url, values[DLOCKI_FLAG_URL], error);
    }

    url->is_literal = true;
    if (has_socket) {
        url->places->is_unix = true;
        return dlocki_url_server(url, values[DLOCKI_FLAG_SOCKET], error);
    }
    if (has_host) {
        return dlocki_cli_host(url, values[DLOCKI_FLAG_HOST], values[DLOCKI_FLAG_PORT], error);
    }
    return dlocki_say_argument(error, "The redis-cli line names no host, and dlock has no "
                                      "default. Add -h and the host.");
}

static bool dlocki_cli_read(dlocki_part text, dlocki_url *url, dlock_error *error)
{
    dlocki_part values[DLOCKI_FLAGS];
    dlocki_part password = {NULL, NULL};
    memset(values, 0, sizeof values);

    (void)dlocki_cli_begin(&text, &password);
    if (!dlocki_cli_split(url, text, values, error) || !dlocki_cli_server(url, values, error)) {
        return false;
    }

    if (values[DLOCKI_FLAG_PASSWORD].from == NULL && !url->has_password) {
        values[DLOCKI_FLAG_PASSWORD] = password;
    }
    if (values[DLOCKI_FLAG_CLUSTER].from != NULL && !url->places->is_unix && !url->is_sentinel) {
        url->is_cluster = true;
    }

    url->is_literal = true;
    for (int flag = 0; flag < DLOCKI_FLAGS; flag++) {
        const char *option = dlocki_flags[flag].option;
        bool is_given = option != NULL && values[flag].from != NULL;
        url->follows_password = false;   /* these names are dlock's own */
        if (is_given && !dlocki_url_option(url, dlocki_part_of(option), values[flag], error)) {
            return false;
        }
    }

    return dlocki_url_finish(url, error);
}
