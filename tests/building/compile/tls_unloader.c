/* A thread uses TLS in a plugin, unloads the plugin, and ends. Prints whether that was kept. */
#include "dlock.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>

typedef dlock_factory *open_function(const char *, const dlock_config *, dlock_error *);
typedef void close_function(dlock_factory *);

static void *use_plugin(void *url)
{
    void *plugin = dlopen("./plugin.so", RTLD_NOW);
    if (plugin == NULL) {
        return NULL;
    }

    dlock_factory *factory = ((open_function *)dlsym(plugin, "dlock_open"))(url, NULL, NULL);
    ((close_function *)dlsym(plugin, "dlock_close"))(factory);
    (void)dlclose(plugin);
    return factory != NULL ? url : NULL;
}

int main(int argc, char **argv)
{
    pthread_t thread;
    void *used = NULL;
    if (argc != 2 || pthread_create(&thread, NULL, use_plugin, argv[1]) != 0 ||
        pthread_join(thread, &used) != 0 || used == NULL) {
        return 1;
    }

    puts(dlopen("./plugin.so", RTLD_NOW | RTLD_NOLOAD) != NULL ? "kept" : "unloaded");
    return 0;
}
