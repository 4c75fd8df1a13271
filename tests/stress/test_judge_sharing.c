/* The rules of the stress test's judge and witness for locks that several processes hold. */
#include "stress/shared/workers/witness.h"
#include "tests/stress/paper.h"

/* Makes the last hold of a process a shared one. */
static void shared_as(int process, int holders, int seat)
{
    struct note *note = &paper.notes[process][paper.tapes[process].count - 1];
    while (note->kind != NOTE_ENTERED) {
        note--;
    }
    note->holders = (int16_t)holders;
    note->seat = (int16_t)seat;
}

static void reads(int process, int64_t entered, int64_t leaving, uint64_t fence)
{
    hold(process, entered - 5, entered, leaving, fence);
    shared_as(process, DLOCK_SHARED, -1);
}

static void sits(int process, int64_t entered, int64_t leaving, int holders, int seat)
{
    hold(process, entered - 5, entered, leaving, 1);
    shared_as(process, holders, seat);
}

/* Process 0 queues at 10. Process 1 asks at 50, and enters first. */
static void overtake(int waiter, int newcomer, int64_t served)
{
    clear(2, 1);
    hold(1, 50, 60, 70, 1);
    shared_as(1, newcomer, 0);
    write_note(0, NOTE_ASKED, 0, 5);
    write_note(0, NOTE_WAITING, 0, 10)->code = 1;
    *write_note(0, NOTE_ENTERED, 0, served) =
        (struct note){.kind = NOTE_ENTERED, .at = served, .until = served + EXPIRY, .fence = 2};
    leave(0, 0, served + 10, served + 20, DLOCK_OK);
    shared_as(0, waiter, 0);
}

TEST(readers_overlap_between_writers)
{
    clear(4, 1);
    hold(0, 1, 5, 20, 1);
    reads(1, 20, 100, 2);
    reads(2, 30, 60, 2);
    reads(3, 30, 110, 2);
    hold(0, 40, 110, 120, 3);
    assert_good();
    assert_int_equal(paper.verdict.shared, 3);
    assert_int_equal(paper.verdict.most_sharers, 3);
}

TEST(a_writer_beside_a_reader_is_found)
{
    clear(3, 1);
    reads(0, 20, 100, 1);
    reads(1, 30, 40, 1);
    hold(2, 10, 99, 200, 2);
    assert_bad(FINDING_OVERLAP, 1);
}

TEST(each_reader_beside_a_writer_is_found)
{
    clear(3, 1);
    hold(0, 10, 20, 100, 1);
    reads(1, 30, 500, 2);
    reads(2, 40, 50, 2);
    assert_bad(FINDING_OVERLAP, 2);
}

TEST(an_expired_grant_conflicts_only_with_a_writer)
{
    clear(2, 1);
    hold(0, 10, 20, 100, 1);
    enter(1, 0, 30, 40, 0, 1);
    shared_as(1, 2, -1);
    assert_int_equal(judged()->found[FINDING_INSIDE], 1);
    shared_as(0, 2, 0);
    assert_good();
}

TEST(a_seat_is_free_only_after_its_release)
{
    clear(4, 1);
    sits(0, 20, 100, 3, 0);
    sits(1, 30, 50, 3, 1);
    sits(2, 50, 90, 3, 1);
    assert_good();
    sits(3, 99, 200, 3, 0);
    assert_bad(FINDING_SEAT_TWICE, 1);
}

TEST(seats_of_different_keys_do_not_conflict)
{
    clear(2, 2);
    sits(0, 20, 100, 2, 0);
    enter(1, 1, 25, 30, EXPIRY, 7);
    shared_as(1, 2, 0);
    assert_good();
}

TEST(a_seat_outside_the_limit_is_found)
{
    static const int cases[][2] = {{3, 3}, {3, -1}, {0, 1}, {0, -1}, {DLOCK_SHARED, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        clear(1, 1);
        sits(0, 20, 100, cases[i][0], cases[i][1]);
        assert_bad(FINDING_WRONG_SEAT, 1);
    }
}

TEST(more_holders_than_the_limit_are_found)
{
    clear(3, 1);
    sits(0, 20, 100, 2, 0);
    sits(1, 21, 100, 2, 1);
    assert_good();
    sits(2, 22, 100, 2, 2);
    assert_int_equal(judged()->found[FINDING_CROWDED], 1);
}

TEST(other_limits_count_only_if_they_were_granted_first)
{
    for (int64_t entered = 25; entered <= 26; entered++) {
        clear(3, 1);
        reads(0, 20, 100, 1);
        sits(1, 20, 100, 5, 4);
        sits(2, entered, 100, 2, 0);
        assert_bad(FINDING_CROWDED, entered == 26);
    }
}

TEST(sharers_with_different_fences_are_found)
{
    clear(2, 1);
    reads(0, 20, 100, 1);
    reads(1, 99, 200, 2);
    assert_bad(FINDING_SPLIT_FENCE, 1);
}

TEST(only_a_sharer_may_repeat_the_fence_of_a_sharer)
{
    for (int first = 0; first <= 2; first += 2) {
        for (int second = 0; second <= 2; second += 2) {
            clear(2, 1);
            sits(0, 20, 30, first, 0);
            sits(1, 50, 60, second, 0);
            assert_bad(FINDING_FENCE, first == 0 || second == 0);
        }
    }
}

TEST(the_fence_of_a_sharer_falls_only_after_data_was_lost)
{
    clear(2, 1);
    reads(0, 20, 30, 2);
    reads(1, 90, 100, 1);
    assert_bad(FINDING_FENCE, 1);
    write_fault(FAULT_KILL_MASTER, -1, 50, 60);
    assert_good();
}

TEST(a_seat_that_the_server_forgot_is_excused)
{
    clear(2, 1);
    sits(0, 20, 100, 2, 0);
    write_fault(FAULT_FLUSHALL, -1, 30, 40);
    sits(1, 50, 100, 2, 0);
    assert_good();
    assert_int_equal(paper.verdict.examples[FINDING_EXCUSED][0].excused, FINDING_SEAT_TWICE);
}

TEST(sharers_and_writers_do_not_overtake_each_other)
{
    overtake(0, 2, 80);
    assert_bad(FINDING_OVERTAKEN, 1);
    overtake(2, 0, 80);
    assert_bad(FINDING_OVERTAKEN, 1);
    overtake(2, 2, 80);
    assert_good();
    overtake(2, 0, EXPIRY); /* it may have missed its turn */
    assert_good();
}

TEST(the_witness_knows_which_claims_conflict)
{
    static struct witness witness;
    static const int seats[] = {SEAT_ALONE, SEAT_READER, 0, PROCESSES_MAX - 1};
    static const char *const conflicts[] = {"xxxx", "x...", "x.x.", "x..x"};
    for (int i = 0; i < 4; i++) {
        witness_show(&witness, 0, 0, (struct presence){777, seats[i]});
        for (int j = 0; j < 4; j++) {
            assert_int_equal(witness_conflict(&witness, 0, 0, seats[j]),
                             conflicts[i][j] == 'x' ? 777 : 0);
        }
    }
}

TEST(the_witness_knows_the_common_fence)
{
    static struct witness witness;
    uint64_t seen;
    assert_true(witness_fence_grows(&witness, 0, 5, SEAT_READER, &seen));
    assert_true(witness_fence_grows(&witness, 0, 5, 1, &seen));
    assert_false(witness_fence_grows(&witness, 0, 4, SEAT_READER, &seen));
    assert_false(witness_fence_grows(&witness, 0, 5, SEAT_ALONE, &seen));
    assert_true(witness_fence_grows(&witness, 0, 6, SEAT_ALONE, &seen));
    assert_false(witness_fence_grows(&witness, 0, 6, SEAT_ALONE, &seen));
    assert_false(witness_fence_grows(&witness, 0, 6, SEAT_READER, &seen));
    assert_int_equal(seen, 6);
}

int main(void)
{
    return run_suite();
}
