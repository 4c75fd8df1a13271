/* dlock::factory, dlock::lock, dlock::options and acquire_all. */
#ifndef CXX_LOCKS_H
#define CXX_LOCKS_H

#include "tests/cxx/scene.h"

static_assert(std::is_nothrow_move_constructible<dlock::lock>::value, "for vectors");
static_assert(!std::is_copy_constructible<dlock::lock>::value, "a lock has one owner");
static_assert(!std::is_convertible<int, dlock::detail::milliseconds>::value, "a time has a unit");

TEST(a_lock_is_released_at_the_end_of_its_block)
{
    const dlock::factory locks = s.open();
    const std::string key = "orders:42";
    if (dlock::lock lock = locks.acquire(key, dlock::options().expiry(std::chrono::seconds(100)))) {
        CHECK(lock.fence() > 0 && lock.seat() == 0 && !lock.error() && !lock.is_degraded());
        CHECK(s.lease("orders:42") > 60000 && lock.remaining() > ms(60000));
        CHECK(lock.error() == DLOCK_OK && strncmp(lock.owner(), "dl1-", 4) == 0);
        CHECK(lock.key() == key);
        const dlock::lock second = locks.acquire(key);
        CHECK(!second && second.error() == DLOCK_BUSY && mentions(second.why(), "same factory"));
        CHECK(lock.extend(std::chrono::hours(1)) && s.lease("orders:42") > 3000000);
        CHECK(lock.extend());
    } else {
        CHECK(false);
    }
    CHECK(!s.has("orders:42"));
    dlock::lock lock = locks.acquire(key);
    CHECK(lock.release() && !lock && !lock.release() && lock.error() == DLOCK_LOST);
    lock = locks.acquire(key);
    CHECK(lock.release_after(std::chrono::hours(1)) && s.lease("orders:42") > 3000000);
}

/* The server stalls until the call has failed, and then applies the delay. */
inline void delay_arrives_late(scene &s, dlock::lock &lock)
{
    CHECK(kill(s.server.pid, SIGSTOP) == 0);
    CHECK(!lock.release_after(std::chrono::hours(1)) && lock.error() == DLOCK_UNREACHABLE);
    CHECK(kill(s.server.pid, SIGCONT) == 0);
    SOON(s.lease(lock.key()) > 3000000);
}

inline dlock::factory impatient_factory(scene &s)
{
    dlock_config config = DLOCK_INIT;
    config.connect_timeout_ms = config.command_timeout_ms = 400;
    config.abstain_ms = DLOCK_NO_ABSTAIN;
    return dlock::factory(s.server.url, config);
}

TEST(a_destructor_keeps_a_delay)
{
    const dlock::factory locks = impatient_factory(s);
    for (const std::string key : {"plain", "extended"}) {
        {
            dlock::lock lock = locks.acquire(key, patient());
            SOON(lock.extend());   /* loads the script */
            delay_arrives_late(s, lock);
            SOON(key == "plain" || lock.extend());
        }
        CHECK(locks.acquire("other", patient()).release());   /* after any release of `key` */
        CHECK(s.lease(key.c_str()) > 3000000);
    }
}

TEST(only_an_explicit_release_of_a_group_ends_a_delay)
{
    enum end { DESTROYED, REPLACED, RELEASED };
    const dlock::factory locks = impatient_factory(s);
    for (const end how : {DESTROYED, REPLACED, RELEASED}) {
        {
            dlock::lock_group group = locks.acquire_all({"a", "b"}, patient());
            SOON(group[1].extend());
            delay_arrives_late(s, group[1]);
            if (how == REPLACED) {
                group = dlock::lock_group();
            } else if (how == RELEASED) {
                (void)group.release();
            }
        }
        SOON(!s.has("a") && s.has("b") == (how != RELEASED));
        s.remove("b");
    }
}

TEST(a_degraded_group_gives_the_reason_of_a_single_lock)
{
    const dlock::factory nowhere(std::string(s.server.url) + ".none");
    const dlock::lock_group group =
        nowhere.acquire_all({"c", "a", "b"}, dlock::options().fail_open());
    CHECK(group && !group.error() && mentions(group.why(), ".none"));

    const dlock::factory locks = impatient_factory(s);
    CHECK(locks.acquire_all({"x", "y"}, patient()).why().text[0] == '\0');
    CHECK(kill(s.server.pid, SIGSTOP) == 0);
    const dlock::lock_group silent =
        locks.acquire_all({"c", "a", "b"}, dlock::options().fail_open());
    CHECK(kill(s.server.pid, SIGCONT) == 0);
    CHECK(silent && &silent.why() == &silent[1].why());
}

TEST(a_job_runs_once)
{
    const dlock::factory locks = s.open();
    const std::string id = "v1";
    dlock::lock lock = locks.acquire("k", dlock::options().expiry(ms(AMPLE_MS)));
    CHECK(lock.once_begin(id, std::chrono::hours(1)) == 1);
    CHECK(lock.once_finish("v1", std::chrono::hours(1)) && s.lease("{k}:once:v1") > 3000000);
    CHECK(lock.once_begin(id, ms(0)) == 0);
    for (const std::string &invalid : {std::string(), std::string(72, 'x'), id + '\0'}) {
        CHECK(lock.once_begin(invalid, ms(0)) == -1 && lock.error() == DLOCK_ARGUMENT);
    }
    CHECK(lock.once_begin(std::string(71, 'x'), ms(0)) == 1);
    CHECK(!lock.once_finish(nullptr, ms(0)) && lock);
}

TEST(locks_move_and_outlive_their_factory)
{
    std::vector<dlock::lock> all;
    {
        dlock::factory first = s.open();
        const dlock::factory locks = std::move(first);
        for (int i = 0; i < 100; i++) {
            // NOLINTNEXTLINE(performance-inefficient-vector-operation): the growth moves the locks
            all.push_back(locks.acquire(std::to_string(i)));
        }
        all[0] = std::move(all[1]);
        CHECK(all[0] && !all[1] && !s.has("0") && s.has("1"));
        all.pop_back();
        CHECK(all.back() && !s.has("99") && s.has("98"));
    }
    CHECK(!all.back() && mentions(all.back().why(), "closed") && !s.has("98"));
}

TEST(keys_and_labels_are_taken_as_they_are)
{
    const dlock::factory locks = s.open();
    const auto how = dlock::options().label(std::string("a label that is gone at once"));
    const dlock::lock binary = locks.acquire(std::string("a\0b", 3));
    const dlock::lock labelled = locks.acquire("a", how);
    dlock_info info;
    CHECK(binary && labelled && dlock_inspect(locks.get(), "a", 0, &info, nullptr));
    CHECK(strcmp(info.label, "a label that is gone at once") == 0);
#if __cplusplus >= 201703L
    const dlock::lock part = locks.acquire(std::string_view("part of it", 4));
    CHECK(part && s.has("part"));
    CHECK(locks.acquire(std::string_view("not this").substr(0, 0)).error() == DLOCK_ARGUMENT);
#endif
    CHECK(mentions(locks.acquire(static_cast<const char *>(nullptr)).why(), "NULL"));
    for (const std::string &label : {std::string(65, 'x'), std::string("a\0b", 3)}) {
        CHECK(mentions(locks.acquire("b", dlock::options().label(label)).why(), "label"));
    }
}

TEST(the_error_for_a_lease_of_zero_does_not_advise_zero)
{
    const dlock::factory locks = s.open();
    const dlock::lock refused = locks.acquire("k", dlock::options().expiry(ms(0)));
    CHECK(mentions(refused.why(), "must be 3 ms to 30 days"));

    dlock::lock held = locks.acquire("k");
    CHECK(!held.extend(ms(0)) && mentions(held.why(), "must be 3 ms to 30 days"));
    CHECK(!mentions(refused.why(), " 0 ") && !mentions(held.why(), " 0 "));
}

TEST(no_duration_turns_into_a_default_or_into_forever)
{
    const dlock::factory locks = s.open();
    const auto code = [&](const dlock::options &how) { return locks.acquire("k", how).error(); };
    CHECK(code(dlock::options().expiry(ms(0))) == DLOCK_ARGUMENT);
    CHECK(code(dlock::options().expiry(std::chrono::hours::max())) == DLOCK_ARGUMENT);
    CHECK(!code(dlock::options().wait(std::chrono::hours::max())));
    s.occupy("k");
    CHECK(code(dlock::options().wait(ms(-1))) == DLOCK_BUSY);
    CHECK(code(dlock::options().wait(std::chrono::duration<double>(ms(SHORT_MS)))) ==
          DLOCK_TIMEOUT);
    CHECK(dlock::detail::milliseconds(std::chrono::nanoseconds(1)).count == 1);
    const int64_t before = server_scripts(&s.server);
    CHECK(code(dlock::options().retries(3).retry_delay(ms(0)).retry_jitter(ms(1)).no_queue()) ==
          DLOCK_BUSY);
    CHECK(server_scripts(&s.server) == before + 4);
}

TEST(every_option_reaches_the_library)
{
    const dlock::factory locks = s.open();
    const dlock::lock seat = locks.acquire("seats", dlock::options().holders(2));
    const dlock::lock reader = locks.acquire("config", dlock::options().shared());
    const dlock::lock bare = locks.acquire("bare", dlock::options().no_fence().margin(ms(10000)));
    CHECK(seat.seat() == 0 && locks.acquire("seats", dlock::options().holders(2)).seat() == 1);
    CHECK(reader && reader.seat() == -1);
    CHECK(bare && bare.fence() == 0 && bare.remaining() <= ms(27000 - 10000));
    const auto renewed = dlock::options().expiry(ms(3 * SHORT_MS)).renew();
    const dlock::lock kept = locks.acquire("kept", renewed);
    const dlock::lock limited = locks.acquire("limited", dlock::options(renewed).max_hold(ms(0)));
    SOON(!limited);
    CHECK(kept);
    dlock_options in_c = DLOCK_INIT;
    in_c.fail_open = true;
    const dlock::factory nowhere(std::string(s.server.url) + ".none");
    CHECK(nowhere.acquire("k", in_c).is_degraded());
    CHECK(nowhere.acquire("k", dlock::options().fail_open()).is_degraded());
}

TEST(a_factory_that_failed_says_why)
{
    std::error_code code;
    const dlock::factory locks("redis://127.0.0.1:port", code);
    CHECK(!locks && code == DLOCK_ARGUMENT && mentions(locks.why(), "port"));
    CHECK(mentions(locks.acquire("k").why(), "port"));
    CHECK(mentions(locks.acquire_all({"a", "b"}).why(), "port"));
    CHECK(mentions(locks.acquire_async("k").future().get().why(), "port"));
    dlock::mutex m(locks, "k");
    CHECK(!m.try_lock() && mentions(m.why(), "port"));
    CHECK(!dlock::factory(static_cast<const char *>(nullptr), code) && code == DLOCK_ARGUMENT);
    try {
        const dlock::factory thrown("redis://127.0.0.1:port");
        CHECK(false);
    } catch (const std::system_error &error) {
        CHECK(error.code() == DLOCK_ARGUMENT && strcmp(error.what(), locks.why().text) == 0);
    }
}

TEST(the_guards_exception_has_its_sentence_once)
{
    const dlock::factory locks = s.open();
    dlock::guard guard(locks.get(), "k", dlock_options(), dlock::defer);
    locks.stop();
    try {
        guard.lock();
        CHECK(false);
    } catch (const std::system_error &error) {
        CHECK(error.code() == DLOCK_CANCELLED);
        CHECK(strcmp(error.what(), "The call was cancelled.") == 0);
    }
}

TEST(on_lost_follows_a_lock_that_keeps_moving)
{
    const dlock::factory locks = s.open();
    for (int round = 0; round < 10; round++) {
        std::atomic<int> losses{0};
        const auto count = [&](const dlock_error &why) { losses += why.code == DLOCK_LOST; };
        std::unique_ptr<dlock::lock> at(
            new dlock::lock(locks.acquire("k", dlock::options().renew().on_lost(count))));
        SOON(server_info(&s.server, "stats", "pubsub_channels") > 0);
        CHECK(dlock_break(locks.get(), "k", 0, nullptr));
        while (losses == 0) {
            at.reset(new dlock::lock(std::move(*at)));
        }
        CHECK(!*at && at->error() == DLOCK_LOST);
        at.reset();
        CHECK(losses == 1);
    }
}

TEST(on_lost_may_destroy_its_lock)
{
    const dlock::factory locks = s.open();
    std::unique_ptr<dlock::lock> lock;
    std::mutex ours;
    std::atomic<bool> gone{false};
    {
        const std::lock_guard<std::mutex> inside(ours);
        const auto destroy = [&] {
            const std::lock_guard<std::mutex> too(ours);
            lock.reset();
            gone = true;
        };
        lock.reset(new dlock::lock(locks.acquire(
            "k", dlock::options().expiry(ms(3 * SHORT_MS)).renew().on_lost(destroy))));
    }
    s.remove("k");
    SOON(gone);
}

TEST(acquire_all_takes_all_keys_or_none)
{
    const dlock::factory locks = s.open();
    const std::string b = "b";
    dlock::lock_group kept;
    CHECK(!kept);
    {
        dlock::lock_group both = locks.acquire_all({b, "a"});
        CHECK(both && both.size() == 2 && both[1].fence() > 0 && !both.error());
        const dlock::lock_group none = locks.acquire_all(std::vector<std::string>{"b", "A"});
        CHECK(!none && none.error() == DLOCK_BUSY && !s.has("A"));
        kept = std::move(both);
    }
    CHECK(kept && s.has("a") && s.has("b"));
    CHECK(kept[0].release() && !kept && !s.has("b"));
    kept = locks.acquire_all({"c", "d"});
    CHECK(!s.has("a") && kept.release() && !kept && !s.has("c") && !s.has("d"));
    kept = locks.acquire_all({std::string("k\0a", 3), std::string("k\0b", 3)});
    CHECK(kept && !s.has("k"));
    CHECK(mentions(locks.acquire_all({std::string("k\0c", 3), "k"}).why(), "NUL"));
    CHECK(locks.acquire_all({"e", "e"}).error() == DLOCK_ARGUMENT);
}

TEST(a_token_ends_waits_on_all_factories)
{
    const dlock::factory one = s.open();
    const dlock::factory other = s.open();
    const dlock::lock holder = one.acquire("k", dlock::options().expiry(ms(AMPLE_MS)));
    dlock_token token = DLOCK_INIT;
    /* Without the queue's periodic check, only the wake-up can end these. */
    const auto how = patient().no_queue().retry_delay(ms(AMPLE_MS)).cancel_token(token);
    const int64_t before = server_scripts(&s.server);
    auto blocking = std::async(std::launch::async, [&] { return one.acquire("k", how); });
    std::future<dlock::lock> started = other.acquire_async("k", how).future();
    SOON(server_scripts(&s.server) >= before + 2);
    pause_ms(50);
    dlock_token_cancel(&token);
    CHECK(blocking.get().error() == DLOCK_CANCELLED && started.get().error() == DLOCK_CANCELLED);
    CHECK(one.acquire_all({"a", "b"}, how).error() == DLOCK_CANCELLED && holder);
}

#ifdef __cpp_lib_jthread
TEST(a_stop_is_never_lost)
{
    const dlock::factory locks = s.open();
    const auto how = patient().no_queue().retry_delay(ms(AMPLE_MS));
    s.occupy("k");
    for (unsigned i = 0; i < 300; i++) {
        const std::jthread waiter([&](const std::stop_token &stop) {
            std::future<dlock::lock> plain;
            if (i % 3 == 0) {
                CHECK(locks.acquire("k", how, stop).error() == DLOCK_CANCELLED);
            } else if (i % 3 == 1) {
                CHECK(locks.acquire_all({"a", "k"}, how, stop).error() == DLOCK_CANCELLED);
            } else {
                plain = locks.acquire_async("k", how, stop).future();
                CHECK(plain.get().error() == DLOCK_CANCELLED);
            }
        });
        usleep(i % 2 * i * 3);
    }
    std::stop_source source;
    dlock_token token = DLOCK_INIT;
    const dlock::lock held = locks.acquire("held", {}, source.get_token());
    source.request_stop();
    CHECK(held && locks.acquire("free", {}, source.get_token()).error() == DLOCK_CANCELLED);
    CHECK(!s.has("free"));
    CHECK(mentions(locks.acquire("free", patient().cancel_token(token), {}).why(), "not both"));
}
#endif

#endif /* CXX_LOCKS_H */
