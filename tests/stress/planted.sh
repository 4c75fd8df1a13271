#!/bin/sh
# Builds a stress program with a bug in its library. Read with "." after checks.sh.
# shellcheck disable=SC2154 # checks.sh sets the variables

# find_objects PROGRAM: sets `objects` to those of its debug build, without the library.
find_objects() {
    MAKEFLAGS='' make --silent --eval "objects: build/debug/$1
	@echo \$(call WITHOUT_LIBRARY,debug,$1)" objects >"$out" 2>&1 && objects=$(tail -n 1 "$out")
}

# plants PROGRAM SED: links $work/PROGRAM of those objects, with a header that has this change.
# Only link.c has the code of the header.
plants() {
    mkdir -p "$work/broken"
    sed "$2" dlock.h >"$work/broken/dlock.h"
    # shellcheck disable=SC2086 # words
    ! cmp -s dlock.h "$work/broken/dlock.h" &&
        ${CC:-cc} -std=gnu23 "-I$work/broken" -I. ${HIREDIS_CFLAGS:-} ${CFLAGS:-} -o "$work/$1" \
            stress/shared/servers/link.c $objects \
            ${HIREDIS_LIBS:--lhiredis} ${TLS_LIBS:--lssl -lcrypto} -lpthread >"$out" 2>&1
}
