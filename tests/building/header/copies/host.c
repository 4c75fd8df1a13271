/* Passes handles between two copies of dlock.
 *
 *     host URL                   with -DLINKED: both are part of this program
 *     host URL LIBRARY LIBRARY   loads them, and unloads the first while its handles still exist */
#include "copy.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>

static void must_hold(bool condition, const char *text)
{
    if (!condition) {
        (void)fprintf(stderr, "false: %s\n", text);
        _Exit(1);
    }
}
#define CHECK(condition) must_hold((condition), #condition)

/* Returns a handle whose factory `one` has closed. */
static dlock_lock exchange(const struct copy *one, const struct copy *other, const char *url)
{
    dlock_factory *factory = one->open(url);
    dlock_factory *others = other->open(url);
    dlock_lock lock = DLOCK_INIT;
    dlock_lock moved = DLOCK_INIT;
    CHECK(one->acquire(factory, &lock, "a", NULL));
    CHECK(other->is_acquired(&lock));
    CHECK(other->move(&moved, &lock));
    CHECK(other->release(&moved));
    CHECK(other->acquire(factory, &lock, "a", NULL));
    CHECK(other->acquire(others, &moved, "b", NULL));
    one->close(factory);
    CHECK(!other->is_acquired(&lock));
    CHECK(one->is_acquired(&moved));
    one->close(others);
    CHECK(!other->is_acquired(&moved));
    return lock;
}

static void use_after_close(const struct copy *copy, dlock_lock old, const char *url)
{
    dlock_factory *factory = copy->open(url);
    dlock_lock lock = DLOCK_INIT;
    CHECK(copy->acquire(factory, &lock, "a", NULL));
    CHECK(!copy->is_acquired(&old));
    CHECK(!copy->release(&old));
    CHECK(copy->why(&old)->code == DLOCK_ARGUMENT);
    CHECK(copy->acquire(factory, &old, "b", NULL));
    CHECK(copy->release(&lock));
    copy->close(factory);
}

#ifdef LINKED
int main(int argc, char **argv)
{
    CHECK(argc == 2);
    use_after_close(&second_copy, exchange(&first_copy, &second_copy, argv[1]), argv[1]);
    return 0;
}
#else
static const struct copy *load(const char *path, const char *name, void **library)
{
    *library = dlopen(path, RTLD_NOW);
    CHECK(*library != NULL);
    return dlsym(*library, name);
}

int main(int argc, char **argv)
{
    void *libraries[2];
    CHECK(argc == 4);
    const struct copy *second = load(argv[3], "second_copy", &libraries[1]);
    dlock_lock old = exchange(load(argv[2], "first_copy", &libraries[0]), second, argv[1]);
    CHECK(dlclose(libraries[0]) == 0);
    use_after_close(second, old, argv[1]);
    use_after_close(load(argv[2], "first_copy", &libraries[0]), old, argv[1]);
    return 0;
}
#endif
