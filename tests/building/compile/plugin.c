/* A shared library that closes its factory while a lookup runs. unloader.c or forker.c is its
 * resolver. */
#include <netdb.h>

int slow_lookup(void);
void plugin_run(void);
void plugin_look_up(void);

#define getaddrinfo(host, service, hints, list) slow_lookup()
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

void plugin_run(void)
{
    const dlock_options briefly = {.wait_ms = 1};
    dlock_lock lock = DLOCK_INIT;
    dlock_factory *factory = dlock_open("redis://db.test", NULL, NULL);
    (void)dlock_acquire(factory, &lock, "k", &briefly);
    dlock_close(factory);
}

void plugin_look_up(void)
{
    dlocki_address address;
    (void)dlocki_system.resolve(NULL, "db.test", 1, &address, 1);
}
