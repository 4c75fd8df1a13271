#!/bin/sh
# A program may contain dlock twice, and pass handles from one copy to the other.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
here=tests/building/header/copies

# build OUTPUT ARGUMENT...
build() {
    output=$work/$1
    shift
    # shellcheck disable=SC2086 # flags and libraries are words
    run 300 ${CC:-cc} -I. -fPIC ${HIREDIS_CFLAGS:-} -o "$output" "$@" ${HIREDIS_LIBS:--lhiredis} \
        -lpthread -ldl
    check "${output##*/} builds" is "$status" 0
}

# works WHAT PROGRAM LIBRARY...
works() {
    title=$1
    program=$work/$2
    shift 2
    run 120 "$program" "unix://$socket" "$@"
    check "$title" is "$status" 0
}

start_server
for name in first second; do
    build "$name.o" -c -DDLOCK_STATIC "-DCOPY=${name}_copy" "$here/copy.c"
    build "$name.so" -shared "-DCOPY=${name}_copy" "$here/copy.c"
done

build static -DLINKED "$here/host.c" "$work/first.o" "$work/second.o"
works 'DLOCK_STATIC in two files' static
build closed "$here/closed.c" "$work/first.o" "$work/second.o"
works 'two copies leave the closed descriptors 0 to 2 free' closed
build linked -DLINKED "$here/host.c" "$work/first.so" "$work/second.so"
works 'two shared libraries that export the same names' linked
build loader "$here/host.c"
works 'two shared libraries, with dlopen and dlclose' loader "$work/first.so" "$work/second.so"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
