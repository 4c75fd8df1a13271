/* The work under a lock: a holder reads and writes the counters that the lock protects. */
#ifndef WORKER_LEDGERS_H
#define WORKER_LEDGERS_H

#include "stress/shared/workers/counter.h"
#include "stress/shared/workers/parts/claims.h"

enum { DIRECT_ONE_IN = 4 };

/* Nothing stands between the write and the growing of the tape, so that a kill does not tear them
 * apart. */
static void write_plainly(uint64_t before)
{
    struct note *what = tape_slot(me.tape);
    *what = note_of(NOTE_WROTE);
    what->fence = me.fence;
    what->before = before;
    what->after = before + 1;
    atomic_store(&me.witness->ledger[me.key], before + 1);
    what->until = now_us();
    tape_grow(me.tape);
}

/* `taken` false: the store has turned away the reading already. */
static void write_fenced(bool taken, uint64_t before)
{
    struct note *what = tape_slot(me.tape);
    *what = note_of(NOTE_FENCED);
    what->fence = me.fence;
    what->before = before;
    what->after = before + 1;
    taken = taken && store_write(&me.witness->fenced_ledger[me.key], me.self, me.fence, before + 1);
    what->code = taken ? 0 : 1;
    what->until = now_us();
    tape_grow(me.tape);
}

static int counter_seat(void)
{
    return me.seat == SEAT_ALONE ? 0 : me.seat;
}

static uint64_t read_guarded(void)
{
    uint64_t value = 0;
    if (me.guards && !counter_read(me.work, me.key, counter_seat(), &value)) {
        me.guards = false;
        note(NOTE_GUARDED, GUARDED_FAILED);
    }
    return value;
}

/* A write without a reply may still arrive. So it is the last one of this hold. */
static void write_guarded(uint64_t before)
{
    if (me.guards) {
        struct note what = note_of(NOTE_GUARDED);
        what.before = before;
        what.code =
            (int)counter_write(me.work, me.key, counter_seat(), me.owner, before + 1, &what.after);
        what.until = now_us();
        tape_append(me.tape, &what);
        me.guards = what.code == GUARDED_WRITTEN;
    }
}

/* A little work between the reading and the writing, of both ledgers; the lock is asked before it,
 * as a careful program does, and nothing more can be done: the process may be stopped just then. */
static bool read_modify_write(int64_t hold_us)
{
    uint64_t guarded = read_guarded();
    uint64_t fenced = 0;
    uint64_t plain = atomic_load(&me.witness->ledger[me.key]);
    bool taken =
        me.is_fenced && store_read(&me.witness->fenced_ledger[me.key], me.self, me.fence, &fenced);
    if (!still_inside()) {
        return false;
    }
    /* Most grants are direct, so the nemesis is shown more of the hand-offs. */
    bool shown = me.has_waited || random_below(DIRECT_ONE_IN) == 0;
    int64_t lure_us = atomic_load(&me.witness->lure_us);
    atomic_store(&me.place->exposed, shown || lure_us > 0 ? now_us() + lure_us : 0);
    sleep_us(hold_us + lure_us);
    atomic_store(&me.place->exposed, 0);
    write_plainly(plain);
    if (me.is_fenced) {
        write_fenced(taken, fenced);
    }
    write_guarded(guarded);
    return true;
}

/* A sharer only reads the ledger. The store must accept its fence, even after other sharers have
 * joined. The holder of a seat also writes that seat's counter. */
static bool read_only(int64_t hold_us)
{
    uint64_t guarded = read_guarded();
    uint64_t value = 0;
    if (!still_inside()) {
        return false;
    }
    atomic_store(&me.place->exposed, me.guards ? now_us() : 0);
    sleep_us(hold_us);
    atomic_store(&me.place->exposed, 0);
    if (me.is_fenced &&
        !store_read(&me.witness->fenced_ledger[me.key], me.self, me.fence, &value)) {
        write_fenced(false, value);
    }
    write_guarded(guarded);
    return true;
}

#endif /* WORKER_LEDGERS_H */
