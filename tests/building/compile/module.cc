// A C++20 module that exports functions of dlock, and code that calls them. Neither may use a name
// with internal linkage.
module;
#include "dlock.h"
export module locking;

export using ::dlock_acquire;
export using ::dlock_open;

export template <typename Text> dlock_factory *open_factory(Text url)
{
    return dlock_open(url, nullptr, nullptr);
}

export inline bool refuses_an_empty_key(dlock_factory *factory)
{
    bool refused = false;
    {
        DLOCK_SCOPED(lock);
        refused = factory != nullptr && !dlock_acquire(factory, &lock, "", nullptr) &&
                  dlock_why(&lock)->code == DLOCK_ARGUMENT;
    }
    dlock_close(factory);
    return refused;
}
