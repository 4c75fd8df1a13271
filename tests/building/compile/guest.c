/* Uses the public macros. Its own code gives no compiler a reason for any warning, in C or C++. */
#define DLOCK_IMPLEMENTATION
#ifdef __cplusplus
#define DLOCK_CXX
#endif
#include "dlock.h"

#if defined(NOTED) && !(defined(min) && defined(max) && defined(open) && defined(close) && \
                        defined(read) && defined(write) && defined(malloc) && defined(free))
#error "a macro of the program is gone"
#elif defined(NOTED) && defined(__cplusplus) && !(defined(new) && defined(delete))
#error "a macro of the program is gone"
#endif

#define NAME(name, ...) #name,

int main(int count, char **words)
{
    static const char *const names[] = {DLOCK_CODES(NAME) DLOCK_EVENTS(NAME)};
    dlock_config config = DLOCK_INIT;
    dlock_options options = DLOCK_INIT;
    dlock_error error = DLOCK_INIT;
    dlock_token token = DLOCK_INIT;
    dlock_factory *factory = dlock_open(*words, &config, &error);
    DLOCK_SCOPED(lock);
    options.expiry_ms = DLOCK_EXPIRY_MAX_MS;
    options.wait_ms = DLOCK_FOREVER;
    options.cancel_token = &token;
#ifdef OWN_FAULT
    int unused;
#endif
    return dlock_acquire(factory, &lock, count > 1 ? *names : *words, &options);
}
