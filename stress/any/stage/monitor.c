#include "stress/any/stage/monitor.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HEAD = 26, TAIL = 14 };   /* what is shown of a long word */

void monitor_restart(struct monitor *monitor)
{
    memset(monitor->sendings, 0, sizeof monitor->sendings);
    memset(monitor->keys, 0, sizeof monitor->keys);
    monitor->current = (struct sending){.worker = NO_WORKER};
}

/* -------------------------------------------------------------------------------------- senders */

void monitor_expect(struct monitor *monitor, int worker, const char *bytes, size_t length,
                    bool is_held_back)
{
    int64_t now = timeline_now(monitor->timeline);
    for (size_t done = 0; done < length;) {
        /* Other workers may poll many times while a request is held back. */
        struct sending *slot = NULL;
        for (int i = 0; i < SENDINGS_MAX && (i == 0 || slot->state == SENDING_HELD_BACK); i++) {
            slot = &monitor->sendings[monitor->sending_count++ % SENDINGS_MAX];
        }

        *slot = (struct sending){.worker = worker, .sent = now, .passed = now};
        slot->state = is_held_back ? SENDING_HELD_BACK : SENDING_UNDER_WAY;
        done += digest_of_command(bytes + done, length - done, &slot->digest);
    }
}

void monitor_let_through(struct monitor *monitor, int worker)
{
    int64_t now = timeline_now(monitor->timeline);
    for (struct sending *each = monitor->sendings; each < monitor->sendings + SENDINGS_MAX;
         each++) {
        if (each->state == SENDING_HELD_BACK && each->worker == worker) {
            each->state = SENDING_UNDER_WAY;
            each->passed = now;
        }
    }
}

/* The latest counts, because the server never reports a command that it has refused. */
static struct sending *find_sending(struct monitor *monitor, struct digest digest, bool is_exact)
{
    struct sending *found = NULL;
    for (struct sending *each = monitor->sendings; each < monitor->sendings + SENDINGS_MAX;
         each++) {
        bool fits = each->state == SENDING_UNDER_WAY && each->digest.name == digest.name &&
                    (!is_exact || each->digest.whole == digest.whole);
        if (fits && (found == NULL || each->passed > found->passed)) {
            found = each;
        }
    }
    return found;
}

/* Of a command that came in pieces, the proxy knows only the name. */
static void identify_sender(struct monitor *monitor, struct digest digest)
{
    struct sending *found = find_sending(monitor, digest, true);
    found = found != NULL ? found : find_sending(monitor, digest, false);

    monitor->current = (struct sending){.worker = NO_WORKER};
    if (found != NULL) {
        found->state = SENDING_DONE;
        monitor->current = *found;
    }
}

/* ---------------------------------------------------------------------------------------- words */

static void quote(char quoted[WORD_MAX], const char *word, size_t length)
{
    if (length <= HEAD + strlen("...") + TAIL) {
        snprintf(quoted, WORD_MAX, "\"%.*s\"", (int)length, word);
    } else {
        snprintf(quoted, WORD_MAX, "\"%.*s...%.*s\"", HEAD, word, TAIL, word + length - TAIL);
    }
}

/* Reads one byte of a word that MONITOR has escaped as C would. */
static char read_byte(const char **text)
{
    static const char letters[] = "nrtab";
    const char *at = *text;
    if (at[0] != '\\' || at[1] == '\0') {
        return *(*text)++;
    }
    if (at[1] == 'x' && isxdigit((unsigned char)at[2]) && isxdigit((unsigned char)at[3])) {
        *text += strlen("\\x00");
        return (char)strtol((char[]){at[2], at[3], '\0'}, NULL, 16);
    }

    const char *letter = strchr(letters, at[1]);
    *text += 2;
    return (char)(letter != NULL ? "\n\r\t\a\b"[letter - letters] : at[1]);
}

/* Writes the words again, shortened so that a script leaves room for its arguments. */
static struct digest read_words(const char *text, char shown[TEXT_MAX])
{
    struct digest digest = {0};
    *shown = '\0';
    while ((text = strchr(text, '"')) != NULL) {
        char word[LINE_ROOM];
        size_t length = 0;
        for (text++; *text != '"' && *text != '\0';) {
            word[length++] = read_byte(&text);
        }
        word[length] = '\0';
        text += *text == '"';
        digest_add_word(&digest, word, length);

        char quoted[WORD_MAX];
        size_t used = strlen(shown);
        quote(quoted, word, length);
        snprintf(shown + used, TEXT_MAX - used, " %s", quoted);
    }
    return digest;
}

/* ----------------------------------------------------------------------------------------- keys */

static bool is_same_key(const struct stored_key *a, const struct stored_key *b)
{
    return a->database == b->database && strcmp(a->name, b->name) == 0;
}

/* The last index if the key is unknown. */
static size_t index_of_key(const struct monitor *monitor, const struct stored_key *key)
{
    size_t index = 0;
    while (index < KEYS_MAX - 1 && !is_same_key(&monitor->keys[index], key)) {
        index++;
    }
    return index;
}

static void remember_key(struct monitor *monitor, const struct stored_key *key)
{
    memmove(monitor->keys + 1, monitor->keys, index_of_key(monitor, key) * sizeof *key);
    monitor->keys[0] = *key;
}

static enum effect effect_named(const char *name)
{
    if (strcmp(name, "expired") == 0 || strcmp(name, "evicted") == 0) {
        return EFFECT_EXPIRES;
    }
    if (strstr(name, "expire") != NULL || strstr(name, "persist") != NULL) {
        return EFFECT_TIMES;
    }
    if (strcmp(name, "del") == 0 || strcmp(name, "rename_from") == 0) {
        return EFFECT_DELETES;
    }
    if (strstr(name, "del") != NULL || strstr(name, "rem") != NULL || strstr(name, "pop") != NULL) {
        return EFFECT_REMOVES;
    }
    return strcmp(name, "set") == 0 ? EFFECT_SETS : EFFECT_ADDS;
}

/* Returns false if no key has expired. */
static bool record_expiry(struct monitor *monitor)
{
    char *quoted = monitor->expired.quoted;
    if (*quoted == '\0') {
        return false;
    }

    struct event *event = timeline_add_at(monitor->timeline, SERVER_EXPIRED, NO_WORKER,
                                          monitor->server, "lets %s expire", quoted);
    event->effect = EFFECT_EXPIRES;
    memcpy(event->key, quoted, WORD_MAX);
    *quoted = '\0';
    return true;
}

/* One command can cause several notifications, as SET with PX does. */
static void on_change(struct monitor *monitor, const struct stored_key *key, enum effect effect)
{
    if (effect == EFFECT_EXPIRES) {
        if (is_same_key(&monitor->keys[index_of_key(monitor, key)], key)) {
            record_expiry(monitor);
            monitor->expired = *key;
        }
        return;
    }

    bool is_sequel = monitor->effect != EFFECT_NONE && is_same_key(&monitor->changed, key);
    if (is_sequel && effect == EFFECT_DELETES) {
        monitor->effect = EFFECT_EMPTIES;
    } else if (!is_sequel || effect != EFFECT_TIMES) {
        monitor->effect = effect;
    }
    monitor->changed = *key;
    remember_key(monitor, key);
}

/* `text` is the rest of the channel's name: DATABASE__:KEY */
static void on_channel(struct monitor *monitor, const char *text)
{
    struct stored_key *key = &monitor->notified;
    const char *colon = strchr(text, ':');
    if (colon != NULL) {
        key->database = (int)strtol(text, NULL, 10);
        snprintf(key->name, sizeof key->name, "%s", colon + 1);
        quote(key->quoted, colon + 1, strlen(colon + 1));
    }
}

/* ------------------------------------------------------------------------------------- commands */

static struct event *record_command(struct monitor *monitor, bool is_scripted, long database,
                                    const char *words)
{
    char sender[WORD_MAX] = "";
    char place[WORD_MAX] = "";
    int worker = monitor->current.worker;
    if (worker != NO_WORKER) {
        snprintf(sender, sizeof sender, " %s %c", is_scripted ? "of" : "for",
                 worker_letter(worker));
    }
    if (database != 0) {
        snprintf(place, sizeof place, " in database %ld", database);
    }

    struct event *event =
        timeline_add_at(monitor->timeline, SERVER_RAN, worker, monitor->server, "%s%s%s:%s",
                        is_scripted ? "  script" : "runs", sender, place, words);
    event->scripted = is_scripted;
    event->is_upkeep = !is_scripted && command_is_upkeep(words + strspn(words, " \""));
    event->sent = monitor->current.sent;
    return event;
}

/* A line of MONITOR is: +TIME [DATABASE CLIENT] "WORD" "WORD" */
static void on_command(struct monitor *monitor, const char *bracket, const char *rest)
{
    char words[TEXT_MAX];
    char *client = NULL;
    long database = strtol(bracket + 1, &client, 10);
    bool is_scripted = strncmp(client, " lua]", strlen(" lua]")) == 0;
    struct digest digest = read_words(rest, words);
    if (!is_scripted) {
        identify_sender(monitor, digest);
    }

    const struct sending *sending = &monitor->current;
    if (record_expiry(monitor)) {
        timeline_put_before_reply(monitor->timeline, sending->worker, sending->passed);
    }

    /* A BLPOP that has waited changes its list without a further line. */
    struct event *event = record_command(monitor, is_scripted, database, words);
    if (monitor->effect != EFFECT_NONE && strstr(words, monitor->changed.quoted) != NULL) {
        event->effect = monitor->effect;
        memcpy(event->key, monitor->changed.quoted, WORD_MAX);
    }
    monitor->effect = EFFECT_NONE;
    timeline_put_before_reply(monitor->timeline, sending->worker, sending->passed);
}

/* A notification has one line for each word, and one for each length. */
static void on_line(void *user, const char *line)
{
    struct monitor *monitor = user;
    const char *bracket = strchr(line, '[');
    const char *words = strstr(line, "] \"");

    if (*line == '+' && bracket != NULL && words != NULL) {
        on_command(monitor, bracket, words);
    } else if (strncmp(line, MONITOR_CHANNELS, strlen(MONITOR_CHANNELS)) == 0) {
        on_channel(monitor, line + strlen(MONITOR_CHANNELS));
    } else if (*line != '$' && *monitor->notified.quoted != '\0') {
        on_change(monitor, &monitor->notified, effect_named(line));
        *monitor->notified.quoted = '\0';
    }
}

void monitor_run(struct monitor *monitor)
{
    lines_read(&monitor->lines, on_line, monitor);
    record_expiry(monitor);
}
