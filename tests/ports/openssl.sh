#!/bin/sh
# Builds the TLS suites with conda-forge's OpenSSL 4, where a deprecated call in the header is an
# error, and runs them. The servers keep the system's OpenSSL.
#
#     openssl.sh [SOURCE...]
#
# The default is all TLS suites. QUICK=1 leaves out those about files and about the program's exit.
# shellcheck disable=SC2086 # flags are words

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/sources.sh
directory=build/openssl
mkdir -p $directory || exit 1
if [ $# -eq 0 ]; then
    set -- tests/live/connection/test_live_tls.c tests/engine/connection/test_engine_tls.c
    [ -n "${QUICK:-}" ] || set -- "$@" tests/live/connection/test_live_tls_*.c
fi

fail() {
    echo '0 passed, 1 failed'
    exit 1
}

openssl=$(sh tools/packages/conda.sh openssl 4.0.1) || fail
prefix=${openssl%/bin/*}
lua_flags=$(pkg-config --cflags lua5.1) || fail
lua_libs=$(pkg-config --libs lua5.1) || fail

build() {
    ${CC:-cc} -std=gnu23 -O0 -Wall -Wextra -Werror -DDLOCKI_WARNINGS -I. \
        -isystem "$prefix/include" $HIREDIS_CFLAGS $lua_flags "$@" || fail
}

objects=
for part in $harness_sources tests/harness/model/model.c; do
    build -c -o "$directory/${part##*/}.o" "$part"
    objects="$objects $directory/${part##*/}.o"
done
suites=
for source; do
    suite=$directory/$(basename "$source" .c)
    build -o "$suite" "$source" $objects -lcmocka ${HIREDIS_LIBS:--lhiredis} $lua_libs -lm \
        "$prefix/lib/libssl.so.4" "$prefix/lib/libcrypto.so.4" -Wl,-rpath,"$prefix/lib" -lpthread
    suites="$suites $suite"
done
exec sh tools/run.sh $directory/log $suites
