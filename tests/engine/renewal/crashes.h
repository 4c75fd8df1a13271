/* Scenes in which the server of "k" restarts without its data, with a holder and a rival. */
#ifndef RENEWAL_CRASHES_H
#define RENEWAL_CRASHES_H

#include "tests/engine/renewal/setups.h"

enum { GRACE = DLOCKI_PUT_BACK_MS, HOLDER = 0, RIVAL = 1 };

/* No regular renewal falls into a test. */
#define LONG(...) (&(dlock_options){.expiry_ms = HOUR, .auto_renew = true, __VA_ARGS__})
#define PLAIN LONG(.holders = 0)

/* Two factories, which have both used the server of "k". */
static inline void scene_on(const struct setup *setup)
{
    setup->build();
    dismiss_judge();
    join(NULL, NULL);
    works_again(the_crowd.factories[HOLDER], "k");
    works_again(the_crowd.factories[RIVAL], "k");
}

static inline struct call *holder_on(const struct setup *setup, const dlock_options *options)
{
    scene_on(setup);
    struct call *holder = holder_in(HOLDER, options);
    run(5 * SECOND);
    return holder;
}

static inline void crash(const struct setup *setup)
{
    strike(setup->dies);
    run(2 * SECOND);
    strike(setup->returns);
}

static inline void holder_continues(void)
{
    the_crowd.stopped[HOLDER] = false;
    run(PAUSE);
}

static inline struct call *newcomer_asks(const dlock_options *options)
{
    join(NULL, NULL);
    return ask_for(the_crowd.factory_count - 1, options);
}

/* A new process acquires "k", after the grace period if there is one. */
static inline struct call *newcomer_takes(const dlock_options *options)
{
    struct call *call = newcomer_asks(options);
    assert_succeeds(GRACE + 2 * SETTLE, call);
    run(SETTLE);
    return call;
}

static inline void release(struct call *call)
{
    crowd_release(call);
    assert_succeeds(SETTLE, call);
}

/* One reader releases before the other is back. That must not give the writer the lock. */
static inline void assert_writer_waits_for_late_reader(struct call *early, struct call *late,
                                                       struct call *writer)
{
    release(early);
    holder_continues();
    assert_int_equal(late->lost + writer->told, 0);
    assert_hands_over(2 * GRACE, late, writer);
}

#endif /* RENEWAL_CRASHES_H */
