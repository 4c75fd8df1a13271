/* Random histories of a lock that works, and of locks that are broken on purpose. */
#ifndef STRESS_JUDGE_RANDOM_HISTORIES_H
#define STRESS_JUDGE_RANDOM_HISTORIES_H

#include "tests/stress/judge/chance.h"
#include "tests/stress/judge/common.h"
#include "tests/stress/paper.h"

#include <string.h>

enum defect {
    NO_DEFECT,
    TWO_HOLDERS,       /* a held key is granted                      */
    SAME_FENCE,        /* a hand-off without a new fence             */
    OLD_FENCE,         /* the fence falls back                       */
    LAST_FIRST,        /* the last in line is served first           */
    BARGING,           /* who asks takes a free key before the line  */
    LEASE_DROPPED,     /* the server forgets a lease                 */
    WORD_LOST,         /* the last one in line is forgotten          */
    STORE_ASLEEP,      /* the fenced store takes everything          */
    STORE_STRICT,      /* ... or turns away what it should take      */
    LEDGER_SLIPS       /* the ledger loses a write by itself         */
};

enum step { IDLE, ASKS, QUEUES, WAITS, GRANTED, READS, WRITES, LEAVES, RELEASES };

struct program {
    enum step step;
    int key;
    int64_t asked;
    int64_t until;
    int64_t stopped;      /* until then */
    bool forgotten;
    uint64_t grant;       /* which grant of the key it believes in */
    uint64_t fence;
    uint64_t read;
    uint64_t fenced_read;
    bool turned_away;
};

struct shelf {
    int holder;           /* -1: nobody */
    int64_t lease;
    uint64_t grant;
    uint64_t fence;
    uint64_t store_fence;
    int line[PROCESSES];
    int in_line;
};

static struct model {
    enum defect defect;
    int64_t now;
    struct program programs[PROCESSES];
    struct shelf shelves[KEYS];
    int64_t inside[KEYS][PROCESSES];
} model;

static bool slips(enum defect defect, int64_t one_in)
{
    return model.defect == defect && below(one_in) == 0;
}

static bool is_held(const struct shelf *shelf)
{
    return shelf->holder >= 0 && shelf->lease > model.now;
}

static void leave_line(struct shelf *shelf, int process)
{
    int kept = 0;
    for (int i = 0; i < shelf->in_line; i++) {
        if (shelf->line[i] != process) {
            shelf->line[kept++] = shelf->line[i];
        }
    }
    shelf->in_line = kept;
}

static void grant(struct shelf *shelf, int process)
{
    leave_line(shelf, process);
    shelf->holder = process;
    shelf->lease = model.now + EXPIRY;
    shelf->grant++;
    if (!slips(SAME_FENCE, 20)) {
        shelf->fence += 1 + (uint64_t)below(3);
    }
    if (slips(OLD_FENCE, 20)) {
        shelf->fence = shelf->fence > 9 ? shelf->fence - 9 : 1;
    }
    struct program *program = &model.programs[process];
    program->grant = shelf->grant;
    program->fence = shelf->fence;
    program->until = model.now + EXPIRY * 99 / 100;
    program->step = GRANTED;
}

static void serve_line(struct shelf *shelf)
{
    shelf->holder = -1;
    if (shelf->in_line > 0 && !slips(BARGING, 3)) {
        int place = slips(LAST_FIRST, 3) ? shelf->in_line - 1 : 0;
        grant(shelf, shelf->line[place]);
    }
}

/* The server's half of an acquire. */
static void ask_server(int process)
{
    struct program *program = &model.programs[process];
    struct shelf *shelf = &model.shelves[program->key];
    if (!is_held(shelf) && shelf->in_line > 0 && model.defect != BARGING) {
        serve_line(shelf);
    }
    if (program->step == GRANTED) {
        return;
    }
    if (!is_held(shelf) || slips(TWO_HOLDERS, 30)) {
        grant(shelf, process);
    } else {
        program->step = QUEUES;
        shelf->line[shelf->in_line++] = process;
    }
}

static void enter_model(int process)
{
    struct program *program = &model.programs[process];
    struct note *note = write_note(process, NOTE_ENTERED, program->key, model.now);
    note->until = program->until;
    note->fence = program->fence;
    program->step = READS;
    model.inside[program->key][process] = program->until;
    for (int other = 0; other < PROCESSES; other++) {
        if (other != process && model.inside[program->key][other] > model.now &&
            program->until > model.now) {
            note = write_note(process, NOTE_CLASH, program->key, model.now);
            note->other = other;
            note->until = model.inside[program->key][other];
        }
    }
}

static void read_ledgers(struct program *program)
{
    struct shelf *shelf = &model.shelves[program->key];
    program->read = paper.ledger[program->key];
    program->fenced_read = paper.fenced_ledger[program->key];
    program->turned_away = shelf->store_fence > program->fence && model.defect != STORE_ASLEEP;
    shelf->store_fence = program->turned_away ? shelf->store_fence : program->fence;
    program->step = WRITES;
}

static void write_ledgers(int process)
{
    struct program *program = &model.programs[process];
    struct shelf *shelf = &model.shelves[program->key];
    struct note *note = write_ledger(process, NOTE_WROTE, model.now, program->read);
    note->key = (int16_t)program->key;
    paper.ledger[program->key] = program->read + 1 - (slips(LEDGER_SLIPS, 20) ? 1 : 0);
    note = write_ledger(process, NOTE_FENCED, model.now + 1, program->fenced_read);
    note->key = (int16_t)program->key;
    bool away = program->turned_away ||
                (shelf->store_fence > program->fence && model.defect != STORE_ASLEEP) ||
                slips(STORE_STRICT, 20);
    note->code = away;
    if (!away) {
        paper.fenced_ledger[program->key] = program->fenced_read + 1;
    }
    model.now += 3;
    program->step = below(3) == 0 ? READS : LEAVES;
}

static void release_server(int process)
{
    struct program *program = &model.programs[process];
    struct shelf *shelf = &model.shelves[program->key];
    bool ours = shelf->holder == process && shelf->grant == program->grant &&
                shelf->lease > model.now && !slips(LEASE_DROPPED, 20);
    if (ours) {
        serve_line(shelf);
    }
    write_note(process, NOTE_LEFT, program->key, ++model.now)->code = ours ? DLOCK_OK : DLOCK_LOST;
    program->step = IDLE;
}

static void one_step(int process, int keys)
{
    struct program *program = &model.programs[process];
    struct shelf *shelf = &model.shelves[program->key];
    switch (program->step) {
    case IDLE:
        program->key = (int)below(keys);
        program->forgotten = slips(WORD_LOST, 60);
        write_note(process, NOTE_ASKED, program->key, model.now);
        program->step = ASKS;
        break;
    case ASKS:
        ask_server(process);
        break;
    case QUEUES:
        write_note(process, NOTE_WAITING, program->key, model.now)->code = 1;
        program->step = WAITS;
        if (program->forgotten) {
            leave_line(shelf, process);
        }
        break;
    case WAITS:
        if (below(200) == 0 && !program->forgotten) {
            leave_line(shelf, process);
            write_note(process, NOTE_REFUSED, program->key, model.now)->code = DLOCK_TIMEOUT;
            program->step = IDLE;
        } else if (!is_held(shelf) && shelf->in_line > 0) {
            serve_line(shelf);
        }
        break;
    case GRANTED:
        enter_model(process);
        break;
    case READS:
        if (program->until <= model.now) {
            write_note(process, NOTE_STALE, program->key, model.now);
            program->step = LEAVES;
        } else {
            read_ledgers(program);
        }
        break;
    case WRITES:
        write_ledgers(process);
        break;
    case LEAVES:
        model.inside[program->key][process] = 0;
        write_note(process, NOTE_LEAVING, program->key, model.now);
        program->step = RELEASES;
        break;
    case RELEASES:
        release_server(process);
        break;
    }
}

static bool room_for_a_fault(void)
{
    return atomic_load(&paper.faults.count) < FAULTS_ROOM;
}

static void stop_or_kill(int process)
{
    struct program *program = &model.programs[process];
    bool inside = program->step >= READS;
    if (below(2) == 0) {
        program->stopped = model.now + below(3 * EXPIRY);
        write_fault(inside ? FAULT_STOP_HOLDER : FAULT_STOP_WAITER, process, model.now,
                    program->stopped);
        return;
    }
    write_fault(inside ? FAULT_KILL_HOLDER : FAULT_KILL_WAITER, process, model.now, model.now + 9);
    for (int key = 0; key < KEYS; key++) {
        leave_line(&model.shelves[key], process);
    }
    write_note(process, NOTE_DIED, -1, model.now)->code = 9;
    program->stopped = model.now + 9;
    program->step = IDLE;
}

static void lose_everything(int processes)
{
    write_fault(FAULT_FLUSHALL, -1, model.now - 1, model.now + 1);
    for (int key = 0; key < KEYS; key++) {
        model.shelves[key].holder = -1;
        model.shelves[key].in_line = 0;
    }
    for (int process = 0; process < processes; process++) {
        struct program *program = &model.programs[process];
        program->step = program->step == WAITS || program->step == QUEUES ? ASKS : program->step;
    }
    model.now += 2;
}

/* A run of some thousand steps. `faults`: one in so many steps; 0 = none. */
static void run_model(enum defect defect, int processes, int keys, int steps, int64_t faults)
{
    clear(processes, keys);
    memset(&model, 0, sizeof model);
    model.defect = defect;
    for (int key = 0; key < KEYS; key++) {
        model.shelves[key].holder = -1;
    }
    for (int i = 0; i < steps; i++) {
        int process = (int)below(processes);
        model.now += 1 + below(200);
        if (faults > 0 && below(faults) == 0 && room_for_a_fault()) {
            if (below(6) == 0) {
                lose_everything(processes);
            } else if (model.programs[process].stopped <= model.now) {
                stop_or_kill(process);
            }
        }
        if (model.programs[process].stopped <= model.now) {
            one_step(process, keys);
        }
    }
    paper.history.ended = model.now + 1;
}

TEST(test_a_lock_that_works_is_accepted)
{
    uint64_t overstays = 0;
    uint64_t excused = 0;
    uint64_t lost = 0;
    uint64_t killed = 0;
    for (int round = 0; round < 400; round++) {
        uint64_t used = seed;
        int processes = 1 + (int)below(PROCESSES);
        run_model(NO_DEFECT, processes, 1 + (int)below(3), 4000, round % 4 == 0 ? 0 : 60);
        if (!verdict_good(judged())) {
            verdict_print(stderr, &paper.verdict);
            fail_msg("seed %llu", (unsigned long long)used);
        }
        overstays += paper.verdict.found[FINDING_OVERSTAY];
        excused += paper.verdict.found[FINDING_EXCUSED];
        lost += paper.verdict.lost_unfenced;
        killed += paper.verdict.killed;
        assert_int_equal(paper.verdict.holds + paper.verdict.lost_unfenced,
                         paper.verdict.writes + paper.verdict.unnoted);
        assert_int_equal(paper.verdict.lost_fenced, 0);
    }
    assert_true(overstays > 100 && excused > 100 && lost > 100 && killed > 100);
}

TEST(test_each_broken_lock_is_found)
{
    static const struct {
        enum defect defect;
        int kind;
        int64_t faults;
    } cases[] = {{TWO_HOLDERS, FINDING_OVERLAP, 0},        {TWO_HOLDERS, FINDING_OVERLAP, 400},
                 {TWO_HOLDERS, FINDING_CLASH, 0},          {SAME_FENCE, FINDING_FENCE, 0},
                 {SAME_FENCE, FINDING_FENCE, 60},          {OLD_FENCE, FINDING_FENCE, 0},
                 {LAST_FIRST, FINDING_OVERTAKEN, 0},       {BARGING, FINDING_OVERTAKEN, 0},
                 {LEASE_DROPPED, FINDING_GONE, 0},         {WORD_LOST, FINDING_STARVED, 0},
                 {STORE_ASLEEP, FINDING_LOST_FENCED, 60},  {STORE_STRICT, FINDING_TURNED_AWAY, 0},
                 {LEDGER_SLIPS, FINDING_LOST_UNFENCED, 0}, {TWO_HOLDERS, FINDING_LOST_UNFENCED, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int found = 0;
        for (int round = 0; round < 10; round++) {
            run_model(cases[i].defect, 6, 1, cases[i].defect == WORD_LOST ? 120000 : 6000,
                      cases[i].faults);
            bool bad = judged()->found[cases[i].kind] > 0;
            assert_false(bad && verdict_good(&paper.verdict));
            found += bad;
        }
        if (found < 8) {
            fail_msg("defect %d: %s in %d runs of 10", (int)cases[i].defect,
                     finding_means(cases[i].kind), found);
        }
    }
}

#endif /* STRESS_JUDGE_RANDOM_HISTORIES_H */
