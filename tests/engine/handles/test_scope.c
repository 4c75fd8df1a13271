/* The end of a block: whatever became of the lock there, nothing of the library knows a handle that
 * is gone. */
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum { LATENCY = 5, EXPIRY = 3000 };

static void note_loss(dlock_lock *lock, void *user)
{
    (void)lock;
    ++*(int *)user;
}

static void note_answer(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    *(bool *)user = answer;
}

/* One block in which a lock is acquired and then lost. */
static void lose_one(struct crowd *crowd, bool told, dlock_lock *copy)
{
    dlock_options options = {.expiry_ms = EXPIRY, .auto_renew = true};
    dlock_factory *factory = crowd->factories[0];
    bool answer = false;
    int losses = 0;
    DLOCK_SCOPED(lock);
    options.on_lost = told ? note_loss : NULL;
    options.user = &losses;
    assert_true(dlock_acquire_start(factory, &lock, "k", &options, note_answer, &answer));
    crowd_run(crowd, 10 * LATENCY);
    assert_true(answer && dlock_is_acquired(&lock));
    world_delete(crowd->world, "k");
    crowd_run(crowd, EXPIRY);
    assert_int_equal(dlock_why(&lock)->code, DLOCK_LOST);
    assert_int_equal(losses, told);
    assert_int_equal(phase_of(&lock), DLOCKI_PHASE_LOST);
    *copy = lock;
}

TEST(a_block_whose_lock_was_lost_leaves_nothing_in_the_books)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    dlock_factory *factory = crowd->factories[0];
    int told;
    for (told = 0; told < 2; told++) {
        dlock_lock copy;
        lose_one(crowd, told != 0, &copy);
        assert_true(dlocki_peek(&copy, false).gone);
        assert_null(factory->handles.lost.first);
    }
    crowd_close(crowd);
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
