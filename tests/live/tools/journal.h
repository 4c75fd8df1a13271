/* Records the events of a factory, for tests to compare. */
#ifndef LIVE_TOOLS_JOURNAL_H
#define LIVE_TOOLS_JOURNAL_H

#include "tests/live/tools/common.h"

#include <pthread.h>
#include <string.h>

enum { RECORDS_MAX = 16384, SECRETS = 2 };

struct record {
    int kind;
    int code;
    int node;
    bool inbox;
    char key[24];
    size_t key_length;
    uint64_t fence;
    int64_t elapsed_ms;
};

static struct journal {
    pthread_mutex_t mutex;
    int count;
    struct record list[RECORDS_MAX];
    int bad_texts;
    int inside;                 /* callbacks under way */
    const char *secret;
} journal = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static const char *event_name(int kind)
{
#define NAME(name, number) \
    case DLOCK_EVENT_##name: \
        return #name;
    switch (kind) {
        DLOCK_EVENTS(NAME)
    default:
        return "?";
    }
#undef NAME
}

static const char *code_name(int code)
{
#define NAME(name, number, text) \
    case DLOCK_##name: \
        return #name;
    switch (code) {
        DLOCK_CODES(NAME)
    default:
        return "?";
    }
#undef NAME
}

/* Printable, and tells nothing that is secret; empty where all is well. */
static bool text_is_bad(const dlock_event *event)
{
    if (event->text == NULL || (event->code == DLOCK_OK) != (event->text[0] == '\0')) {
        return true;
    }
    for (const char *at = event->text; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~') {
            return true;
        }
    }
    return strstr(event->text, "dl1-") != NULL ||
           (journal.secret != NULL && strstr(event->text, journal.secret) != NULL);
}

static void note_event(const dlock_event *event, void *user)
{
    (void)user;
    (void)pthread_mutex_lock(&journal.mutex);
    if (journal.count < RECORDS_MAX) {
        struct record *record = &journal.list[journal.count++];
        memset(record, 0, sizeof *record);
        record->kind = event->kind;
        record->code = event->code;
        record->node = event->node;
        record->inbox = event->inbox;
        record->fence = event->fence;
        record->elapsed_ms = event->elapsed_ms;
        record->key_length = event->key_length;
        if (event->key != NULL && event->key_length < sizeof record->key) {
            memcpy(record->key, event->key, event->key_length);
        }
        bool about_connections =
            event->kind == DLOCK_EVENT_CONNECTED || event->kind == DLOCK_EVENT_DISCONNECTED;
        if (text_is_bad(event) || about_connections != (event->key == NULL)) {
            print_error("a bad event: %s \"%s\"\n", event_name(event->kind), event->text);
            journal.bad_texts++;
        }
    }
    (void)pthread_mutex_unlock(&journal.mutex);
}

static const dlock_config noted = {.on_event = note_event};

static void journal_clear(void)
{
    (void)pthread_mutex_lock(&journal.mutex);
    journal.count = 0;
    journal.bad_texts = 0;
    (void)pthread_mutex_unlock(&journal.mutex);
}

static struct record journal_nth(int n)
{
    struct record record;
    (void)pthread_mutex_lock(&journal.mutex);
    record = journal.list[n];
    (void)pthread_mutex_unlock(&journal.mutex);
    return record;
}

/* What happened since the last time, such as "WAITING NOT_ACQUIRED:TIMEOUT". */
static void journal_read(char *text, size_t size)
{
    size_t length = 0;
    (void)pthread_mutex_lock(&journal.mutex);
    text[0] = '\0';
    for (int i = 0; i < journal.count && length + 64 < size; i++) {
        const struct record *record = &journal.list[i];
        length += (size_t)snprintf(text + length, size - length, "%s%s%s%s%s", i > 0 ? " " : "",
                                   record->inbox ? "inbox-" : "", event_name(record->kind),
                                   record->code != DLOCK_OK ? ":" : "",
                                   record->code != DLOCK_OK ? code_name(record->code) : "");
    }
    (void)pthread_mutex_unlock(&journal.mutex);
}

static void check_journal(const char *expected, const char *file, int line)
{
    char text[4096];
    journal_read(text, sizeof text);
    if (strcmp(text, expected) != 0 || journal.bad_texts != 0) {
        print_error("expected \"%s\"\nhappened \"%s\", %d bad texts\n", expected, text,
                    journal.bad_texts);
        _fail(file, line);
    }
    journal_clear();
}
#define assert_events(expected) check_journal((expected), __FILE__, __LINE__)

/* How many of a kind there are. */
static int journal_count(int kind)
{
    int count = 0;
    (void)pthread_mutex_lock(&journal.mutex);
    for (int i = 0; i < journal.count; i++) {
        count += journal.list[i].kind == kind ? 1 : 0;
    }
    (void)pthread_mutex_unlock(&journal.mutex);
    return count;
}

/* A factory that notes its events, with both of its connections up, and nothing noted yet. */
static void noted_factory(struct live *live, const char *url)
{
    dlock_options waits = {.wait_ms = SHORT_MS};
    dlock_lock lock = DLOCK_INIT;
    journal.secret = NULL;
    live_reopen(live, url, &noted);
    server_do(&live->server, "SET warm theirs");
    assert_no(dlock_acquire(live->factory, &lock, "warm", &waits), &lock, DLOCK_TIMEOUT);
    server_soon(&live->server, "EXISTS {warm}:queue", 0);
    (void)loop_for(live->factory, 50);
    journal_clear();
}

#endif /* LIVE_TOOLS_JOURNAL_H */
