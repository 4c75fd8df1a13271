/* One crash of a server without its data, beside renewing holders and their old and new rivals. */
#ifndef CRASH_ROUND_H
#define CRASH_ROUND_H

#include "stress/shared/servers/server.h"

#include <stdatomic.h>
#include <stdint.h>

/* A writer, a reader and a seat that a thread renews, and the same three in an event loop. */
enum { CRASH_HOLDERS = 6 };

/* What was seen of one holder. Times are in microseconds, and 0 means never. `started_at` is read
 * before its event, and the others after theirs. So a slow machine only lengthens the spans. */
struct crash_record {
    int64_t asked_at;     /* before the holder's acquire                       */
    int64_t started_at;   /* the new server                                    */
    int64_t back_at;      /* the new server stored the holder's lock           */
    int64_t lost_at;      /* the holder's handle was no longer acquired        */
    int64_t rival_at;     /* a rival had the lock                              */
};

enum crash_outcome {
    CRASH_PUT_BACK,
    CRASH_LATE,          /* the lock was missing after the first second, which dlock allows */
    CRASH_EARLY_RIVAL,   /* this and the next are violations                                */
    CRASH_LOST
};

enum crash_outcome crash_judge(const struct crash_record *record);

/* Who that holder is, in words. */
const char *crash_holder_name(int holder);

/* Acquires the locks, crashes the server and starts it again. Returns false if the records are
 * incomplete: `is_cancelled` was set, no lock was acquired, or server->pid is 0. */
bool crash_round(struct server *server, int round, const _Atomic bool *is_cancelled,
                 struct crash_record records[CRASH_HOLDERS]);

#endif /* CRASH_ROUND_H */
