/* Programs whose callbacks take virtual time, and a record of their events. */
#ifndef CALLBACKS_DIARY
#define CALLBACKS_DIARY

#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum {
    LATENCY = 5,
    EXPIRY = 1000,
    DRIFT = EXPIRY / 100 + 2,
    LONG = 100000, /* valid for 98998 ms: then the server keeps it for a second more */
    LONG_WORK = 99100,
    NOTES = 16384,
    MORE = 8,    /* callbacks that a call runs at once beyond those for what came up in it */
    BACKLOG = 60 /* debts that do not keep anybody from acquiring */
};

static const dlock_options brief = {.expiry_ms = EXPIRY};
static const dlock_options renewed = {.expiry_ms = EXPIRY, .auto_renew = true};
static const dlock_options lengthy = {.expiry_ms = LONG};

/* The first program is at work in a callback for so long. All others go on. */
static void take_time(int64_t span)
{
    the_crowd.stopped[0] = true;
    crowd_run(&the_crowd, span);
    the_crowd.stopped[0] = false;
}

/* Letters, in the order of enum dlock_event_kind. */
static const char letters[] = "?CDWANRGLM";

/* What on_event was told, and what it does then. */
static struct {
    int count;
    int slow;         /* the kind that takes so long; 0 = any */
    int64_t takes_ms;
    void (*then)(void);
    char kinds[NOTES];
    char keys[NOTES][8];
} diary;

static void note(const dlock_event *event, void *user)
{
    (void)user;
    assert_true(diary.count < NOTES && event->key_length < sizeof diary.keys[0]);
    diary.kinds[diary.count] = letters[event->kind];
    memset(diary.keys[diary.count], 0, sizeof diary.keys[0]);
    if (event->key != NULL) {
        memcpy(diary.keys[diary.count], event->key, event->key_length);
    }
    diary.count++;
    if (diary.slow == 0 || diary.slow == event->kind) {
        take_time(diary.takes_ms);
    }
    if (diary.then != NULL) {
        diary.then();
    }
}

static const dlock_config noted = {.on_event = note};

/* The letters of one key, such as "AL": acquired, and lost. */
static const char *story(const char *key)
{
    static char text[32];
    size_t length = 0;
    for (int i = 0; i < diary.count; i++) {
        if (strcmp(diary.keys[i], key) == 0 && length < sizeof text - 1) {
            text[length++] = diary.kinds[i];
        }
    }
    text[length] = 0;
    return text;
}

/* Programs in a crowd, the first of which keeps a diary. */
static struct crowd *begin(int factories)
{
    struct crowd *crowd = crowd_begin(0, LATENCY);
    memset(&diary, 0, sizeof diary);
    for (int i = 0; i < factories; i++) {
        (void)crowd_join(crowd, &fake_kernel, i == 0 ? &noted : NULL);
    }
    return crowd;
}

#endif /* CALLBACKS_DIARY */
