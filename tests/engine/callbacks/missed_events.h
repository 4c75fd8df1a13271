/* Events that do not fit into the queue, or into memory, are counted. */
#ifndef CALLBACKS_MISSED_EVENTS
#define CALLBACKS_MISSED_EVENTS

#include "tests/engine/callbacks/diary.h"

enum { UNTOLD_MAX = 4096, HANDFUL = 10 };

/* Transitions of keys that are numbered, each acquired and released once, as on_event is told. */
static struct {
    int pairs;      /* to come, while the first callback runs */
    int next;       /* transition                             */
    uint64_t gap;   /* that was told of since the last one    */
    uint64_t told;
    uint64_t missed;
    size_t bytes;   /* of the factory                         */
    size_t most;
    bool no_memory;
} flood;

/* Many calls come and go meanwhile. */
static void flood_event(const dlock_event *event, void *user)
{
    int pairs = flood.pairs;
    (void)user;
    flood.told++;
    flood.missed += event->missed;
    flood.gap += event->missed;
    if (event->key != NULL && event->key[0] == 'f') {
        char key[16] = "";
        int index;
        memcpy(key, event->key, event->key_length);
        index = 2 * atoi(key + 1) + (event->kind == DLOCK_EVENT_RELEASED);
        assert_int_equal(index, flood.next + (int)flood.gap);
        flood.next = index + 1;
        flood.gap = 0;
    }
    flood.pairs = 0;
    for (int i = 0; i < pairs; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "f%d", i);
        works_again(the_crowd.factories[0], key);
    }
}

static void *flood_alloc(size_t size, void *user)
{
    size_t *memory = flood.no_memory ? NULL : (size_t *)malloc(size + 16);
    (void)user;
    if (memory != NULL) {
        *memory = size;
        flood.bytes += size;
        flood.most = flood.bytes > flood.most ? flood.bytes : flood.most;
        memory += 16 / sizeof *memory;
    }
    return memory;
}

static void flood_free(void *memory, void *user)
{
    size_t *whole = (size_t *)memory - 16 / sizeof *whole;
    (void)user;
    flood.bytes -= *whole;
    free(whole);
}

static struct crowd *begin_flood(int pairs)
{
    static const dlock_config config = {
        .alloc = flood_alloc, .free = flood_free, .on_event = flood_event};
    struct crowd *crowd = crowd_begin(0, 0);
    memset(&flood, 0, sizeof flood);
    (void)crowd_join(crowd, &fake_kernel, &config);
    works_again(crowd->factories[0], "other"); /* it is connected */
    flood.pairs = pairs;
    return crowd;
}

static uint64_t missed_by(const struct crowd *crowd)
{
    dlock_stats stats;
    dlock_stats_get(crowd->factories[0], &stats);
    return stats.missed;
}

/* So many transitions come up while one callback runs; what does not fit is counted. */
TEST(what_nobody_can_be_told_is_counted)
{
    static const int pairs[] = {10, UNTOLD_MAX / 2 - 1, UNTOLD_MAX / 2 + 1, 2500, 10000};
    size_t most = 0;
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        struct crowd *crowd = begin_flood(pairs[i]);
        int missed;
        uint64_t told = flood.told;
        dlock_lock lock = DLOCK_INIT;
        assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &lengthy), &lock);
        missed = (int)missed_by(crowd);
        if (2 * pairs[i] < UNTOLD_MAX) {
            assert_int_equal(missed, 0);
        } else { /* what is being told may take a place, too */
            assert_in_range(2 * pairs[i] - missed, UNTOLD_MAX - 1, UNTOLD_MAX);
        }
        crowd_turn(crowd);
        assert_int_equal(flood.told - told, 1 + 2 * pairs[i] - missed);
        assert_yes(dlock_release(&lock), &lock);
        crowd_turn(crowd);
        assert_int_equal(flood.missed, missed); /* the next one has said so */
        assert_int_equal(missed_by(crowd), missed);
        assert_int_equal(flood.told - told, 2 + 2 * pairs[i] - missed);
        if (pairs[i] == 2500) {
            most = flood.most;
        } else if (pairs[i] > 2500) {
            assert_int_equal(flood.most, most); /* however many they are */
        }
        crowd_close(crowd);
        assert_int_equal(flood.bytes, 0);
    }
}

TEST(what_no_memory_is_left_to_tell_is_counted)
{
    struct crowd *crowd = begin_flood(HANDFUL);
    dlock_lock lock = DLOCK_INIT;
    uint64_t told = flood.told;
    flood.no_memory = true;
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &lengthy), &lock);
    crowd_turn(crowd);
    flood.no_memory = false;
    assert_yes(dlock_release(&lock), &lock);
    crowd_turn(crowd);
    assert_int_equal(flood.told - told + missed_by(crowd), 2 + 2 * HANDFUL);
    assert_int_equal(flood.missed, missed_by(crowd));
    crowd_close(crowd);
}

#endif /* CALLBACKS_MISSED_EVENTS */
