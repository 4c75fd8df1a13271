/* pool - jobs on any number of machines share N things, such as GPUs, ports or accounts
 *
 * Each of eight jobs waits for one of N seats. The seat's number tells the job which GPU it may
 * use. Start the program twice: no GPU ever has two jobs. Kill one with -9: its GPUs are free again
 * when their leases expire. A job that ends while the server is down counts as failed, because it
 * cannot release its seat.
 *
 *     cc -I. examples/pool.c -lhiredis -lpthread -o pool
 *     ./pool redis://127.0.0.1:6379 3
 */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { JOBS = 8, STEPS = 5, GPUS_MAX = 1000 };

struct job {
    dlock_factory *factory;
    pthread_t thread;
    int32_t gpus;
    int number;
    bool done;
};

/* Works in short steps, because another job gets the GPU if the seat is lost. */
static void work(const struct job *job, const dlock_lock *seat)
{
    int gpu = dlock_seat(seat);
    printf("GPU %d: job %d begins\n", gpu, job->number);
    for (int step = 0; step < STEPS && dlock_is_acquired(seat); step++) {
        nanosleep(&(struct timespec){0, 100000000}, NULL);
    }
    printf("GPU %d: job %d ends\n", gpu, job->number);
}

static void *run_job(void *argument)
{
    struct job *job = argument;
    dlock_options options = {.holders = job->gpus, .wait_ms = 60000};
    DLOCK_SCOPED(seat);
    if (dlock_acquire(job->factory, &seat, "gpus", &options)) {
        work(job, &seat);
        job->done = dlock_release(&seat);
    }
    if (!job->done) {
        fprintf(stderr, "pool: job %d: %s\n", job->number, dlock_why(&seat)->text);
    }
    return NULL;
}

/* Returns the number of jobs that were done. */
static int run_jobs(dlock_factory *factory, int32_t gpus)
{
    struct job jobs[JOBS];
    int started = 0;
    int done = 0;
    for (; started < JOBS; started++) {
        jobs[started] = (struct job){.factory = factory, .gpus = gpus, .number = started + 1};
        if (pthread_create(&jobs[started].thread, NULL, run_job, &jobs[started]) != 0) {
            fprintf(stderr, "pool: cannot start a thread\n");
            break;
        }
    }
    for (int i = 0; i < started; i++) {
        pthread_join(jobs[i].thread, NULL);
        done += jobs[i].done;
    }
    return done;
}

int main(int argc, char **argv)
{
    char *end = NULL;
    long gpus = argc == 3 ? strtol(argv[2], &end, 10) : 0;
    if (gpus < 1 || gpus > GPUS_MAX || *end != '\0') {
        fprintf(stderr, "usage: pool URL N, where N is from 1 to %d\n", GPUS_MAX);
        return 64;
    }
    dlock_error error;
    dlock_factory *factory = dlock_open(argv[1], NULL, &error);
    if (factory == NULL) {
        fprintf(stderr, "pool: %s\n", error.text);
        return 64;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    int done = run_jobs(factory, (int32_t)gpus);
    dlock_close(factory);
    return done == JOBS ? 0 : 1;
}
