/* See words.h. */
#include "cli/base/words.h"

#include "cli/base/library.h"
#include "cli/base/login.h"

#include <stdio.h>
#include <string.h>

/* A server may shorten or escape what it quotes, so a part of a secret is enough to hide a word.
 * An owner has 32 hex digits. */
enum { PIECE = 4, HEX_DIGITS = 12 };

/* Redis quotes a line break as a blank. */
static bool quotes(const char *text, const char *secret, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bool is_blanked = text[i] == ' ' && (unsigned char)secret[i] < ' ';
        if (text[i] != secret[i] && !is_blanked) {
            return false;
        }
    }
    return true;
}

static void mark_secret(const char *text, bool *hidden, dlocki_tool_secret secret)
{
    size_t length = strlen(text);
    size_t piece = secret.length < PIECE ? secret.length : PIECE;

    for (size_t at = 0; piece > 0 && at + piece <= length; at++) {
        for (size_t from = 0; from + piece <= secret.length; from++) {
            if (quotes(text + at, secret.bytes + from, piece)) {
                memset(hidden + at, true, piece);
            }
        }
    }
}

static void mark_secrets(const char *text, bool *hidden, dlock_factory *factory)
{
    dlocki_tool_secret secret;
    for (int i = 0; dlocki_tool_secret_at(factory, i, &secret); i++) {
        mark_secret(text, hidden, secret);
    }
    for (int i = 0; login_former_password(i, &secret); i++) {
        mark_secret(text, hidden, secret);
    }
}

static void mark_owners(const char *text, bool *hidden)
{
    for (size_t at = 0; text[at] != '\0'; at++) {
        bool has_prefix = strncmp(text + at, "dl1-", 4) == 0;
        bool is_long_hex = strspn(text + at, "0123456789abcdefABCDEF") >= HEX_DIGITS;
        if (has_prefix || is_long_hex) {
            hidden[at] = true;
        }
    }
}

/* False: the piece does not fit, and the text now ends with dots. */
static bool append(struct words *words, const char *piece)
{
    size_t used = strlen(words->text);
    bool fits = used + strlen(piece) + sizeof "..." <= sizeof words->text;
    snprintf(words->text + used, sizeof words->text - used, "%s", fits ? piece : "...");
    return fits;
}

static bool append_escaped(struct words *words, const char *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        unsigned char byte = (unsigned char)bytes[i];
        bool needs_escape = byte < ' ' || byte > '~' || byte == '\\';

        char piece[8];
        snprintf(piece, sizeof piece, needs_escape ? "\\x%02x" : "%c", byte);
        if (!append(words, piece)) {
            return false;
        }
    }
    return true;
}

/* One hidden byte hides its whole word. */
static void append_words(struct words *words, const char *text, const bool *hidden)
{
    bool fits = true;
    for (size_t at = 0; fits && text[at] != '\0';) {
        bool is_blank = text[at] == ' ';
        size_t length = is_blank ? 1 : strcspn(text + at, " ");

        if (!is_blank && memchr(hidden + at, true, length) != NULL) {
            fits = append(words, "***");
        } else {
            fits = append_escaped(words, text + at, length);
        }
        at += length;
    }
}

struct words words_take(dlock_factory *factory)
{
    struct words words = {""};
    char text[STRANGE_ERROR_MAX];
    if (factory == NULL || !dlocki_tool_take_strange_error(factory, text)) {
        return words;
    }

    bool hidden[STRANGE_ERROR_MAX] = {false};
    mark_secrets(text, hidden, factory);
    mark_owners(text, hidden);

    append_words(&words, text, hidden);
    return words;
}

void words_tell(const struct settings *settings, dlock_factory *factory)
{
    login_tell_source(settings, factory);

    struct words words = words_take(factory);
    if (words.text[0] == '\0') {
        return;
    }

    if (settings->verbose || settings->action == ACTION_DOCTOR) {
        complain("the server said: %s", words.text);
    } else {
        complain("-v shows what the server said");
    }
}
