/* Pings the server at a unix socket with the program's own hiredis, and then acquires a lock. */
#include "dlock.h"

#include <stdio.h>

#ifndef DLOCK_IMPLEMENTATION
/* Declared here, so that this file fits every version. */
void *redisConnectUnix(const char *path);
void *redisCommand(void *context, const char *format, ...);
#endif

int main(int argc, char **argv)
{
    if (argc != 2 || redisCommand(redisConnectUnix(argv[1]), "PING") == NULL) {
        return 2;
    }

    dlock_error error;
    dlock_factory *factory = dlock_open(argv[1], NULL, &error);
    if (factory == NULL) {
        printf("not opened: %s\n", error.text);
        return 1;
    }

    dlock_lock lock = DLOCK_INIT;
    bool has_worked = dlock_acquire(factory, &lock, "key", NULL) && dlock_release(&lock);
    puts(has_worked ? "acquired" : dlock_why(&lock)->text);
    dlock_close(factory);
    return has_worked ? 0 : 1;
}
