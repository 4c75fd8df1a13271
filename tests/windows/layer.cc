/* The C++ layer on Windows: layer.exe URL. The exit status is the number of failures. */
#define DLOCK_CXX
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include <mutex>

static bool is_held(const dlock::factory &locks)
{
    return locks.acquire("layer").error() == DLOCK_BUSY;
}

static int count_failures(const char *url)
{
    const dlock::factory locks(url);
    dlock::mutex mutex(locks, "layer");
    int sum = 0;
    int wrong = 0;
    {
        DLOCK_SCOPED(scoped);
        wrong += !dlock_acquire(locks.get(), &scoped, "layer", nullptr) || !is_held(locks);
    }
    wrong += !locks.acquire_async("layer").future().get().release_async().future().get();
    const auto add = [&] {
        for (int i = 0; i < 20; i++) {
            const std::lock_guard<dlock::mutex> held(mutex);
            sum = std::max(sum, 0) + 1;   /* windows.h must not have defined max */
        }
    };
    std::thread second(add);
    add();
    second.join();
    return wrong + (sum != 40) + is_held(locks);
}

int main(int argc, char **argv)
{
    try {
        return argc == 2 ? count_failures(argv[1]) : 2;
    } catch (const std::exception &error) {
        puts(error.what());
        return 1;
    }
}
