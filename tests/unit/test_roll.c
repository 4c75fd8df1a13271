/* The roll's table, row by row, and the census that feeds it. */
#include "tests/harness/library.h"

enum { NOW = 1000000 };

#define HEAD(count) "# Replication\r\nrole:master\r\nconnected_slaves:" #count "\r\n"
#define LINE(n, state, offset, lag) \
    "slave" #n ":ip=10.0.0.1,port=6379,state=" #state ",offset=" #offset ",lag=" #lag "\r\n"
#define TAIL(offset) "master_repl_offset:" #offset "\r\n"

#define NONE HEAD(0) TAIL(900000)
#define SOUND HEAD(1) LINE(0, online, 800000, 1) TAIL(900000)
#define AHEAD HEAD(1) LINE(0, online, 850000, 1) TAIL(900000)
#define SILENT HEAD(1) LINE(0, online, 800000, 7) TAIL(900000)

static void count(dlocki_roll *roll, const char *info, int named, int64_t now)
{
    const dlocki_census census = dlocki_census_read(info);
    dlocki_roll_count(roll, &census, named, now);
}

/* A connection whose one replica has confirmed a write. */
static dlocki_roll whole(void)
{
    dlocki_roll roll = DLOCK_INIT;
    count(&roll, SOUND, 1, NOW);
    dlocki_roll_confirm(&roll, 1, NOW);
    return roll;
}

#define assert_state(roll, now, state) \
    assert_int_equal(dlocki_roll_state(roll, now), DLOCKI_ROLL_##state)

TEST(a_census_tells_the_replicas_apart)
{
    static const struct {
        const char *info;
        int listed, responsive, unproven, silent;
    } rows[] = {
        {NONE, 0, 0, 0, 0},
        {SOUND, 1, 1, 0, 0},
        {HEAD(2) LINE(0, online, 5, 0) TAIL(900000), 2, 1, 0, 0},
        {HEAD(1) LINE(0, online, 5, -1) TAIL(900000), 1, 1, 0, 0},
        {HEAD(1) LINE(0, online, 5, -9) TAIL(900000), 1, 1, 0, 0},
        {HEAD(1) LINE(0, online, 5, 2) TAIL(900000), 1, 1, 0, 0},
        {HEAD(1) LINE(0, online, 5, 3) TAIL(900000), 1, 0, 0, 1},
        {HEAD(1) LINE(0, wait_bgsave, 0, 0) TAIL(140), 1, 0, 0, 0},
        {HEAD(1) LINE(0, online, 0, 0) TAIL(900000), 1, 0, 0, 0},
        {HEAD(1) LINE(0, online, 0, 0) TAIL(140), 1, 1, 1, 0},
        {HEAD(1) LINE(0, online, 0, 0) TAIL(0), 1, 1, 0, 0},
        {HEAD(2) LINE(0, online, 5, 9) LINE(1, online, 5, 0) TAIL(900000), 2, 1, 0, 1},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        const dlocki_census census = dlocki_census_read(rows[i].info);
        assert_true(census.is_readable);
        assert_int_equal(census.listed, rows[i].listed);
        assert_int_equal(census.responsive, rows[i].responsive);
        assert_int_equal(census.unproven, rows[i].unproven);
        assert_int_equal(census.silent, rows[i].silent);
    }
}

TEST(a_server_that_hides_its_replicas_turns_the_roll_off)
{
    static const char *const infos[] = {
        "NOPERM this user has no permissions to run the 'info' command",
        HEAD(1) "slave0:ip=10.0.0.1,port=6379,offset=5,lag=0\r\n",
        HEAD(1) "slave0:ip=10.0.0.1,port=6379,state=online,lag=0\r\n",
    };
    for (size_t i = 0; i < COUNT(infos); i++) {
        dlocki_roll roll = DLOCK_INIT;
        assert_false(dlocki_roll_accepts(&roll, 9, NOW));
        count(&roll, infos[i], 1, NOW);
        assert_true(dlocki_roll_accepts(&roll, 0, NOW));
        assert_false(dlocki_census_is_due(&roll, 2 * NOW));
    }
}

TEST(all_known_replicas_are_enough)
{
    dlocki_roll roll = whole();
    assert_state(&roll, NOW, WHOLE);
    assert_true(dlocki_roll_accepts(&roll, 1, NOW));
    assert_false(dlocki_roll_accepts(&roll, 0, NOW));
    assert_false(dlocki_census_is_due(&roll, NOW + 4999));
    assert_true(dlocki_census_is_due(&roll, NOW + 5000));
}

TEST(a_replica_that_only_the_electors_know_needs_their_word)
{
    dlocki_roll roll = DLOCK_INIT;
    count(&roll, SOUND, 2, NOW);
    assert_false(dlocki_roll_accepts(&roll, 1, NOW));
    assert_int_equal(roll.missed_at, 0);
    assert_true(dlocki_census_is_due(&roll, NOW + 1000));

    dlocki_roll_hear(&roll, DLOCKI_WORD_NONE, 2, NOW);
    assert_state(&roll, NOW, SHORT);
    dlocki_roll_hear(&roll, DLOCKI_WORD_HEARD, 2, NOW);
    assert_true(dlocki_roll_accepts(&roll, 1, NOW + 999));
    assert_false(dlocki_roll_accepts(&roll, 0, NOW + 999));
    assert_false(dlocki_roll_accepts(&roll, 1, NOW + 1000));
}

TEST(a_miss_ends_the_word_and_is_dated)
{
    dlocki_roll roll = DLOCK_INIT;
    count(&roll, SOUND, 2, NOW);
    dlocki_roll_hear(&roll, DLOCKI_WORD_HEARD, 2, NOW);
    dlocki_roll_confirm(&roll, 0, NOW + 250);
    assert_state(&roll, NOW + 250, SHORT);
    assert_int_equal(roll.missed_at, NOW + 250);

    roll = whole();
    count(&roll, SILENT, 1, NOW + 9000);
    assert_int_equal(roll.missed_at, NOW + 4000);

    roll = whole();
    count(&roll, NONE, 1, NOW + 5000);
    assert_int_equal(roll.missed_at, NOW + 5000);

    roll = (dlocki_roll)DLOCK_INIT;
    count(&roll, SILENT, 1, NOW);
    assert_int_equal(roll.missed_at, NOW - 5000);
}

TEST(a_replica_that_no_elector_knows_is_missed_until_they_have_heard)
{
    dlocki_roll roll = DLOCK_INIT;
    count(&roll, SOUND, 0, NOW);
    count(&roll, NONE, 0, NOW + 5000);
    assert_state(&roll, NOW + 5000, SHORT);
    dlocki_roll_hear(&roll, DLOCKI_WORD_UNSUSPECTING, 0, NOW + 5000);
    assert_state(&roll, NOW + 6000, SHORT);
    dlocki_roll_hear(&roll, DLOCKI_WORD_HEARD, 0, NOW + 6000);
    assert_state(&roll, NOW + 9000, WHOLE);
}

TEST(a_slow_replica_is_tried_ever_less_often_and_is_no_new_miss)
{
    static const int64_t pauses[] = {1000, 2000, 4000, 8000, 16000, 16000};
    dlocki_roll roll = whole();
    int64_t now = NOW;
    for (size_t i = 0; i < COUNT(pauses); i++) {
        dlocki_roll_confirm(&roll, 0, now);
        assert_int_equal(roll.missed_at, NOW);
        count(&roll, SOUND, 1, now + pauses[i] - 1);
        assert_int_equal(roll.wanted, 0);
        now += pauses[i];
        count(&roll, SOUND, 1, now);
        assert_int_equal(roll.wanted, 1);
    }

    dlocki_roll_confirm(&roll, 1, now);
    dlocki_roll_confirm(&roll, 0, now);
    assert_int_equal(roll.missed_at, now);
    assert_int_equal(roll.trial_at, now + 1000);
}

TEST(a_replica_that_has_returned_during_a_rest_is_trusted)
{
    dlocki_roll roll = DLOCK_INIT;
    count(&roll, NONE, 1, NOW);
    count(&roll, SOUND, 1, NOW + 60000);
    dlocki_roll_confirm(&roll, 0, NOW + 60250);
    assert_int_equal(roll.missed_at, NOW + 60250);

    roll = (dlocki_roll)DLOCK_INIT;
    count(&roll, NONE, 1, NOW);
    count(&roll, SILENT, 1, NOW + 60000);
    assert_int_equal(roll.missed_at, NOW + 55000);
}

TEST(a_replica_that_may_be_loading_is_only_on_trial)
{
    dlocki_roll roll = DLOCK_INIT;
    count(&roll, HEAD(1) LINE(0, online, 0, 0) TAIL(140), 1, NOW);
    assert_false(dlocki_roll_needs_word(&roll, NOW));
    dlocki_roll_confirm(&roll, 0, NOW + 250);
    assert_int_equal(roll.missed_at, 0);
}

TEST(unsuspecting_electors_are_enough_unless_the_replica_may_be_cut_off)
{
    static const struct {
        const char *later;
        bool is_enough;
    } rows[] = {{NONE, true}, {AHEAD, true}, {SOUND, false}, {SILENT, false}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        dlocki_roll roll = whole();
        dlocki_roll_confirm(&roll, 0, NOW);
        dlocki_roll_hear(&roll, DLOCKI_WORD_UNSUSPECTING, 1, NOW);
        assert_state(&roll, NOW, SHORT);

        count(&roll, SOUND, 1, NOW);
        count(&roll, rows[i].later, 1, NOW + 250);
        dlocki_roll_hear(&roll, DLOCKI_WORD_UNSUSPECTING, 1, NOW + 250);
        assert_int_equal(dlocki_roll_accepts(&roll, 0, NOW + 250), rows[i].is_enough);
    }
}

int main(void)
{
    return run_suite();
}
