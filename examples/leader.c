/* leader - of all who run this, on whatever machines, one at a time leads
 *
 * Start it twice, and stop the one that leads with Ctrl-C: the other takes over at once. Kill it
 * with -9: the other takes over when the lease ends, within 30 s. Stop the server: the leader steps
 * down when it can no longer prove that it leads.
 *
 * The leader outlasts a short restart of the server. For a longer outage, set lease_ms in the URL:
 * see docs/renewal.md. A longer lease makes a takeover after a crash slower.
 *
 * The leader puts its address into the lock's label. The followers watch the lock, and print that
 * address. Give each process its own address; the default is HOST:PID.
 *
 *     cc -I. examples/leader.c -lhiredis -lpthread -o leader
 *     ./leader redis://127.0.0.1:6379 10.0.0.5:8080
 */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static dlock_factory *factory;
static dlock_lock leadership = DLOCK_INIT;
static volatile sig_atomic_t ended;

static void on_signal(int number)
{
    (void)number;
    ended = 1;
    dlock_stop(factory);   /* also where the wait has not begun yet */
}

static void lead(void)
{
    printf("we lead, fence %llu\n", (unsigned long long)dlock_fence(&leadership));
    fflush(stdout);
    while (!ended && dlock_is_acquired(&leadership)) {
        /* The work: in short pieces, and what it writes carries the fence. */
        nanosleep(&(struct timespec){0, 100000000}, NULL);
    }
    /* If the lock was lost, the release fails with the reason. on_lost is no substitute: it does
     * not run if this thread releases the lock first. */
    if (!dlock_release(&leadership)) {
        fprintf(stderr, "leader: %s\n", dlock_why(&leadership)->text);
    }
    printf("we do not lead any more\n");
    fflush(stdout);
}

/* Runs in its own thread, because the main thread blocks while it waits to lead. */
static void *follow(void *own_address)
{
    dlock_lock watch = DLOCK_INIT;
    dlock_info leader = {0};
    while (dlock_watch(factory, &watch, "leader", &leader, NULL)) {
        /* A waiter that becomes the leader sets its label a moment later: that is a change, too. */
        if (leader.held && leader.label[0] != '\0' && strcmp(leader.label, own_address) != 0) {
            printf("we follow %s, fence %llu\n", leader.label, (unsigned long long)leader.fence);
            fflush(stdout);
        }
    }
    if (dlock_why(&watch)->code != DLOCK_CANCELLED) {
        fprintf(stderr, "leader: cannot watch: %s\n", dlock_why(&watch)->text);
    }
    return NULL;
}

int main(int argc, char **argv)
{
    dlock_error error;
    factory = dlock_open(argc == 2 || argc == 3 ? argv[1] : "", NULL, &error);
    if (factory == NULL) {
        fprintf(stderr, "leader: %s\nusage: leader URL [ADDRESS]\n", error.text);
        return 64;
    }
    char host[256] = "", host_and_pid[65];
    gethostname(host, sizeof host - 1);
    snprintf(host_and_pid, sizeof host_and_pid, "%.50s:%d", host, (int)getpid());
    char *address = argc == 3 ? argv[2] : host_and_pid;
    pthread_t follower;
    if (pthread_create(&follower, NULL, follow, address) != 0) {
        fprintf(stderr, "leader: cannot start a thread\n");
        dlock_close(factory);
        return 1;
    }
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    dlock_options options = {.wait_ms = DLOCK_FOREVER};
    options.label = address;
    int status = 0;
    while (!ended && status == 0) {
        if (dlock_acquire(factory, &leadership, "leader", &options)) {
            lead();
            continue;
        }
        if (dlock_why(&leadership)->code != DLOCK_CANCELLED) {
            fprintf(stderr, "leader: %s\n", dlock_why(&leadership)->text);
            status = 1;
        }
    }
    signal(SIGINT, SIG_IGN);   /* the handler needs the factory */
    signal(SIGTERM, SIG_IGN);
    dlock_stop(factory);   /* ends the watch */
    pthread_join(follower, NULL);
    dlock_close(factory);
    return status;
}
