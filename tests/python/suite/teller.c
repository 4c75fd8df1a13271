/* A worker of test_transfers.py, which describes its arguments and its output. */
#include "dlock.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <unistd.h>

enum { ACCOUNTS = 4 };

struct account {
    int64_t balance;
    int64_t fence;
};

static dlock_lock locks[2];

static void cancel(int number)
{
    (void)number;
    dlock_cancel(&locks[0]); /* NOLINT: dlock.h allows it in a signal handler */
}

static void set_alarm(long microseconds)
{
    const struct itimerval timer = {.it_value.tv_usec = microseconds};
    (void)setitimer(ITIMER_REAL, &timer, NULL);
}

/* Returns true if another client has used one of the accounts meanwhile. */
static bool transfer(volatile struct account *from, volatile struct account *to)
{
    const struct account source = {from->balance, (int64_t)dlock_fence(&locks[0])};
    const struct account target = {to->balance, (int64_t)dlock_fence(&locks[1])};
    const bool is_late = from->fence >= source.fence || to->fence >= target.fence;
    from->fence = source.fence;
    to->fence = target.fence;

    (void)usleep(100);
    from->balance = source.balance - 1;
    to->balance = target.balance + 1;
    return is_late || from->fence != source.fence || to->fence != target.fence;
}

int main(int count, char **arguments)
{
    static const char *const names[ACCOUNTS] = {"a", "ab", "b", "\xc3\xa9"};
    if (count != 5) {
        return 2;
    }
    dlock_factory *factory = dlock_open(arguments[1], NULL, NULL);
    struct account *accounts = mmap(NULL, ACCOUNTS * sizeof *accounts, PROT_READ | PROT_WRITE,
                                    MAP_SHARED, open(arguments[2], O_RDWR | O_CLOEXEC), 0);
    const long wanted = strtol(arguments[3], NULL, 10);
    unsigned seed = (unsigned)strtol(arguments[4], NULL, 10);

    const struct sigaction action = {.sa_handler = cancel};
    (void)sigaction(SIGALRM, &action, NULL);

    puts("ready");
    (void)fflush(stdout);
    (void)getchar();

    const dlock_options options = {.wait_ms = 90000, .expiry_ms = 1000000};
    long interrupted = 0;
    long overlaps = 0;
    for (long done = 0; done < wanted;) {
        const int from = rand_r(&seed) % ACCOUNTS;
        const int to = (from + 1 + rand_r(&seed) % (ACCOUNTS - 1)) % ACCOUNTS;
        const char *const keys[] = {names[from], names[to]};
        set_alarm(rand_r(&seed) % 3 == 0 ? 1 + rand_r(&seed) % 3000 : 0);

        if (dlock_acquire_all(factory, locks, keys, 2, &options)) {
            overlaps += transfer(&accounts[from], &accounts[to]);
            done += dlock_release_all(locks, 2);
        } else if (dlock_why(&locks[0])->code == DLOCK_CANCELLED) {
            interrupted++;
        } else {
            (void)fprintf(stderr, "%s\n", dlock_why(&locks[0])->text);
            return 1;
        }
    }

    set_alarm(0);
    printf("%ld %ld\n", interrupted, overlaps);
    (void)fflush(stdout);
    (void)getchar();
    dlock_close(factory);
    return 0;
}
