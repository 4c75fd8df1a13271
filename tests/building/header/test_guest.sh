#!/bin/sh
# The header compiles where it is dropped: after the program's macros, and under its warning flags.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tools/packages/clang.sh
here=tests/building/compile

# parse COMMAND: gives guest.c to that compiler.
parse() {
    # shellcheck disable=SC2086 # flags are words
    run 120 $1 -fsyntax-only -I. $HIREDIS_CFLAGS "$here/guest.c"
}

# accepts WHAT COMMAND
accepts() {
    parse "$2"
    check "$1" is "$status" 0
}

macros="-DDLOCK_TLS -include $here/host_macros.h"
accepts 'C after the macros of others' "gcc $macros"
accepts 'C++ after the macros of others' "g++ -xc++ -std=c++20 $macros"

# wraps COMPILER FLAGS
wraps() {
    # shellcheck disable=SC2086 # flags are words
    run 120 $1 $2 -fsyntax-only -I. $HIREDIS_CFLAGS "$here/wrapped.cc"
    check "$1 inside extern \"C\": $2" is "$status" 0
}
wraps g++ -std=c++11
wraps "$clangxx" '-std=c++11 -DDLOCK_CXX'
wraps "$clangxx" '-std=c++11 -DDLOCK_IMPLEMENTATION'
wraps g++ '-std=c++20 -DDLOCK_CXX -DDLOCK_IMPLEMENTATION -DDLOCK_TLS'

both='-Werror -Wall -Wextra -Wpedantic -Wconversion -Wsign-conversion -Wshadow -Wcast-qual
    -Wcast-align=strict -Wswitch-enum -Wswitch-default -Wundef -Wpadded -Wmissing-declarations
    -Wredundant-decls -Wformat=2 -Wlogical-op -Wduplicated-branches -Wunused-macros'
accepts 'gcc with many warnings, and C99 without a flag for POSIX' "gcc -std=c99 $both
    -Wdeclaration-after-statement -Wmissing-prototypes -Wbad-function-cast -Wc++-compat"
accepts 'g++ with many warnings' "g++ -xc++ -std=c++11 $both -Wold-style-cast -Wuseless-cast
    -Wzero-as-null-pointer-constant -Weffc++ -Wctor-dtor-privacy -Wnoexcept -Wsuggest-override"
accepts 'clang with every warning, and C11 without a flag for POSIX' \
    "$clang -std=c11 -Weverything -Werror -DDLOCK_TLS -DDLOCK_STATIC"
accepts 'clang++ with every warning' \
    "$clangxx -xc++ -std=c++17 -Weverything -Werror -Wno-c++98-compat-pedantic"

# shellcheck disable=SC2086 # flags are words
run 120 gcc -O1 -DDLOCK_STATIC -Waggregate-return -Wnull-dereference -Wstrict-overflow=2 -Werror \
    -I. $HIREDIS_CFLAGS -S -o "$work/guest.s" "$here/guest.c"
check 'gcc does not warn of code that it has inlined' is "$status" 0

for compiler in gcc "$clang"; do
    parse "$compiler -Wall -DOWN_FAULT"
    check "$compiler still warns of the program's own code" says 'unused variable'
    parse "$compiler -Wpadded -DDLOCKI_WARNINGS"
    check "$compiler warns of the header in dlock's own builds" \
        grep -q 'dlock.h:.*warning' "$out"
    parse "$compiler -MM"
    check "$compiler lists the header as a dependency" says 'dlock.h'
done

# features FLAGS: what the C library shows to a file.
features() {
    # shellcheck disable=SC2086 # flags are words
    echo '#include <stdio.h>' | gcc $1 $HIREDIS_CFLAGS -dM -E - |
        grep -E '^#define __USE_(POSIX|XOPEN|MISC|GNU)' | sort
}
for flags in -std=c99 '-std=gnu11 -DDLOCK_IMPLEMENTATION' \
    '-std=c11 -D_DEFAULT_SOURCE -DDLOCK_IMPLEMENTATION' \
    '-std=c11 -D_XOPEN_SOURCE=700 -DDLOCK_IMPLEMENTATION'; do
    check "$flags: the C library shows the same names" \
        is "$(features "$flags -include dlock.h")" "$(features "$flags")"
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
