/* Two copies of dlock create descriptors at once, in a program that has closed 0 to 2.
 *
 *     closed URL */
#include "copy.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

enum { THREADS = 4, ROUNDS = 100 };
enum { NO_THREAD = 2, NO_LOCK, NUMBER_KEPT };   /* exit statuses: nothing can be printed */

struct worker {
    const struct copy *copy;
    const char *url;
    char key[2];
    pthread_t thread;
    dlock_factory *factory;
    dlock_lock lock;
};

static void require(bool condition, int status)
{
    if (!condition) {
        _exit(status);
    }
}

static void *acquire(void *argument)
{
    struct worker *self = argument;
    self->factory = self->copy->open(self->url);
    require(self->copy->acquire(self->factory, &self->lock, self->key, NULL), NO_LOCK);
    return NULL;
}

static void run_round(const char *url)
{
    struct worker workers[THREADS];
    for (int i = 0; i < THREADS; i++) {
        const struct copy *copy = i % 2 == 0 ? &first_copy : &second_copy;
        workers[i] = (struct worker){.copy = copy, .url = url, .key = {(char)('0' + i)}};
        require(pthread_create(&workers[i].thread, NULL, acquire, &workers[i]) == 0, NO_THREAD);
    }
    for (int i = 0; i < THREADS; i++) {
        (void)pthread_join(workers[i].thread, NULL);
    }

    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        require(fcntl(fd, F_GETFD) < 0, NUMBER_KEPT);
    }

    for (int i = 0; i < THREADS; i++) {
        require(workers[i].copy->release(&workers[i].lock), NO_LOCK);
        workers[i].copy->close(workers[i].factory);
    }
}

int main(int argc, char **argv)
{
    require(argc == 2, 1);
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        (void)close(fd);
    }

    for (int i = 0; i < ROUNDS; i++) {
        run_round(argv[1]);
    }
    return 0;
}
