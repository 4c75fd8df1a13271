/* Exits with 0 if the thread that has read a file is gone when the content is returned. The command
 * forks its guard soon after, and a thread that is just ending holds locks. */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>

static void *(*real_run)(void *);
static atomic_bool has_ended;

static void *run_and_linger(void *user)
{
    void *result = real_run(user);
    (void)poll(NULL, 0, 200);
    has_ended = 1;
    return result;
}

static int create_lingering(pthread_t *thread, const pthread_attr_t *attributes,
                            void *(*run)(void *), void *user)
{
    real_run = run;
    return pthread_create(thread, attributes, run_and_linger, user);
}

#define pthread_create create_lingering
#include "cli/base/reread.c" /* NOLINT(bugprone-suspicious-include): the macro must apply to it */

void *allocated(void *memory)
{
    return memory;
}

/* The clock stands still, so the reading is never too slow. */
int64_t clock_ms(void)
{
    return 0;
}

int main(int argc, char **argv)
{
    static struct reread reread;
    reread_open(&reread, argv[argc - 1]);
    return reread_file(&reread, 1) != NULL && has_ended ? 0 : 1;
}
