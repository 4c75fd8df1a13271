/* The C++ layer against a real server. The Makefile builds this suite for several standards,
 * compilers and sanitizers. */
#include "tests/cxx/locks.h"
#include "tests/cxx/async.h"
#include "tests/cxx/mutexes.h"
#include "tests/cxx/callbacks.h"

int main()
{
    return run_side_by_side(4);
}
