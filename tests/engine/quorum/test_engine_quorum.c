/* How each call on a quorum counts the servers' replies, and how a lock is kept and lost. */
#include "tests/engine/quorum/quorum.h"

/* Runs a check for 2 to 5 servers, and for each mixture of these letters, in a random order. */
static void for_each_mixture(const char *kinds, void (*check)(const char *servers))
{
    uint64_t seed = 1;
    int last = (int)strlen(kinds) - 1;
    for (int count = 2; count <= 5; count++) {
        int kind[5] = {0};
        for (int next = 0; next >= 0;) {
            char servers[6] = "";
            for (int i = 0; i < count; i++) {
                int j = (int)(random_next(&seed) % (uint64_t)(i + 1));
                servers[i] = servers[j];
                servers[j] = kinds[kind[i]];
            }
            check(servers);
            for (next = count - 1; next >= 0 && kind[next] == last; next--) {
            }
            for (int i = count - 1; next >= 0 && i >= next; i--) {
                kind[i] = kind[next] + 1;
            }
        }
    }
}

static const char *healthy(const char *servers)
{
    return &"....."[5 - strlen(servers)];
}

/* Only the lack of a majority makes a call wait until silent servers time out. */
static void check_result(const char *servers, struct call *call, int code)
{
    bool answer = within(code == DLOCK_OK ? SETTLE : code == DLOCK_BUSY ? PAUSE : BOUND, call);
    const dlock_error *why = dlock_why(&call->lock);
    if (call->told != 1 || why->code != code || answer != (code == DLOCK_OK)) {
        fail_msg("%s: ended %d, code %d, not %d: %s", servers, call->told, why->code, code,
                 why->text);
    }
    assert_code(&call->lock, code);
}

static void start_extend(struct call *call, int64_t lease_ms)
{
    call->told = 0;
    assert_true(dlock_extend_start(&call->lock, lease_ms, crowd_done, call));
}

/* -------------------------------------------------------------------------------------- acquire */

TEST(each_call_is_one_command_for_each_server_and_one_round_trip)
{
    dlock_factory *factory = quorum_begin(".....", 1);
    dlock_lock *lock = new_handle();
    works_again(factory, "k");
    run(SETTLE);
    int64_t began = the_world.now;
    the_world.log_count = 0;
    assert_yes(dlock_acquire(factory, lock, "k", ONCE), lock);
    assert_int_equal(dlock_remaining_ms(lock), VALID - TRIP);
    assert_int_equal(dlock_seat(lock), 0);
    assert_yes(dlock_extend(lock, 0), lock);
    assert_int_equal(dlock_remaining_ms(lock), VALID - TRIP);
    assert_yes(dlock_release(lock), lock);
    assert_no(dlock_release(lock), lock, DLOCK_LOST);
    assert_int_equal(the_world.now - began, 3 * TRIP);
    assert_string_equal(dlock_owner(lock), "");
    assert_int_equal(dlock_fence(lock), 0);
    assert_stored(".....");
    for (int i = 0; i < 5; i++) {
        assert_int_equal(several_seen(i, ANY_COMMAND), 3);
    }
    assert_int_equal(the_world.connects, 5);
    quorum_end();
}

static void check_acquire(const char *servers)
{
    quorum_begin(servers, 1);
    int code = letters(servers, ".") >= majority()    ? DLOCK_OK
               : letters(servers, ".h") >= majority() ? DLOCK_BUSY
                                                      : DLOCK_UNREACHABLE;
    check_result(servers, ask_for(0, ONCE), code);
    run(SETTLE);
    assert_int_equal(letters(stored("k"), "0"), code == DLOCK_OK ? letters(servers, ".") : 0);
    assert_int_equal(letters(stored("k"), "h"), letters(servers, "h"));
    quorum_end();
}

TEST(an_acquire_needs_a_majority_of_the_configured_servers)
{
    for_each_mixture(".hks", check_acquire);
    check_acquire("bb...");
    check_acquire("bb..b");
    check_acquire("r.r..");
    check_acquire("hksb.....");
    check_acquire("hksb....h");
}

TEST(a_call_ends_with_the_reply_that_decides_it)
{
    dlock_factory *factory = quorum_begin(".....", 1);
    dlock_lock *lock = new_handle();
    works_again(factory, "k");
    set_distances("09910", 10);   /* BUSY also needs the first server, which decides a split */
    int64_t began = the_world.now;
    assert_yes(dlock_acquire(factory, lock, "k", WITH(.no_fence = true)), lock);
    assert_int_equal(dlock_fence(lock), 0);
    assert_yes(dlock_extend(lock, 0), lock);
    assert_yes(dlock_release(lock), lock);
    strike("h..hh");
    assert_no(dlock_acquire(factory, lock, "k", ONCE), lock, DLOCK_BUSY);
    assert_int_equal(the_world.now - began, 4 * (20 + TRIP));
    run(2 * PAUSE);
    assert_stored("h..hh");
    quorum_end();
}

TEST(the_owner_is_that_of_a_server_that_granted_the_lock)
{
    struct call *call = quorum_holder("hk...", ONCE);
    int matches = 0;
    for (int i = 2; i < 5; i++) {
        matches += strcmp(world_holder(on(i), "k"), dlock_owner(&call->lock)) == 0;
    }
    assert_true(matches > 0);
    quorum_end();
}

TEST(a_grant_that_has_expired_does_not_count)
{
    works_again(quorum_begin("kk...", 1), "k");
    several_cut(4, ANY_SIDE);
    server_at(4)->delay_ms = 300;
    struct call *call = ask_for(0, &(dlock_options){.expiry_ms = 200});
    assert_false(within(BOUND, call));
    assert_int_equal(call->told, 1);
    assert_int_not_equal(dlock_why(&call->lock)->code, DLOCK_OK);
    quorum_end();
}

TEST(a_hung_minority_costs_no_time_and_a_bounded_number_of_debts)
{
    dlock_factory *factory = quorum_begin(".....", 1);
    works_again(factory, "k");
    strike("s..s.");
    for (int i = 0; i < 3 * DLOCK_DEBT_MAX; i++) {
        assert_in_range(pair_ms(factory, "k"), 0, 2 * TRIP);
        assert_in_range(stats_of(factory).debts, 0, 2 * (DLOCK_DEBT_MAX + 1));
        run(10);
    }
    strike("+..+.");
    run(BOUND);
    assert_int_equal(stats_of(factory).debts, 0);
    holder_in(0, ONCE);
    assert_stored("00000");
    quorum_end();
}

TEST(the_first_attempt_after_a_server_has_returned_waits_for_its_vote)
{
    for (int stopped = 0; stopped <= 1; stopped++) {
        dlock_factory *factory = quorum_begin(stopped ? "s.." : "k..", 1);
        set_distances("100", 2);
        for (int i = 0; i < 3; i++) {
            works_again(factory, "k");
            strike(i == 1 ? "+h." : "...");
            world_sleep(&the_world, LEASE);
        }
        quorum_end();
    }
}

TEST(a_hung_majority_is_unreachable_within_the_command_timeout)
{
    works_again(quorum_begin(".....", 1), "k");
    strike("s.s.s");
    struct call *call = ask_for(0, ONCE);
    assert_fails(REPLY + 1, call, DLOCK_UNREACHABLE);
    quorum_end();
}

static void check_fail_open(const char *servers)
{
    quorum_begin(servers, 1);
    struct call *call = ask_for(0, WITH(.fail_open = true));
    bool granted = letters(servers, ".") >= majority();
    bool degraded = !granted && letters(servers, "h") == 0;
    if (within(BOUND, call) != (granted || degraded) ||
        dlock_is_degraded(&call->lock) != degraded) {
        fail_msg("%s: answer %d: %s", servers, call->answer, dlock_why(&call->lock)->text);
    }
    if (degraded) {
        assert_int_equal(dlock_fence(&call->lock), 0);
        assert_yes(dlock_extend(&call->lock, 0), &call->lock);
        assert_yes(dlock_release(&call->lock), &call->lock);
    }
    quorum_end();
}

TEST(fail_open_needs_a_silent_majority_and_no_sign_of_a_holder)
{
    for_each_mixture(".hks", check_fail_open);
    quorum_begin("rrr..", 1);
    struct call *call = ask_for(0, WITH(.fail_open = true));
    assert_fails(SETTLE, call, DLOCK_REFUSED);
    quorum_end();
}

TEST(a_call_that_only_a_minority_has_refused_is_unreachable)
{
    quorum_begin("rkk..", 1);
    struct call *call = ask_for(0, ONCE);
    assert_fails(SETTLE, call, DLOCK_UNREACHABLE);
    quorum_end();
}

TEST(a_wait_that_ends_during_an_attempt_uses_the_replies_so_far)
{
    static const struct {
        const char *servers;
        int code;
    } scenes[] = {{"sss..", DLOCK_OK}, {"sssh.", DLOCK_UNREACHABLE}, {"ssh..", DLOCK_TIMEOUT}};
    for (size_t i = 0; i < COUNT(scenes); i++) {
        quorum_begin(scenes[i].servers, 1);
        check_result(scenes[i].servers, ask_for(0, WITH(.fail_open = true, .wait_ms = SETTLE)),
                     scenes[i].code);
        quorum_end();
    }
}

TEST(a_silent_minority_never_makes_a_lock_degraded)
{
    quorum_begin("ss...", 1);
    for (int i = 0; i < 8; i++) {
        struct call *call = holder_in(0, WITH(.fail_open = true));
        assert_false(dlock_is_degraded(&call->lock));
        run(i * PAUSE);
        crowd_pass_on(call);
    }
    quorum_end();
}

/* --------------------------------------------------------------------------- extend and release */

static int code_for_holder(const char *servers)
{
    return letters(servers, ".") >= majority()     ? DLOCK_OK
           : letters(servers, ".ks") >= majority() ? DLOCK_UNREACHABLE
                                                   : DLOCK_LOST;
}

static struct call *struck_holder(const char *servers)
{
    struct call *call = quorum_holder(healthy(servers), ONCE);
    strike(servers);
    if (code_for_holder(servers) == DLOCK_LOST) {
        dismiss_judge();
    }
    return call;
}

static void check_extend(const char *servers)
{
    struct call *call = struck_holder(servers);
    int code = code_for_holder(servers);
    start_extend(call, 2 * LEASE);
    check_result(servers, call, code);
    run(BOUND);
    assert_int_equal(dlock_is_acquired(&call->lock), code != DLOCK_LOST);
    assert_int_equal(dlock_remaining_ms(&call->lock) > LEASE, code == DLOCK_OK);
    assert_int_equal(call->lost, 0);
    quorum_end();
}

TEST(an_extend_is_lost_only_if_no_majority_can_have_the_lock)
{
    for_each_mixture(".dks", check_extend);
}

/* A server that was down during the acquire gets no extend, so it cannot fail one. */
TEST(an_error_counts_enough_servers_to_explain_the_lack_of_a_majority)
{
    static const struct {
        const char *before_acquire;
        const char *before_extend;
        const char *text;
    } rows[] = {
        {"...", "kk.", "2 of 3 servers failed, and 2 must agree. "},
        {"k..", ".k.", "1 of 3 servers failed, 1 more did not hold the lock, and 2 must agree. "},
        {"kh...", "..k..", "1 of 5 servers failed, 2 more did not hold the lock, and 3 must"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        dlock_lock *lock = &quorum_holder(rows[i].before_acquire, ONCE)->lock;
        run(SETTLE);
        strike(rows[i].before_extend);
        assert_no(dlock_extend(lock, 0), lock, DLOCK_UNREACHABLE);
        assert_mentions(dlock_why(lock)->text, rows[i].text);
        quorum_end();
    }
}

static void check_release(const char *servers)
{
    struct call *call = struck_holder(servers);
    crowd_release(call);
    assert_false(dlock_is_acquired(&call->lock));
    check_result(servers, call, code_for_holder(servers));
    run(SETTLE);
    assert_int_equal(letters(stored("k"), "0"), letters(servers, "ks"));
    quorum_end();
}

TEST(a_release_is_lost_only_if_no_majority_can_have_had_the_lock)
{
    for_each_mixture(".dks", check_release);
}

TEST(a_late_reply_to_one_extend_does_not_count_for_the_next)
{
    dlock_lock *lock = &quorum_holder(".....", ONCE)->lock;
    set_distances("11000", 50);
    assert_yes(dlock_extend(lock, LEASE), lock);
    strike("...kk");
    assert_yes(dlock_extend(lock, 3 * LEASE), lock);
    assert_true(dlock_remaining_ms(lock) > 2 * LEASE);
    quorum_end();
}

TEST(a_grant_that_comes_after_the_acquire_has_ended_still_counts)
{
    quorum_begin(".....", 1);
    set_distances("11000", 50);
    dlock_lock *lock = &holder_in(0, ONCE)->lock;
    run(PAUSE);
    strike("...kk");
    assert_yes(dlock_extend(lock, 2 * LEASE), lock);
    assert_yes(dlock_release(lock), lock);
    quorum_end();
}

TEST(a_failed_release_can_be_repeated)
{
    for (int pause = 0; pause <= BOUND; pause += BOUND) {
        dlock_lock *lock = &struck_holder("kkk..")->lock;
        assert_no(dlock_release(lock), lock, DLOCK_UNREACHABLE);
        assert_in_range(promised_lapse(lock), world_lease(on(0), "k"), LEASE + BOUND);
        assert_null(strstr(strstr(dlock_why(lock)->text, "expires in") + 1, "expires in"));
        assert_no(dlock_release(lock), lock, DLOCK_UNREACHABLE);
        assert_int_equal(stats_of(the_crowd.factories[0]).debts, 3);
        strike("+++..");
        run(pause);
        assert_yes(dlock_release(lock), lock);
        assert_true(letters(stored("k"), ".") >= majority());
        run(RECONNECT);
        assert_stored(".....");
        quorum_end();
    }
}

TEST(a_repeated_release_does_not_wait_for_the_debts_of_other_keys)
{
    dlock_lock *lock = &quorum_holder("...", ONCE)->lock;
    struct call *others[] = {crowd_take(&the_crowd, 0, "a", ONCE),
                             crowd_take(&the_crowd, 0, "kk", ONCE)};
    strike("kk.");
    assert_no(dlock_release(lock), lock, DLOCK_UNREACHABLE);
    strike("++.");
    run(RECONNECT);
    strike("kk.");
    crowd_pass_on(others[0]);
    crowd_pass_on(others[1]);
    assert_yes(dlock_release(lock), lock);
    quorum_end();
}

TEST(a_handle_is_free_after_any_release)
{
    static const char *const scenes[] = {".....", "ss...", "kkk..", "sss.."};
    for (size_t i = 0; i < 2 * COUNT(scenes); i++) {
        dlock_lock *lock = calloc(1, sizeof *lock);
        hold(quorum_begin(".....", 1), lock);
        strike(scenes[i / 2]);
        (void)(i % 2 == 0 ? dlock_release(lock) : dlock_release_start(lock, NULL, NULL));
        memset(lock, 0xff, sizeof *lock);
        free(lock);
        strike("+++++");
        run(BOUND);
        assert_stored(".....");
        quorum_end();
    }
}

/* No later call drives the factory, so the call itself has to send the releases. */
TEST(a_blocking_call_leaves_nothing_on_the_slower_servers)
{
    dlock_factory *factory = quorum_begin(".....", 1);
    dlock_lock *lock = new_handle();
    works_again(factory, "k");
    set_distances("11000", 50);
    works_again(factory, "k");
    world_sleep(&the_world, PAUSE);
    assert_string_equal(stored("k"), ".....");
    strike("..hhh");
    assert_no(dlock_acquire(factory, lock, "k", ONCE), lock, DLOCK_BUSY);
    world_sleep(&the_world, PAUSE);
    assert_string_equal(stored("k"), "..hhh");
    quorum_end();
}

/* Their replies wait in the sockets, or their connections are not even ready. */
TEST(an_extend_can_use_the_servers_that_were_too_slow_for_a_blocking_acquire)
{
    for (int i = 0; i < 6; i++) {
        dlock_factory *factory = quorum_begin(".....", 1);
        dlock_lock *lock = new_handle();
        if (i % 3 == 0) {
            works_again(factory, "k");
        }
        server_at(0)->delay_ms = server_at(1)->delay_ms = i % 3 == 1 ? SETTLE : 0;
        set_distances("11000", 5);
        assert_yes(dlock_acquire(factory, lock, "k", i < 3 ? ONCE : PATIENT), lock);
        world_sleep(&the_world, 2 * BOUND);
        strike("...kk");
        assert_yes(dlock_extend(lock, 0), lock);
        assert_yes(dlock_release(lock), lock);
        quorum_end();
    }
}

TEST(release_after_sets_the_lease_on_every_server)
{
    for (int delay = LEASE / 10; delay <= 2 * LEASE; delay *= 20) {
        dlock_lock *lock = &quorum_holder(".....", RENEWED)->lock;
        set_distances("10001", 5);
        assert_yes(dlock_release_after(lock, delay), lock);
        assert_false(dlock_is_acquired(lock));
        run(delay - 2 * SETTLE);
        assert_stored("00000");
        run(SETTLE);
        assert_stored(".....");
        quorum_end();
    }
}

TEST(a_failed_release_after_keeps_the_lock_with_the_shorter_validity)
{
    dlock_lock *lock = &struck_holder("kkk..")->lock;
    assert_no(dlock_release_after(lock, LEASE / 2), lock, DLOCK_UNREACHABLE);
    assert_in_range(dlock_remaining_ms(lock), 1, LEASE / 2);
    strike("+++..");
    run(RECONNECT);
    assert_yes(dlock_release(lock), lock);
    quorum_end();
}

TEST(a_forgotten_lock_is_neither_renewed_nor_released)
{
    quorum_begin(".....", 2);
    dlock_forget(&holder_in(1, RENEWED)->lock);
    int served = the_world.served;
    run(LEASE / 2);
    assert_int_equal(stats_of(the_crowd.factories[1]).held, 0);
    close_factory(1);
    assert_stored("hhhhh");
    assert_int_equal(the_world.served, served);
    run(LEASE / 2);
    quorum_end();
}

/* ----------------------------------------------------------------------------- renewal and loss */

TEST(a_lock_expires_with_its_validity)
{
    struct call *call = quorum_holder(".....", ONCE);
    int64_t ends = the_world.now + dlock_remaining_ms(&call->lock);
    run(LEASE);
    assert_int_equal(call->lost, 1);
    assert_int_equal(call->lost_at, ends);
    assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_LOST);
    hold(call->factory, &call->lock);   /* without on_lost, no timer watches it */
    run(LEASE);
    assert_code(&call->lock, DLOCK_LOST);
    assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
    quorum_end();
}

/* Server 2 is granted late. The other locks make the factory look for a record to reuse. */
TEST(an_expired_lock_is_remembered_while_a_server_still_has_it)
{
    static dlock_lock others[2 * DLOCKI_RECORDS];
    dlock_factory *factory = quorum_begin("..h", 1);
    dlock_lock *lock = new_handle();
    assert_yes(dlock_acquire(factory, lock, "k", ONCE), lock);
    assert_yes(dlock_extend(lock, 0), lock);
    for (size_t i = 0; i < COUNT(others); i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "other%d", (int)i);
        assert_yes(dlock_acquire(factory, &others[i], key, NULL), &others[i]);
        if (i == DLOCKI_RECORDS) {
            run(LEASE * 3 / 4);
            strike("..f");
            run(LEASE * 3 / 4);
        }
    }
    assert_stored("..0");
    assert_no(dlock_release(lock), lock, DLOCK_LOST);
    assert_stored("...");
    quorum_end();
}

TEST(a_lock_with_a_margin_is_left_to_expire)
{
    for (int renew = 0; renew <= 1; renew++) {
        struct call *call = quorum_holder(".....", WITH(.margin_ms = 3000, .auto_renew = renew));
        int64_t valid_ms = (renew ? RENEWED_VALID : VALID) - 3000;
        assert_in_range(dlock_remaining_ms(&call->lock), valid_ms - 2 * SETTLE, valid_ms);
        strike("kkk..");
        run(LEASE - 3000);
        assert_int_equal(call->lost, 1);
        strike("+++..");
        run(3000 - PAUSE);
        assert_stored("00000");
        run(LEASE);
        quorum_end();
    }
}

static void check_renewal(const char *servers)
{
    struct call *call =
        quorum_holder(healthy(servers), &(dlock_options){.expiry_ms = 1500, .auto_renew = true});
    bool kept = letters(servers, ".") >= majority();
    strike(servers);
    dismiss_judge();
    run(letters(servers, ".ks") < majority() ? 500 : 1500);
    if (call->lost != !kept) {
        fail_msg("%s: on_lost ran %d times", servers, call->lost);
    }
    assert_code(&call->lock, kept ? DLOCK_OK : DLOCK_LOST);
    quorum_end();
}

TEST(a_renewed_lock_lasts_as_long_as_a_majority_has_it)
{
    for_each_mixture(".hks", check_renewal);
    check_renewal("d.d.d");
}

TEST(a_lost_lock_says_why_and_is_released_on_the_other_servers)
{
    struct call *call = quorum_holder(".....", RENEWED);
    strike("..kkk");
    run(LEASE);
    assert_mentions(dlock_why(&call->lock)->text, "refuse");
    strike("..+++");
    assert_stored(".....");
    run(LEASE);
    assert_stored(".....");
    assert_int_equal(call->lost, 1);
    quorum_end();
}

TEST(auto_renew_acquires_the_missing_servers)
{
    static const char *const scenes[][2] = {
        {"kk...", "++..."}, {"hh...", "ff..."}, {"ss...", "++..."}, {"rr...", "++..."}};
    for (size_t i = 0; i < 2 * COUNT(scenes); i++) {
        struct call *call =
            quorum_holder(scenes[i / 2][0], WITH(.auto_renew = true, .no_queue = i % 2));
        run(LEASE);
        assert_in_range(several_seen(0, ASK), 0, 2 + 4);   /* one for each renewal */
        strike(scenes[i / 2][1]);
        run(LEASE / 4 + RECONNECT);
        assert_stored("00000");
        strike("..kk.");
        run(2 * LEASE);
        assert_int_equal(dlock_fence(&call->lock), call->fence);
        assert_yes(dlock_release(&call->lock), &call->lock);
        quorum_end();
    }
}

TEST(a_renewed_lock_survives_a_rolling_restart_while_a_client_waits)
{
    struct call *holder = quorum_holder("...", RENEWED);
    struct call *waiter = waiting_in(1, PATIENT);
    for (int i = 0; i < 3; i++) {
        server_strike(i, 'y');
        run(DLOCK_DEFAULT_ABSTAIN_MS + LEASE);
        assert_stored("000");
    }
    assert_hands_over(SETTLE, holder, waiter);
    quorum_end();
}

/* The holder cannot ask server 2, so it cannot tell whether the lock was removed there, too. */
TEST(extends_do_not_rebuild_a_lock_that_was_broken)
{
    struct call *call = quorum_holder("...hh", ONCE);
    dismiss_judge();
    assert_true(dlock_break(the_crowd.factories[1], "k", 0, NULL));
    works_again(the_crowd.factories[1], "k");
    strike("..k..");
    set_distances("11000", 5);
    for (int i = 0; i < 3; i++) {
        assert_false(dlock_extend(&call->lock, 0));
    }
    quorum_end();
}

TEST(a_server_that_is_acquired_after_the_validity_has_ended_does_not_count)
{
    struct call *call = quorum_holder("..h", ONCE);
    strike(".kf");
    run(LEASE / 2);
    world_find(on(0), "k")->ends += LEASE;   /* its clock is slow */
    set_distances("001", 200);
    run(dlock_remaining_ms(&call->lock) - SETTLE);
    assert_false(dlock_extend(&call->lock, 0));
    quorum_end();
}

/* The holder is paused meanwhile, and still queues on server 2. */
TEST(a_release_reports_the_loss_if_another_client_had_the_lock_in_between)
{
    struct call *call = quorum_holder("..h", WITH(.wait_ms = LEASE));
    assert_queued("001");
    world_find(on(0), "k")->ends += LEASE;   /* its clock is slow */
    the_world.now += LEASE;

    strike(".h.");
    assert_string_equal(stored("k"), "0hh");
    strike(".ff");
    assert_string_equal(stored("k"), "0.0");

    assert_false(dlock_release(&call->lock));
    assert_int_equal(dlock_why(&call->lock)->code, DLOCK_LOST);
    assert_stored("...");
    quorum_end();
}

TEST(the_validity_shrinks_when_the_server_with_a_longer_lease_loses_the_lock)
{
    struct call *call = quorum_holder("...", WITH(.auto_renew = true, .margin_ms = 1000));
    outlast_short_hold();
    strike("..k");
    assert_yes(dlock_extend(&call->lock, 3 * LEASE), &call->lock);
    dismiss_judge();
    ghost_run(on(0), SCRIPT_TEXT(BREAK), "k", "", "");
    run(SETTLE);
    judge_holder(call);
    strike("..+");
    run(LEASE);
    assert_true(dlock_is_acquired(&call->lock));
    quorum_end();
}

/* Server 2 has missed a long extend, and server 0 then loses the lock. */
TEST(a_short_extend_keeps_the_validity_when_another_majority_confirms_it)
{
    static const char *const distances[] = {"000", "011", "100"};
    for (size_t i = 0; i < 2 * COUNT(distances); i++) {
        struct call *call = quorum_holder("...", WITH(.margin_ms = i % 2 != 0 ? 500 : 0));
        strike("..k");
        assert_yes(dlock_extend(&call->lock, 3 * LEASE), &call->lock);
        int64_t ends = the_world.now + dlock_remaining_ms(&call->lock);
        dismiss_judge();
        strike("d.+");
        run(RECONNECT);
        set_distances(distances[i / 2], 5);
        assert_yes(dlock_extend(&call->lock, 1000), &call->lock);
        run(PAUSE);
        assert_int_equal(the_world.now + dlock_remaining_ms(&call->lock), ends);
        judge_holder(call);
        quorum_end();
    }
}

/* A delayed release may still run on server 2, so no long lease can rely on that server. */
static struct call *long_holder_with_a_stray_release(void)
{
    struct call *call = quorum_holder("...", ONCE);
    strike("rr.");
    several_fault(2, FAULT_DEAF, EXTEND);
    assert_false(dlock_release_after(&call->lock, LEASE));
    strike("++k");
    assert_yes(dlock_extend(&call->lock, 3 * LEASE), &call->lock);
    return call;
}

TEST(an_extend_keeps_the_validity_that_the_other_servers_cover)
{
    struct call *call = long_holder_with_a_stray_release();
    int64_t ends = the_world.now + dlock_remaining_ms(&call->lock);
    strike("..+");
    run(RECONNECT);
    for (int i = 0; i < 2; i++) {
        assert_yes(dlock_extend(&call->lock, 0), &call->lock);
        assert_true(the_world.now + dlock_remaining_ms(&call->lock) >= ends);
    }
    assert_yes(dlock_release(&call->lock), &call->lock);
    quorum_end();
}

/* The renewal is the holder's check after a lost connection. */
TEST(a_renewal_covers_the_validity_on_a_server_that_has_missed_an_extend)
{
    const dlock_options renewed = {.expiry_ms = LEASE, .auto_renew = true};
    struct call *call = quorum_holder("...", &renewed);
    run(RECONNECT);
    strike("..k");
    assert_yes(dlock_extend(&call->lock, 3 * LEASE), &call->lock);

    strike("k.+");
    run(2 * RECONNECT);
    assert_in_range(world_lease(on(2), "k"), dlock_remaining_ms(&call->lock), 3 * LEASE);
    assert_yes(dlock_release(&call->lock), &call->lock);
    quorum_end();
}

TEST(an_extend_fails_if_it_cannot_keep_the_validity)
{
    struct call *call = long_holder_with_a_stray_release();
    dismiss_judge();
    strike("d.+");
    run(RECONNECT);
    assert_no(dlock_extend(&call->lock, 3 * LEASE), &call->lock, DLOCK_UNREACHABLE);
    assert_in_range(dlock_remaining_ms(&call->lock), LEASE / 2, LEASE);
    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    assert_yes(dlock_release(&call->lock), &call->lock);
    quorum_end();
}

TEST(a_renewal_that_gets_no_reply_is_repeated_in_time)
{
    struct call *call =
        quorum_holder("..k", &(dlock_options){.expiry_ms = 900, .auto_renew = true});
    several_fault(0, FAULT_DEAF, EXTEND);
    run(2 * 900);
    assert_int_equal(call->lost, 0);
    quorum_end();
}

TEST(max_hold_ms_counts_from_the_acquire_on_every_server)
{
    struct call *call = quorum_holder("kk...", WITH(.auto_renew = true, .max_hold_ms = 3 * LEASE));
    run(LEASE);
    strike("++...");
    run(LEASE / 2);
    strike("..dd.");
    run(3 * LEASE / 2);
    assert_int_equal(call->lost, 0);
    run(LEASE);
    assert_int_equal(call->lost, 1);
    assert_mentions(dlock_why(&call->lock)->text, "max_hold_ms");
    assert_stored(".....");
    quorum_end();
}

TEST(a_holder_that_was_paused_beyond_its_validity_does_not_get_the_lock_back)
{
    for (int at = 0; at < 6; at++) {
        struct call *call = quorum_holder(".....", RENEWED);
        seen_next(EXTEND);
        world_sleep(&the_world, dlock_remaining_ms(&call->lock) + at * 1000);
        run(SETTLE);
        assert_int_equal(call->lost, 1);
        assert_stored(".....");
        quorum_end();
    }
}

/* ------------------------------------------------------------------------------- a blocked loop */

TEST(fail_open_does_not_apply_if_a_blocked_loop_reads_the_replies_late)
{
    works_again(quorum_begin("hhh", 1), "other");
    struct call *call = ask_for(0, WITH(.fail_open = true));
    world_sleep(&the_world, BOUND + 1);
    assert_fails(0, call, DLOCK_BUSY);
    quorum_end();
}

TEST(a_release_succeeds_if_a_blocked_loop_reads_the_replies_late)
{
    struct call *call = quorum_holder("...", ONCE);
    crowd_release(call);
    world_sleep(&the_world, BOUND + 1);
    assert_succeeds(0, call);
    quorum_end();
}

TEST(a_quorum_renews_a_lock_without_a_lease)
{
    dlock_factory *factory = quorum_begin("...", 1);
    dlock_lock *lock = new_handle();
    assert_yes(dlock_acquire(factory, lock, "k", NULL), lock);
    assert_int_equal(dlock_remaining_ms(lock), 26998 - TRIP);
    run(99);
    assert_int_equal(the_world.connects, 3);
    run(SETTLE);
    assert_int_equal(world_inbox_count(&the_world), 3);

    strike("k..");
    run(180000);
    assert_yes(dlock_release(lock), lock);
    quorum_end();
}

TEST(a_quorum_notices_a_break_during_the_first_100_ms_after_the_subscription)
{
    struct call *holder = quorum_holder("...", &(dlock_options){0});
    dismiss_judge();
    assert_true(dlock_break(the_crowd.factories[1], "k", 0, NULL));
    run(holder->told_at + 100 + SETTLE - the_world.now);
    assert_int_equal(holder->lost, 1);
    quorum_end();
}

TEST(an_invalid_delay_ends_the_default_renewals_of_a_quorum)
{
    struct call *holder = quorum_holder("...", &(dlock_options){0});
    int64_t ends = the_world.now + dlock_remaining_ms(&holder->lock);
    assert_no(dlock_release_after(&holder->lock, 0), &holder->lock, DLOCK_ARGUMENT);
    run(DLOCK_DEFAULT_EXPIRY_MS);
    assert_int_equal(holder->lost_at, ends);
    assert_stored("...");
    quorum_end();
}

int main(void)
{
    return run_suite();
}
