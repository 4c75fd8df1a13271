#include "stress/shared/workers/breaches.h"

#include <pthread.h>

enum { KEPT_MAX = 8 };   /* of one round; further ones would say nothing new */

static struct {
    pthread_mutex_t mutex;
    int count;
    struct note notes[KEPT_MAX];
} kept = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void keep(struct note note)
{
    note.kind = NOTE_BREACH;
    pthread_mutex_lock(&kept.mutex);
    if (kept.count < KEPT_MAX) {
        kept.notes[kept.count++] = note;
    }
    pthread_mutex_unlock(&kept.mutex);
}

void breach_note_at(int finding, int64_t since, int64_t at)
{
    keep((struct note){.code = finding, .at = at, .until = since});
}

void breach_note_call(int finding, int64_t since, enum verb verb, int code)
{
    keep((struct note){
        .code = finding, .at = now_us(), .until = since, .before = verb, .other = code});
}

void breach_note(int finding, int64_t since)
{
    breach_note_at(finding, since, now_us());
}

void breaches_write(struct tape *tape, int key)
{
    pthread_mutex_lock(&kept.mutex);
    for (int i = 0; i < kept.count && tape_left(tape) > 1; i++) {   /* one is for NOTE_DIED */
        kept.notes[i].key = (int16_t)key;
        tape_append(tape, &kept.notes[i]);
    }
    kept.count = 0;
    pthread_mutex_unlock(&kept.mutex);
}

void call_count(struct witness *witness, enum call_kind kind)
{
    atomic_fetch_add_explicit(&witness->calls[kind], 1, memory_order_relaxed);
}
