/* Without DLOCK_CXX, the namespace has no name that a program may be using for something else. */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include <future>
#include <mutex>

using namespace dlock;
using namespace std;

static int factory, options, pending, result, lock_group, detail;

int main()
{
    mutex one;
    mutex other;
    const future<int> none;
    const guard named(nullptr, "k");
    lock(one, other);
    one.unlock();
    other.unlock();
    return factory + options + pending + result + lock_group + detail + (named ? 1 : 0);
}
