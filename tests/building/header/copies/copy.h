/* The functions of one copy of dlock, in a program that has several. */
#ifndef COPY_H
#define COPY_H

#include "dlock.h"

struct copy {
    dlock_factory *(*open)(const char *url);
    void (*close)(dlock_factory *factory);
    bool (*acquire)(dlock_factory *factory, dlock_lock *lock, const char *key,
                    const dlock_options *options);
    bool (*release)(dlock_lock *lock);
    bool (*move)(dlock_lock *to, dlock_lock *from);
    bool (*is_acquired)(const dlock_lock *lock);
    const dlock_error *(*why)(const dlock_lock *lock);
};

extern const struct copy first_copy;
extern const struct copy second_copy;

#endif /* COPY_H */
