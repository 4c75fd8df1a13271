#!/bin/sh
# dlock called from a C++20 module, with g++ and clang++; the implementation is C or C++.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tools/packages/clang.sh
cp dlock.h tests/building/compile/module.cc tests/building/compile/importer.cc \
    tests/building/compile/unit_with.* "$work"
cd "$work" || exit 1
flags='-std=c++20 -Wall -Wextra -Werror'

# does WHAT COMMANDS
does() {
    run 120 sh -ec "$2"
    check "$1" is "$status" 0
}

runs() {
    for language in c cc; do
        does "$1: it runs with the implementation in a .$language file" \
            "$1 module.o importer.o $language.o ${HIREDIS_LIBS:--lhiredis} -lpthread; ./a.out"
    done
    rm -f module.o importer.o
}

does 'the implementation compiles' "gcc $HIREDIS_CFLAGS -c -o c.o unit_with.c
    $clangxx $HIREDIS_CFLAGS -c -o cc.o unit_with.cc"
does 'g++: the module compiles, and can be imported' "g++ $flags -fmodules-ts -c module.cc
    g++ $flags -fmodules-ts -c importer.cc"
runs g++
does 'clang++: the module compiles, and can be imported' "
    $clangxx $flags -x c++-module --precompile -o locking.pcm module.cc
    $clangxx $flags -c -o module.o locking.pcm
    $clangxx $flags -fprebuilt-module-path=. -c importer.cc"
runs "$clangxx"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
