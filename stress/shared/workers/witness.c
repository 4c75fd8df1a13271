#include "stress/shared/workers/witness.h"

#include <stdio.h>
#include <sys/mman.h>
#include <time.h>

int64_t now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

/* Pages cost nothing until they are written to. */
static void *shared_memory(size_t size)
{
    void *memory =
        mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    return memory == MAP_FAILED ? NULL : memory;
}

struct witness *witness_open(int processes, uint32_t room)
{
    struct witness *witness = shared_memory(sizeof *witness);
    struct note *notes = shared_memory(sizeof *notes * room * (size_t)processes);
    if (witness == NULL || notes == NULL) {
        return NULL;
    }
    for (int process = 0; process < processes; process++) {
        witness->tapes[process].room = room;
        witness->tapes[process].notes = notes + (size_t)process * room;
    }
    return witness;
}

/* ----------------------------------------------------------------------------------- presence */

/* Validity and seat share one word, so that no process reads them from two different holds. */
enum { SEAT_VALUES = 256 };

void witness_show(struct witness *witness, int key, int process, struct presence presence)
{
    atomic_store(&witness->inside[key][process],
                 presence.until * SEAT_VALUES + presence.seat - SEAT_ALONE);
}

int64_t witness_conflict(const struct witness *witness, int key, int process, int seat)
{
    int64_t word = atomic_load(&witness->inside[key][process]);
    int other = (int)(word % SEAT_VALUES) + SEAT_ALONE;
    bool conflict = seat == SEAT_ALONE || other == SEAT_ALONE || (seat >= 0 && other == seat);
    return conflict ? word / SEAT_VALUES : 0;
}

bool witness_fence_grows(struct witness *witness, int key, uint64_t fence, int seat, uint64_t *seen)
{
    _Atomic uint64_t *last = &witness->last_fence[key];
    uint64_t word = 2 * fence + (seat == SEAT_ALONE);
    uint64_t before = atomic_load(last);
    while (before < word && !atomic_compare_exchange_weak(last, &before, word)) {
    }
    *seen = before / 2;
    return *seen < fence || (before == word && seat != SEAT_ALONE);
}

/* ------------------------------------------------------------------------------------- tapes */

struct note *tape_slot(struct tape *tape)
{
    return &tape->notes[atomic_load_explicit(&tape->count, memory_order_relaxed)];
}

void tape_grow(struct tape *tape)
{
    atomic_fetch_add_explicit(&tape->count, 1, memory_order_release);
}

void tape_append(struct tape *tape, const struct note *note)
{
    *tape_slot(tape) = *note;
    tape_grow(tape);
}

uint32_t tape_left(const struct tape *tape)
{
    return tape->room - atomic_load_explicit(&tape->count, memory_order_relaxed);
}

void fault_tape_append(struct fault_tape *tape, const struct fault_note *note)
{
    uint32_t count = atomic_load(&tape->count);
    if (count < tape->room) {
        tape->notes[count] = *note;
        atomic_store(&tape->count, count + 1);
    }
}

/* ------------------------------------------------------------------------------------- store */

static const struct store_cell *store_cell(const struct store *store, uint64_t word)
{
    return &store->cells[word >> 8 & (PROCESSES_MAX - 1)][word & 1];
}

/* A process that was stopped in here finds that the word has changed, and looks again. */
static bool store_access(struct store *store, int process, uint64_t fence, uint64_t *value,
                         bool writes)
{
    for (;;) {
        uint64_t word = atomic_load(&store->word);
        const struct store_cell *now = store_cell(store, word);
        uint64_t seen = atomic_load(&now->fence);
        uint64_t held = atomic_load(&now->value);
        if (atomic_load(&store->word) != word) {
            continue;
        }
        if (seen > fence) {
            return false;
        }
        uint64_t own = (uint64_t)process << 8 | (~word & 1);
        struct store_cell *next = &store->cells[process][own & 1];
        atomic_store(&next->fence, fence);
        atomic_store(&next->value, writes ? *value : held);
        if (atomic_compare_exchange_strong(&store->word, &word, ((word >> 16) + 1) << 16 | own)) {
            *value = writes ? *value : held;
            return true;
        }
    }
}

bool store_read(struct store *store, int process, uint64_t fence, uint64_t *value)
{
    return store_access(store, process, fence, value, false);
}

bool store_write(struct store *store, int process, uint64_t fence, uint64_t value)
{
    return store_access(store, process, fence, &value, true);
}

uint64_t store_value(const struct store *store)
{
    return atomic_load(&store_cell(store, atomic_load(&store->word))->value);
}
