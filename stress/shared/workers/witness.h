/* What the processes of `mutex` or `network` share, and what knows nothing of the library: their
 * tapes, the witness who sees who is inside, and the ledgers that the lock is there to protect. */
#ifndef WITNESS_H
#define WITNESS_H

#include "stress/shared/judge/history.h"

enum { PROCESSES_MAX = 64, KEYS_MAX = 64 };

/* Further threads of a process: see companions.h. Each has a row after those of the keys. */
enum { COMPANIONS = 2, COMPANIONS_ROW = KEYS_MAX, ROWS = KEYS_MAX + COMPANIONS };

/* A store that turns away a fence below the largest that it has seen, at reads and at writes. It
 * has no lock, for who holds one may be killed: the word names the cell that counts, and is
 * swapped. A process fills one of its own two cells, the one that does not count. */
struct store {
    _Atomic uint64_t word;   /* how often swapped; process; which of its cells */
    struct store_cell {
        _Atomic uint64_t fence;
        _Atomic uint64_t value;
    } cells[PROCESSES_MAX][2];
};

struct witness {
    _Atomic int ending;   /* the processes shall end                 */
    _Atomic int full;     /* a tape is full: the run ends here       */
    _Atomic int64_t long_hold_at;   /* when the next long hold is due; 0 = not set yet */
    _Atomic bool faulty;            /* faults are being injected                    */
    _Atomic int64_t lure_us;        /* a writer waits so long to be stopped before its write */
    _Atomic int64_t stay_until;     /* holders of target keys stay until then, for a strike */
    _Atomic bool stay_renews;       /* and all of them renew meanwhile */
    _Atomic int64_t lag_since;      /* too few replicas run to confirm a lease; 0 = enough do */
    _Atomic int64_t erased_at;      /* a quorum's majority was down then, without its data */
    _Atomic int64_t settled_at;     /* until then, a server may lack a lock that is held */
    _Atomic int64_t clock_set_at;   /* no server's clock was set back after this */
    _Atomic bool straggles;         /* requests are about to be held back: see stragglers.h */
    _Atomic bool awaits_gate;       /* but not yet, so acquires wait */
    _Atomic int promoted_port;      /* of a new master that must store every lease, */
    _Atomic int64_t promoted_until; /* and that holders ask until then, settled or not */
    _Atomic int64_t suspect_since;  /* only a loss after this excuses the latest suspicion */
    _Atomic bool was_mute;          /* dlock has reported that waiters get no notifications */
    _Atomic bool has_handed_over;   /* a waiter was served from the queue */
    _Atomic uint64_t next_drill;    /* see drills.h */
    _Atomic int64_t quickest_us[KEYS_MAX];   /* of the successful acquires; 0 = there was none */
    struct place places[PROCESSES_MAX];
    _Atomic int64_t inside[ROWS][PROCESSES_MAX];   /* a packed presence; 0 = not inside */
    _Atomic uint64_t last_fence[ROWS];   /* doubled, plus 1 if a writer had it */
    _Atomic uint64_t ledger[KEYS_MAX];
    struct store fenced_ledger[KEYS_MAX];
    _Atomic uint64_t acquired[PROCESSES_MAX];
    _Atomic uint64_t suspicions[PROCESSES_MAX];   /* the notes CLASH to UNCONFIRMED */
    _Atomic uint64_t connections[PROCESSES_MAX];  /* opened by factories that are closed */
    _Atomic int64_t longest_close[PROCESSES_MAX]; /* microseconds                        */
    _Atomic uint64_t calls[CALL_KINDS];
    struct tape tapes[PROCESSES_MAX];
};

/* The instant on the clock of the tapes. */
int64_t now_us(void);

/* In shared memory, with room for so many notes a process. NULL: errno. */
struct witness *witness_open(int processes, uint32_t room);

/* What a process claims while it is inside. */
enum { SEAT_ALONE = -2, SEAT_READER = -1 };

struct presence {
    int64_t until;   /* the end of its validity; 0 = it is not inside */
    int seat;        /* below PROCESSES_MAX */
};

void witness_show(struct witness *witness, int key, int process, struct presence presence);

/* Until when does this process claim something that a holder of `seat` excludes? 0 = no claim. */
int64_t witness_conflict(const struct witness *witness, int key, int process, int seat);

/* Records a fence. Returns false, with the largest one so far in *seen, if the fence is too small.
 * Only sharers may repeat a fence, and only that of other sharers. */
bool witness_fence_grows(struct witness *witness, int key, uint64_t fence, int seat,
                         uint64_t *seen);

/* The next free place of a tape, which has to have one; it counts once the tape has grown. */
struct note *tape_slot(struct tape *tape);
void tape_grow(struct tape *tape);
void tape_append(struct tape *tape, const struct note *note);

/* How many more notes fit. */
uint32_t tape_left(const struct tape *tape);

/* A full tape drops the note. */
void fault_tape_append(struct fault_tape *tape, const struct fault_note *note);

/* False: turned away. */
bool store_read(struct store *store, int process, uint64_t fence, uint64_t *value);
bool store_write(struct store *store, int process, uint64_t fence, uint64_t value);

/* What it holds, for who asks without a fence at the end. */
uint64_t store_value(const struct store *store);

#endif /* WITNESS_H */
