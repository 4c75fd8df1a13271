/* A forked child inherits no call, no lock and no callback. Here the scripted kernel "forks" by
 * changing the process id, and the test goes on as the child. */
#include "tests/engine/scene.h"

static const dlock_options waits = {.expiry_ms = LEASE, .wait_ms = AGES};

static struct {
    dlock_factory *factory;
    int countdown;        /* callbacks until the one that forks */
    bool closes_before;   /* that callback calls dlock_close in the parent */
    bool closes_after;    /* and in the child */
    bool is_child;
    int sends;            /* at the fork */
} it;

static void fork_now(void)
{
    the_world.pid++;
    it.is_child = true;
    it.sends = the_world.sends;
}

static void any_callback(void)
{
    assert_false(it.is_child);
    if (--it.countdown != 0) {
        return;
    }
    if (it.closes_before) {
        dlock_close(it.factory);
    }
    fork_now();
    if (it.closes_after) {
        dlock_close(it.factory);
    }
}

static void on_done(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    (void)user;
    any_callback();
}

static void on_lost(dlock_lock *lock, void *user)
{
    on_done(lock, false, user);
}

static void on_event(const dlock_event *event, void *user)
{
    const size_t length = strlen(event->text);
    on_done(NULL, false, user);
    assert_int_equal(strlen(event->text), length);   /* the event outlives the child's close */
}

/* Each kind of call that runs callbacks. The program stops at the step that has forked. */
static void run_step(int step, dlock_lock *locks)
{
    static const char *const keys[] = {"a", "b"};
    const dlock_options brief = {.expiry_ms = 50, .on_lost = on_lost};
    const dlock_options gives_up = {.wait_ms = 100};
    bool answer = false;
    switch (step) {
    case 0:
        answer = dlock_acquire(it.factory, &locks[0], "brief", &brief);
        break;
    case 1:
        answer = dlock_acquire(it.factory, &locks[1], "k", &gives_up);
        break;
    case 2:
        answer = dlock_acquire_all(it.factory, &locks[2], keys, 2, NULL);
        break;
    case 3:
        answer = dlock_inspect(it.factory, "k", 0, NULL, NULL);
        break;
    case 4:
        answer = dlock_release_all(&locks[2], 2);
        break;
    case 5:
        assert_true(dlock_acquire_start(it.factory, &locks[2], "a", NULL, on_done, NULL));
        assert_true(dlock_acquire_start(it.factory, &locks[3], "b", NULL, on_done, NULL));
        assert_true(dlock_acquire_start(it.factory, &locks[4], "k", &waits, on_done, NULL));
        world_sleep(&the_world, SETTLE);
        dlock_process(it.factory);
        break;
    default:
        dlock_close(it.factory);
    }
    assert_false(answer && it.is_child);
    assert_true(!it.is_child || step > 2 || dlock_why(&locks[step])->code == DLOCK_ARGUMENT);
}

enum { STEPS = 7, HANDLES = 5 };

/* Returns false if the program has fewer callbacks. */
static bool fork_at(int callback, bool closes_before, bool closes_after)
{
    const dlock_config config = {.on_event = on_event};
    dlock_lock locks[HANDLES] = {DLOCK_INIT};
    int step = 0;
    memset(&it, 0, sizeof it);
    it.countdown = callback;
    it.closes_before = closes_before;
    it.closes_after = closes_after;
    ghost_hold(world_begin(), "k", AGES);
    it.factory = world_open(&the_world, &config);
    while (step < STEPS && !it.is_child) {
        run_step(step++, locks);
    }
    if (step < STEPS && !closes_before && !closes_after) {
        dlock_process(it.factory);
        dlock_close(it.factory);
    }
    for (int i = 0; i < HANDLES; i++) {
        assert_false(dlock_is_pending(&locks[i]) || dlock_is_acquired(&locks[i]));
    }
    assert_true(!it.is_child || the_world.sends == it.sends);
    assert_int_equal(the_world.open_sockets + the_world.open_wakes, 0);
    return it.is_child;
}

TEST(a_child_returns_from_every_callback)
{
    for (int way = 0; way < 4; way++) {
        int callback = 1;
        while (fork_at(callback, (way & 1) != 0, (way & 2) != 0)) {
            callback++;
        }
        assert_true(callback > 20);
    }
}

TEST(a_call_of_the_parent_is_over_in_the_child)
{
    for (int closes_first = 0; closes_first < 2; closes_first++) {
        struct call *call = scene_waiter(&waits);
        fork_now();
        if (closes_first == 1) {
            dlock_close(call->factory);
        }
        assert_false(dlock_is_pending(&call->lock));
        assert_code(&call->lock, DLOCK_ARGUMENT);
        dlock_factory *own = world_open(&the_world, NULL);
        assert_yes(dlock_acquire(own, &call->lock, "own", NULL), &call->lock);
        dlock_close(own);
        dlock_close(closes_first == 1 ? NULL : call->factory);
        assert_int_equal(call->told, 0);
    }
}

TEST(a_lock_that_is_not_held_has_a_reason)
{
    struct call *call = scene_holder(&waits);
    scene_end();
    assert_code(&call->lock, DLOCK_LOST);
    assert_non_null(strstr(dlock_why(&call->lock)->text, "closed"));
    call = scene_holder(&waits);
    fork_now();
    assert_code(&call->lock, DLOCK_LOST);
    dlock_close(call->factory);
    the_world.pid--;   /* a grandchild may get the process id of the opener */
    assert_code(&call->lock, DLOCK_LOST);
    assert_non_null(strstr(dlock_why(&call->lock)->text, "parent"));
}

int main(void)
{
    return run_suite();
}
