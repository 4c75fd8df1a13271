#!/bin/sh
# A program may unload dlock, and exit, while the thread of a lookup still runs, or a fork.

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh
cp dlock.h tests/building/compile/plugin.c tests/building/compile/unloader.c \
    tests/building/compile/forker.c "$work"
cd "$work" || exit 1

run 120 sh -ec "${CC:-cc} -rdynamic -o unloader unloader.c -ldl -lpthread
    ${CC:-cc} $HIREDIS_CFLAGS -shared -fPIC -o plugin.so plugin.c ${HIREDIS_LIBS:--lhiredis}"
check 'it compiles' is "$status" 0
run 20 ./unloader
check 'the lookup ends after dlclose' is "$status" 0
run 20 ./unloader exits
check 'the program exits during the lookup' is "$status" 0

run 120 sh -ec "${CC:-cc} -rdynamic -o forker forker.c -ldl -lpthread
    ${CC:-cc} $HIREDIS_CFLAGS -U_FORTIFY_SOURCE -Dpoll=nap -shared -fPIC -o plugin.so plugin.c \
        ${HIREDIS_LIBS:--lhiredis}"
check 'it compiles with its own poll' is "$status" 0
run 20 ./forker
check 'the program forks during and after dlclose' is "$status" 0

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
