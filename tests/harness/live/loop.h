/* An event loop for one factory. */
#ifndef SUPPORT_LOOP_H
#define SUPPORT_LOOP_H

#include "tests/harness/live/commands.h"
#include "tests/harness/live/live.h"
#include "tests/harness/live/waiters.h"

/* Calls of loop_process and loop_close under way in this thread: `done` runs nowhere else. */
static _Thread_local int looping __attribute__((unused));

/* What `done` was told. */
struct told {
    atomic_int count;                   /* how often                                       */
    atomic_int astray;                  /* of these: outside of loop_process, loop_close   */
    bool answer;
    int code;
};

static inline void tell(dlock_lock *lock, bool answer, void *user)
{
    struct told *told = (struct told *)user;
    told->answer = answer;
    told->code = dlock_why(lock)->code;
    atomic_fetch_add(&told->astray, looping == 0 || dlock_is_pending(lock) ? 1 : 0);
    atomic_fetch_add(&told->count, 1);
}

static inline void loop_process(dlock_factory *factory)
{
    looping++;
    dlock_process(factory);
    looping--;
}

static inline void loop_close(dlock_factory *factory)
{
    looping++;
    dlock_close(factory);
    looping--;
}

/* Is there work for dlock_process within `span`? */
static inline bool loop_readable(dlock_factory *factory, int64_t span)
{
    struct pollfd wait = {dlock_fd(factory), POLLIN, 0};
    int64_t end = now_ms() + span;
    int ready = -1;
    assert_true(wait.fd >= 0);
    for (int64_t left = span; ready < 0; left = end - now_ms()) {
        ready = poll(&wait, 1, left > 0 ? (int)left : 0);
    }
    return ready > 0;
}

/* One turn of a loop that has nothing to wake it but the descriptor. */
static inline bool loop_turn(dlock_factory *factory, int64_t span)
{
    bool ready = loop_readable(factory, span);
    if (ready) {
        loop_process(factory);
    }
    return ready;
}

/* Turns until *count has reached `wanted`, which must be within `limit`; how many it took. */
static inline int loop_to(dlock_factory *factory, const atomic_int *count, int wanted,
                          int64_t limit, const char *file, int line)
{
    int64_t end = now_ms() + limit;
    int turns = 0;
    while (atomic_load(count) < wanted) {
        if (now_ms() > end) {
            print_error("%d of %d after %lld ms and %d turns\n", atomic_load(count), wanted,
                        (long long)limit, turns);
            _fail(file, line);
        }
        turns += loop_turn(factory, end - now_ms()) ? 1 : 0;
    }
    return turns;
}
#define loop_until(factory, count, wanted) \
    loop_to((factory), (count), (wanted), stretched(20000), __FILE__, __LINE__)

/* Turns for a while; how many. */
static inline int loop_for(dlock_factory *factory, int64_t span)
{
    int64_t end = now_ms() + span;
    int turns = 0;
    for (int64_t left = span; left > 0; left = end - now_ms()) {
        turns += loop_turn(factory, left) ? 1 : 0;
    }
    return turns;
}

/* As server_soon, while a loop turns. */
static inline void loop_soon(dlock_factory *factory, struct server *server, const char *question,
                             int64_t answer)
{
    int64_t end = now_ms() + 10000;
    while (server_integer(server, question) != answer && now_ms() < end) {
        (void)loop_for(factory, 2);
    }
    assert_int_equal(server_integer(server, question), answer);
}

/* Turns until the server has an inbox, and a little longer for its reply. */
static inline void loop_until_subscribed(struct live *live)
{
    while (inboxes(&live->server) == 0) {
        (void)loop_for(live->factory, 2);
    }
    (void)loop_for(live->factory, 50);
}

/* A start, and turns until it was answered, once and where it may be. */
static inline bool loop_answer(dlock_factory *factory, bool started, const struct told *told,
                               const char *file, int line)
{
    if (started) {
        (void)loop_to(factory, &told->count, 1, 20000, file, line);
        assert_int_equal(atomic_load(&told->count), 1);
        assert_int_equal(atomic_load(&told->astray), 0);
    } else {
        assert_int_equal(atomic_load(&told->count), 0);
    }
    return started && told->answer;
}

static inline bool loop_acquire(dlock_factory *factory, dlock_lock *lock, const char *key,
                                const dlock_options *options)
{
    FRESH(struct told, told);
    bool started = dlock_acquire_start(factory, lock, key, options, tell, &told);
    return loop_answer(factory, started, &told, __FILE__, __LINE__);
}

static inline bool loop_extend(dlock_factory *factory, dlock_lock *lock, int64_t expiry_ms)
{
    FRESH(struct told, told);
    bool started = dlock_extend_start(lock, expiry_ms, tell, &told);
    return loop_answer(factory, started, &told, __FILE__, __LINE__);
}

static inline bool loop_release(dlock_factory *factory, dlock_lock *lock)
{
    FRESH(struct told, told);
    bool started = dlock_release_start(lock, tell, &told);
    return loop_answer(factory, started, &told, __FILE__, __LINE__);
}

#endif /* SUPPORT_LOOP_H */
