/* Unloads plugin.c during its lookup. With an argument, it exits before the lookup ends. */
#include <dlfcn.h>
#include <netdb.h>
#include <pthread.h>
#include <semaphore.h>

int slow_lookup(void);

static sem_t unloaded;
static sem_t ended;
static pthread_key_t key;

static void thread_ends(void *semaphore)
{
    (void)sem_post(semaphore);
}

int slow_lookup(void)
{
    (void)pthread_setspecific(key, &ended);
    (void)sem_wait(&unloaded);
    return EAI_AGAIN;
}

int main(int argc, char **argv)
{
    void *plugin = dlopen("./plugin.so", RTLD_NOW);
    (void)argv;
    if (plugin == NULL || sem_init(&unloaded, 0, 0) != 0 || sem_init(&ended, 0, 0) != 0 ||
        pthread_key_create(&key, thread_ends) != 0) {
        return 1;
    }
    ((void (*)(void))dlsym(plugin, "plugin_run"))();
    (void)dlclose(plugin);
    return argc == 1 && (sem_post(&unloaded) != 0 || sem_wait(&ended) != 0);
}
