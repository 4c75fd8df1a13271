/* The table of net/replicas/rule.h, row by row, and the reply to INFO that feeds it. */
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

static void count(dlocki_replicas *replicas, const char *text, int named, int64_t now)
{
    const dlocki_replication_info info = dlocki_replication_info_read(text);
    dlocki_replicas_count(replicas, &info, named, now);
}

/* A connection whose one replica has confirmed a write. */
static dlocki_replicas whole(void)
{
    dlocki_replicas replicas = DLOCK_INIT;
    count(&replicas, SOUND, 1, NOW);
    dlocki_replicas_confirm(&replicas, 1, NOW);
    return replicas;
}

#define assert_state(replicas, now, state) \
    assert_int_equal(dlocki_replicas_state(replicas, now), DLOCKI_REPLICAS_##state)

TEST(a_count_tells_the_replicas_apart)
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
        const dlocki_replication_info info = dlocki_replication_info_read(rows[i].info);
        assert_true(info.is_readable);
        assert_int_equal(info.listed, rows[i].listed);
        assert_int_equal(info.responsive, rows[i].responsive);
        assert_int_equal(info.unproven, rows[i].unproven);
        assert_int_equal(info.silent, rows[i].silent);
    }
}

TEST(a_server_that_hides_its_replicas_turns_the_rule_off)
{
    dlocki_replicas replicas = DLOCK_INIT;
    assert_false(dlocki_replicas_accept(&replicas, 9, NOW));
    count(&replicas, "NOPERM this user has no permissions to run the 'info' command", 1, NOW);
    assert_true(dlocki_replicas_accept(&replicas, 0, NOW));
    assert_false(dlocki_count_is_due(&replicas, 2 * NOW));
}

TEST(a_line_that_cannot_be_read_is_a_responsive_replica)
{
    static const char *const infos[] = {
        HEAD(1) "slave0:ip=10.0.0.1,port=6379,offset=5,lag=9\r\n" TAIL(900000),
        HEAD(1) "slave0:ip=10.0.0.1,port=6379,state=online,lag=0\r\n" TAIL(900000),
        HEAD(1) "slave0:ip=10.0.0.1,port=6379,state=online,offset=5\r\n" TAIL(900000),
        HEAD(1),   /* the text was cut */
    };
    for (size_t i = 0; i < COUNT(infos); i++) {
        dlocki_replicas replicas = DLOCK_INIT;
        count(&replicas, infos[i], 0, NOW);
        assert_state(&replicas, NOW, COMPLETE);
        assert_false(dlocki_replicas_accept(&replicas, 0, NOW));
        assert_true(dlocki_replicas_accept(&replicas, 1, NOW));
    }
}

TEST(the_backlog_of_a_young_master_stands_for_a_replica_only_at_the_first_count)
{
    static const char *const young = HEAD(0) TAIL(140) "repl_backlog_active:1\r\n";
    dlocki_replicas replicas = DLOCK_INIT;
    count(&replicas, young, 0, NOW);
    assert_state(&replicas, NOW, MISSING);

    dlocki_replicas_hear(&replicas, DLOCKI_VOUCH_HEARD, 0, NOW);
    count(&replicas, young, 0, NOW + 1000);
    assert_state(&replicas, NOW + 1000, COMPLETE);
}

TEST(all_known_replicas_are_enough)
{
    dlocki_replicas replicas = whole();
    assert_state(&replicas, NOW, COMPLETE);
    assert_true(dlocki_replicas_accept(&replicas, 1, NOW));
    assert_false(dlocki_replicas_accept(&replicas, 0, NOW));
    assert_false(dlocki_count_is_due(&replicas, NOW + 4999));
    assert_true(dlocki_count_is_due(&replicas, NOW + 5000));
}

TEST(a_replica_that_only_the_electors_know_needs_them_to_vouch)
{
    dlocki_replicas replicas = DLOCK_INIT;
    count(&replicas, SOUND, 2, NOW);
    assert_false(dlocki_replicas_accept(&replicas, 1, NOW));
    assert_int_equal(replicas.missed_at, 0);
    assert_true(dlocki_count_is_due(&replicas, NOW + 1000));

    dlocki_replicas_hear(&replicas, DLOCKI_VOUCH_NONE, 2, NOW);
    assert_state(&replicas, NOW, MISSING);
    dlocki_replicas_hear(&replicas, DLOCKI_VOUCH_HEARD, 2, NOW);
    assert_true(dlocki_replicas_accept(&replicas, 1, NOW + 999));
    assert_false(dlocki_replicas_accept(&replicas, 0, NOW + 999));
    assert_false(dlocki_replicas_accept(&replicas, 1, NOW + 1000));
}

TEST(a_miss_ends_the_vouching_and_is_dated)
{
    dlocki_replicas replicas = DLOCK_INIT;
    count(&replicas, SOUND, 2, NOW);
    dlocki_replicas_hear(&replicas, DLOCKI_VOUCH_HEARD, 2, NOW);
    dlocki_replicas_confirm(&replicas, 0, NOW + 250);
    assert_state(&replicas, NOW + 250, MISSING);
    assert_int_equal(replicas.missed_at, NOW + 250);

    replicas = whole();
    count(&replicas, SILENT, 1, NOW + 9000);
    assert_int_equal(replicas.missed_at, NOW + 4000);

    replicas = whole();
    count(&replicas, NONE, 1, NOW + 5000);
    assert_int_equal(replicas.missed_at, NOW + 5000);

    replicas = (dlocki_replicas)DLOCK_INIT;
    count(&replicas, SILENT, 1, NOW);
    assert_int_equal(replicas.missed_at, NOW - 5000);
}

TEST(a_replica_that_no_elector_knows_is_missed_until_they_have_heard)
{
    dlocki_replicas replicas = DLOCK_INIT;
    count(&replicas, SOUND, 0, NOW);
    count(&replicas, NONE, 0, NOW + 5000);
    assert_state(&replicas, NOW + 5000, MISSING);
    dlocki_replicas_hear(&replicas, DLOCKI_VOUCH_UNSUSPECTING, 0, NOW + 5000);
    assert_state(&replicas, NOW + 6000, MISSING);
    dlocki_replicas_hear(&replicas, DLOCKI_VOUCH_HEARD, 0, NOW + 6000);
    assert_state(&replicas, NOW + 9000, COMPLETE);
}

TEST(a_slow_replica_is_tried_ever_less_often_and_is_no_new_miss)
{
    static const int64_t pauses[] = {1000, 2000, 4000, 8000, 16000, 16000};
    dlocki_replicas replicas = whole();
    int64_t now = NOW;
    for (size_t i = 0; i < COUNT(pauses); i++) {
        dlocki_replicas_confirm(&replicas, 0, now);
        assert_int_equal(replicas.missed_at, NOW);
        count(&replicas, SOUND, 1, now + pauses[i] - 1);
        assert_int_equal(replicas.wanted, 0);
        now += pauses[i];
        count(&replicas, SOUND, 1, now);
        assert_int_equal(replicas.wanted, 1);
    }

    dlocki_replicas_confirm(&replicas, 1, now);
    dlocki_replicas_confirm(&replicas, 0, now);
    assert_int_equal(replicas.missed_at, now);
    assert_int_equal(replicas.trial_at, now + 1000);
}

TEST(a_replica_that_has_returned_during_a_rest_is_trusted)
{
    dlocki_replicas replicas = DLOCK_INIT;
    count(&replicas, NONE, 1, NOW);
    count(&replicas, SOUND, 1, NOW + 60000);
    dlocki_replicas_confirm(&replicas, 0, NOW + 60250);
    assert_int_equal(replicas.missed_at, NOW + 60250);

    replicas = (dlocki_replicas)DLOCK_INIT;
    count(&replicas, NONE, 1, NOW);
    count(&replicas, SILENT, 1, NOW + 60000);
    assert_int_equal(replicas.missed_at, NOW + 55000);
}

TEST(a_replica_that_may_be_loading_is_only_on_trial)
{
    dlocki_replicas replicas = DLOCK_INIT;
    count(&replicas, HEAD(1) LINE(0, online, 0, 0) TAIL(140), 1, NOW);
    assert_false(dlocki_replicas_need_vouch(&replicas, NOW));
    dlocki_replicas_confirm(&replicas, 0, NOW + 250);
    assert_int_equal(replicas.missed_at, 0);
}

TEST(unsuspecting_electors_are_enough_unless_the_replica_may_be_cut_off)
{
    static const struct {
        const char *later;
        bool is_enough;
    } rows[] = {{NONE, true}, {AHEAD, true}, {SOUND, false}, {SILENT, false}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        dlocki_replicas replicas = whole();
        dlocki_replicas_confirm(&replicas, 0, NOW);
        dlocki_replicas_hear(&replicas, DLOCKI_VOUCH_UNSUSPECTING, 1, NOW);
        assert_state(&replicas, NOW, MISSING);

        count(&replicas, SOUND, 1, NOW);
        count(&replicas, rows[i].later, 1, NOW + 250);
        dlocki_replicas_hear(&replicas, DLOCKI_VOUCH_UNSUSPECTING, 1, NOW + 250);
        assert_int_equal(dlocki_replicas_accept(&replicas, 0, NOW + 250), rows[i].is_enough);
    }
}

int main(void)
{
    return run_suite();
}
