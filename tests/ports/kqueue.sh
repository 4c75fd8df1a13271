#!/bin/sh
# Runs the header's code for macOS on Linux, on the kqueue that tests/ports/kqueue emulates.
#
#     kqueue.sh [SOURCE...]
#
# The default is the suites that depend most on the system. For all, pass tests/live/*/test_*.c.
# shellcheck disable=SC2086 # flags are words

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/sources.sh
directory=build/kqueue
mkdir -p $directory || exit 1
if [ $# -eq 0 ]; then
    set -- tests/unit/test_transport.c
    for name in loop told renew process descriptors; do
        set -- "$@" tests/live/*/"test_live_$name.c"
    done
fi

# _FORTIFY_SOURCE would rename the functions that the emulation wraps.
build() {
    ${CC:-cc} -std=gnu23 -O0 -Wall -Wextra -Werror -U_FORTIFY_SOURCE -DDLOCKI_BSD -I. \
        -DDLOCKI_WARNINGS -Itests/ports/kqueue $HIREDIS_CFLAGS "$@" && return
    echo '0 passed, 1 failed'
    exit 1
}

objects=
for part in $harness_sources tests/ports/kqueue/kqueue.c; do
    build -c -o "$directory/${part##*/}.o" "$part"
    objects="$objects $directory/${part##*/}.o"
done
suites=
for source; do
    suite=$directory/$(basename "$source" .c)
    build -o "$suite" "$source" $objects -Wl,--wrap=close,--wrap=read,--wrap=recv -lcmocka \
        ${HIREDIS_LIBS:--lhiredis} ${TLS_LIBS:--lssl -lcrypto} -lpthread
    suites="$suites $suite"
done
exec sh tools/run.sh $directory/log $suites
