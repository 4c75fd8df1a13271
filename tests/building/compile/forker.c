/* Unloads plugin.c while another thread's fork waits in the plugin's handler, and forks again. */
#include <dlfcn.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/wait.h>
#include <unistd.h>

int slow_lookup(void);
int nap(struct pollfd *fds, nfds_t count, int timeout_ms);

static _Thread_local int is_forking;
static atomic_int is_unloading;
static sem_t fork_waits;
static sem_t unloading_waits;

int slow_lookup(void)
{
    return EAI_AGAIN;
}

/* The fork naps until dlclose has returned, or naps itself. */
int nap(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    if (is_forking) {
        is_forking = 0;
        (void)sem_post(&fork_waits);
        (void)sem_wait(&unloading_waits);
    } else if (is_unloading) {
        (void)sem_post(&unloading_waits);
    }
    return poll(fds, count, timeout_ms);
}

static void fork_once(void)
{
    const pid_t child = fork();
    if (child == 0) {
        _exit(0);
    }
    (void)waitpid(child, NULL, 0);
}

/* A fork naps only if it follows a lookup closely. */
static void *fork_until_one_naps(void *look_up)
{
    do {
        ((void (*)(void))look_up)();
        is_forking = 1;
        fork_once();
    } while (is_forking);
    return NULL;
}

int main(void)
{
    pthread_t thread;
    void *plugin = dlopen("./plugin.so", RTLD_NOW);
    if (plugin == NULL || sem_init(&fork_waits, 0, 0) != 0 ||
        sem_init(&unloading_waits, 0, 0) != 0 ||
        pthread_create(&thread, NULL, fork_until_one_naps, dlsym(plugin, "plugin_look_up")) != 0) {
        return 1;
    }

    (void)sem_wait(&fork_waits);
    is_unloading = 1;
    (void)dlclose(plugin);
    (void)sem_post(&unloading_waits);
    (void)pthread_join(thread, NULL);

    fork_once();
    return dlopen("./plugin.so", RTLD_NOW | RTLD_NOLOAD) != NULL;
}
