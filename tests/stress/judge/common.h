/* Notes that several parts of this suite write. */
#ifndef STRESS_JUDGE_COMMON_H
#define STRESS_JUDGE_COMMON_H

#include "tests/stress/paper.h"

static void serve(int process, int64_t entered, int64_t leaving, uint64_t fence)
{
    struct note *note = write_note(process, NOTE_ENTERED, 0, entered);
    note->until = entered + EXPIRY - 10;
    note->fence = fence;
    leave(process, 0, leaving, leaving + 2, DLOCK_OK);
}

static struct note *write_ledger(int process, int kind, int64_t at, uint64_t before)
{
    struct note *note = write_note(process, kind, 0, at);
    note->until = at + 1;
    note->before = before;
    note->after = before + 1;
    return note;
}

#endif /* STRESS_JUDGE_COMMON_H */
