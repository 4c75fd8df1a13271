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
    size_t i = 0;
    while (i < count &&
           (text[i] == secret[i] || (text[i] == ' ' && (unsigned char)secret[i] < ' '))) {
        i++;
    }
    return i == count;
}

static void mark_secret(const char *text, bool *hidden, struct secret secret)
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

static void mark_owners(const char *text, bool *hidden)
{
    for (size_t at = 0; text[at] != '\0'; at++) {
        hidden[at] = hidden[at] || strncmp(text + at, "dl1-", 4) == 0 ||
                     strspn(text + at, "0123456789abcdefABCDEF") >= HEX_DIGITS;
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
    bool fits = true;
    for (size_t i = 0; fits && i < count; i++) {
        unsigned char byte = (unsigned char)bytes[i];
        char piece[8];
        snprintf(piece, sizeof piece, byte < ' ' || byte > '~' || byte == '\\' ? "\\x%02x" : "%c",
                 byte);
        fits = append(words, piece);
    }
    return fits;
}

struct words words_take(dlock_factory *factory)
{
    struct words words = {""};
    char text[STRANGE_ERROR_MAX];
    bool hidden[STRANGE_ERROR_MAX] = {false};
    struct secret secret;
    bool fits = true;
    if (factory == NULL || !library_take_strange_error(factory, text)) {
        return words;
    }
    for (int i = 0; library_secret(factory, i, &secret); i++) {
        mark_secret(text, hidden, secret);
    }
    for (int i = 0; login_former_password(i, &secret); i++) {
        mark_secret(text, hidden, secret);
    }
    mark_owners(text, hidden);
    for (size_t at = 0; fits && text[at] != '\0';) {
        size_t length = text[at] == ' ' ? 1 : strcspn(text + at, " ");
        bool hides = text[at] != ' ' && memchr(hidden + at, true, length) != NULL;
        fits = hides ? append(&words, "***") : append_escaped(&words, text + at, length);
        at += length;
    }
    return words;
}

void words_tell(const struct settings *settings, dlock_factory *factory)
{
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
