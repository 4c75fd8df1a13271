/* A callback runs the event loop, or makes a call that waits. */
#ifndef CALLBACKS_NESTED_LOOPS
#define CALLBACKS_NESTED_LOOPS

#include "tests/engine/callbacks/diary.h"

enum place { NOWHERE, IN_DONE, IN_EVENT, IN_LOST, PLACES };

/* A dialog is open in a callback: the program waits there for its user, and runs the loop. */
static struct {
    enum place opens_in;     /* the next callback of this kind opens one        */
    enum place then;         /* and in that loop, the next callback of this one */
    enum place inside;       /* the innermost of the callbacks under way        */
    bool blocks;             /* it is no loop, but a call that waits            */
    int opened;
    int called[PLACES];      /* from within the outermost                       */
    struct call *started[2]; /* in them: their `done` comes behind the end      */
} dialog;

static void called_done(struct call *call);

static void talk(void)
{
    static const dlock_options waits = {.expiry_ms = LONG, .wait_ms = DLOCK_FOREVER};
    dlock_factory *factory = the_crowd.factories[0];
    const char key[3] = {'m', (char)('0' + dialog.opened), 0};
    const char theirs[3] = {'t', (char)('0' + dialog.opened), 0};
    struct call *started = crowd_acquire(&the_crowd, 0, key, &renewed);
    dialog.started[dialog.opened++] = started;
    started->on_done = called_done;
    if (dialog.blocks) {
        dlock_lock lock = DLOCK_INIT;
        ghost_hold(&the_world, theirs, 10 * EXPIRY);
        assert_yes(dlock_acquire(factory, &lock, theirs, &waits), &lock);
        assert_yes(dlock_release(&lock), &lock);
    } else {
        crowd_run(&the_crowd, 10 * EXPIRY);
    }
    assert_int_equal(started->told, 0);
}

/* In every callback. */
static void called(enum place at)
{
    enum place outer = dialog.inside;
    assert_true(outer == NOWHERE || (outer == IN_DONE && at != IN_DONE));
    dialog.called[at] += dialog.opened > 0 && outer != NOWHERE;
    dialog.inside = at;
    if (dialog.opens_in == at) {
        dialog.opens_in = dialog.then;
        dialog.then = NOWHERE;
        talk();
    }
    dialog.inside = outer;
}

static void called_done(struct call *call)
{
    (void)call;
    called(IN_DONE);
}

static void called_lost(struct call *call)
{
    (void)call;
    called(IN_LOST);
}

static void called_event(void)
{
    called(IN_EVENT);
}

/* Two locks that must be renewed, two that are acquired at one moment, and two that are lost. */
static void hold_a_dialog(enum place first, enum place second, bool blocks)
{
    struct crowd *crowd = begin(1);
    struct call *kept[2];
    struct call *fresh[2];
    struct call *short_lived[2];
    int opened = second != NOWHERE ? 2 : 1;
    memset(&dialog, 0, sizeof dialog);
    for (int i = 0; i < 2; i++) {
        const char key[3] = {'k', (char)('0' + i), 0};
        kept[i] = crowd_take(crowd, 0, key, &renewed);
    }
    diary.then = called_event;
    dialog.opens_in = first;
    dialog.then = second;
    dialog.blocks = blocks;
    for (int i = 0; i < 2; i++) {
        const char keys[2][3] = {{'s', (char)('0' + i), 0}, {'f', (char)('0' + i), 0}};
        short_lived[i] = crowd_acquire(crowd, 0, keys[0], &brief);
        fresh[i] = crowd_acquire(crowd, 0, keys[1], &lengthy);
        fresh[i]->on_done = called_done;
        short_lived[i]->on_done = called_done;
        short_lived[i]->on_lost = called_lost;
    }
    crowd_run(crowd, 2 * EXPIRY);
    assert_int_equal(dialog.opened, opened);
    assert_int_equal(dialog.called[IN_DONE], 0);
    assert_int_equal(dialog.called[IN_EVENT] > 0, first == IN_DONE);
    for (int i = 0; i < 2; i++) {
        assert_true(dlock_is_acquired(&kept[i]->lock));
        assert_int_equal(kept[i]->lost, 0);
        assert_int_equal(fresh[i]->told, 1);
        assert_yes(fresh[i]->answer, &fresh[i]->lock);
        assert_int_equal(short_lived[i]->told, 1);
        assert_int_equal(short_lived[i]->lost, short_lived[i]->answer);
    }
    for (int i = 0; i < opened; i++) {
        assert_int_equal(dialog.started[i]->told, 1);
        assert_yes(dialog.started[i]->answer, &dialog.started[i]->lock);
    }
    diary.then = NULL;
    crowd_close(crowd);
}

TEST(a_loop_inside_a_callback_renews_and_calls_what_it_may)
{
    for (int blocks = 0; blocks < 2; blocks++) {
        for (enum place at = IN_DONE; at < PLACES; at++) {
            hold_a_dialog(at, NOWHERE, blocks);
        }
        hold_a_dialog(IN_DONE, IN_EVENT, blocks);
        hold_a_dialog(IN_DONE, IN_LOST, blocks);
    }
}

#endif /* CALLBACKS_NESTED_LOOPS */
