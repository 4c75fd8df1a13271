/* Callbacks for on_lost. */
#ifndef SUPPORT_LOSSES_H
#define SUPPORT_LOSSES_H

#include "dlock.h"
#include "tests/harness/timing.h"

struct losses {
    atomic_int count;
    atomic_int wrong;                   /* still acquired, or with another code than LOST */
    _Atomic int64_t at;                 /* now_ms() of the last one */
};

static inline void count_loss(dlock_lock *lock, void *user)
{
    struct losses *losses = (struct losses *)user;
    bool right = !dlock_is_acquired(lock) && dlock_why(lock)->code == DLOCK_LOST;
    atomic_fetch_add(&losses->wrong, right ? 0 : 1);
    atomic_store(&losses->at, now_ms());
    atomic_fetch_add(&losses->count, 1);
}

static inline void nobody_cares(dlock_lock *lock, void *user)
{
    (void)lock;
    (void)user;
}

#endif /* SUPPORT_LOSSES_H */
