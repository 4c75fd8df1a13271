#!/bin/sh
# A program may unload dlock, and exit, while the thread of a lookup still runs, or a fork.
# Nothing may call the unloaded code later.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
cp dlock.h tests/building/compile/plugin.c tests/building/compile/unloader.c \
    tests/building/compile/forker.c tests/building/compile/tls_*.c "$work"
cd "$work" || exit 1

run 120 sh -ec "${CC:-cc} -rdynamic -o unloader unloader.c -ldl -lpthread
    ${CC:-cc} $HIREDIS_CFLAGS -shared -fPIC -o plugin.so plugin.c ${HIREDIS_LIBS:--lhiredis}"
check 'it compiles' is "$status" 0
run 20 ./unloader
check 'the lookup ends after dlclose' is "$status" 0
run 20 ./unloader exits
check 'the program exits during the lookup' is "$status" 0

run 120 sh -ec "${CC:-cc} -rdynamic -o forker forker.c -ldl -lpthread
    ${CC:-cc} $HIREDIS_CFLAGS -U_FORTIFY_SOURCE -Dpoll=nap -fPIC -c plugin.c
    ${CC:-cc} -shared -o plugin.so plugin.o ${HIREDIS_LIBS:--lhiredis}"
check 'it compiles with its own poll' is "$status" 0
run 20 ./forker
check 'the program forks during and after dlclose' is "$status" 0

# These link without the compiler's start files, as the recipes for PAM and Redis modules do.
for linker in ld "${CC:-cc} -nostartfiles"; do
    run 120 sh -ec "$linker -shared -o plugin.so plugin.o ${HIREDIS_LIBS:--lhiredis}; ./forker"
    check "$linker: the program forks during and after dlclose" is "$status" 0
done

# The host's threads matter even if dlock has none.
run 120 sh -ec "${CC:-cc} -o tls_unloader tls_unloader.c -ldl -lpthread
    ${CC:-cc} $HIREDIS_CFLAGS -DDLOCK_IMPLEMENTATION -DDLOCK_TLS -DDLOCK_NO_THREADS -fPIC \
        -c -o plugin.o -x c dlock.h"
check 'it compiles with TLS' is "$status" 0
link="${CC:-cc} -shared -o plugin.so plugin.o ${HIREDIS_LIBS:--lhiredis}"
run 120 sh -ec "$link ${TLS_LIBS:--lssl -lcrypto}; ./tls_unloader rediss://localhost"
check 'a plugin with a shared OpenSSL is unloaded' says unloaded
run 30 sh -ec "$link -fPIC tls_service.c ${TLS_LIBS:--lssl -lcrypto} -lpthread
    ./tls_unloader rediss://localhost"
check "a plugin's constructor may wait for a thread that opens a factory" says opened

# Unlike the system's OpenSSL, this library is not marked to stay loaded.
whole='-Wl,--whole-archive -l:libssl.a -l:libcrypto.a -Wl,--no-whole-archive -ldl -lpthread'
run 120 sh -ec "${CC:-cc} -shared -o libsecure.so $whole
    $link ./libsecure.so; ./tls_unloader rediss://localhost"
check 'a separate library with OpenSSL outlives the plugin' says unloaded

# The outer library has its own OpenSSL, of which one function is enough here.
cat >order.c <<'END'
#include <stdio.h>
__attribute__((constructor)) static void start(void) { printf("%d", OUTER); }
#if OUTER
const char *OpenSSL_version(int kind) { return "outer"; }
int main(void) { return 0; }
#endif
END
run 120 sh -ec "$link -fPIC -DOUTER=0 order.c ${TLS_LIBS:--lssl -lcrypto}
    ${CC:-cc} -shared -fPIC -DOUTER=1 -o outer.so order.c -Wl,--no-as-needed ./plugin.so
    ${CC:-cc} -o order ./outer.so; ./order"
check 'constructors keep their order' is "$(tail -n 1 "$out")" 01

run 120 sh -ec "$link -l:libssl.a -l:libcrypto.a -Wl,--exclude-libs,ALL -ldl -lpthread
    ./tls_unloader rediss://localhost"
check 'a plugin that has used its static OpenSSL stays loaded' says kept
run 20 ./tls_unloader redis://localhost
check 'it is unloaded if it has not used TLS' says unloaded

cat >main.c <<'END'
#include "dlock.h"
int main(void) { return dlock_open("rediss://localhost", NULL, NULL) == NULL; }
END
run 120 sh -ec "${CC:-cc} -o built-in main.c plugin.o ${HIREDIS_LIBS:--lhiredis} \
    -l:libssl.a -l:libcrypto.a -ldl -lpthread; PATH=. LD_DEBUG=libs built-in"
# shellcheck disable=SC2016 # it is for eval
check 'a program that contains OpenSSL does not search for itself as a library' \
    eval 'is "$status" 0 && ! says "library=built-in"'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
