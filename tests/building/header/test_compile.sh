#!/bin/sh
# Compiles the small programs in compile/ in every way that the header promises to support, with
# warnings as errors, and runs most. What must not compile has to say why. With QUICK set, only
# clang takes the standards and the variants that differ in a macro, in exceptions or in the mix of
# C and C++, and nothing is optimized. `make lint` and test_languages.sh have the standards with
# gcc.

cd "$(dirname "$0")/../../.." || exit 1
. tests/building/header/compile.sh
. tools/packages/clang.sh
mkdir "$work/gcc" "$work/clang"
c_elsewhere='c11 c17' cxx_elsewhere='c++17 c++20' optimizer=-O3
[ -z "$QUICK" ] || c_elsewhere='' cxx_elsewhere='' optimizer=-O0

files() {
    works "$c: two files, C and C" unit_with.c unit_without.c
    works "$c: two files, C and C++" unit_with.c unit_without.cc
    works "$c: two files, C++ and C" unit_with.cc unit_without.c
    works "$c: two files, C++ and C++" unit_with.cc unit_without.cc
    works "$c: two files, C and C++ inside extern \"C\"" unit_with.c wrapped.cc
    works "$c: two files, DLOCK_STATIC in both" static_one.c static_two.c
    works "$c: two files, another DLOCK_KEY_MAX is noticed" unit_with.c key_max.c
    works "$c: included again and again" twice.c
    works "$c: DLOCK_MALLOC and DLOCK_FREE" memory.c
    works "$c: DLOCK_DEF" linkage.c
}

macros() {
    for flags in -DDLOCK_KEY_MAX=16 -DDLOCK_KEY_MAX=1024 -DDLOCK_DEBT_MAX=2 \
        '-include assert.h -DDLOCK_ASSERT=assert'; do
        works "$c: $flags" calls.c
        parses "$cxx: $flags" calls.cc
    done
    flags=-DDLOCK_STATIC
    works "$c: $flags" calls.c
    works "$cxx: $flags" calls.cc
    flags=-DDLOCK_TLS
    threads="$TLS_LIBS -lpthread"
    works "$c: $flags" calls.c
    works "$cxx: $flags" calls.cc
    threads=-lpthread
}

without_features() {
    flags='-fno-exceptions -fno-rtti'
    works "$cxx: $flags" unit_with.cc no_exceptions.cc
    works "$cxx: $flags, the C++ layer" unit_with.cc layer.cc

    flags=-DDLOCK_NO_THREADS
    threads=
    for program in calls.c calls.cc; do
        works "$c: DLOCK_NO_THREADS, $program" $program
        ! said=$(nm -u "$place/$program.o" | grep -E 'pthread_|sem_')
        verdict $? "$c: DLOCK_NO_THREADS needs nothing of pthread, $program" "$said"
    done
    threads=-lpthread
}

standards() {
    for c_std in c99 c23 gnu17; do
        works "$c -std=$c_std" calls.c
    done
    for c_std in $c_elsewhere gnu99; do
        parses "$c -std=$c_std" calls.c
    done
    for cxx_std in c++11 c++23; do
        works "$cxx -std=$cxx_std" calls.cc
    done
    for cxx_std in c++14 $cxx_elsewhere gnu++11; do
        parses "$cxx -std=$cxx_std" calls.cc
    done
    c_std='c99'
    cxx_std='c++11'
}

# suite C-COMPILER C++-COMPILER
suite() {
    c=$1
    cxx=$2
    flags=
    threads=-lpthread
    c_std='c99'
    if [ -z "$QUICK" ] || [ "$c" != gcc ]; then
        standards
        files
        macros
        without_features
    fi
    flags="$optimizer -fPIC -fvisibility=hidden"
    works "$c: $flags" calls.c
    ! said=$(readelf -sW "$place/calls.c.o" | grep -E '(GLOBAL|WEAK) +DEFAULT .* dlock')
    verdict $? "$c: a shared library would then export nothing of dlock" "$said"

    cxx_std='c++17'
    flags=
    ! said=$(compile unnamed_guard.cc 2>&1) && echo "$said" | grep -q nodiscard
    verdict $? "$cxx: a guard without a name is warned of" "$said"
    cxx_std='c++11'
    ! said=$(compile unnamed_lock.cc 2>&1) && echo "$said" | grep -q 'give the lock a name'
    verdict $? "$cxx: so is a lock without a name" "$said"
    works "$cxx: using namespace dlock brings no new name" using_namespace.cc

    flags=
    refuses "$c: DLOCK_MALLOC alone" DLOCK_FREE malloc_alone.c
    refuses "$c: DLOCK_FREE alone" DLOCK_MALLOC free_alone.c
    refuses "$c: DLOCK_STATIC alone" DLOCK_IMPLEMENTATION static_alone.c
    for flags in -DDLOCK_KEY_MAX=0 -DDLOCK_KEY_MAX=1025; do
        refuses "$c: $flags" '1 to 1024' calls.c
    done
    flags=-DDLOCK_DEBT_MAX=1
    refuses "$c: $flags" '2 or more' calls.c
    flags=
    posix=
    refuses "$c: -std=c99, the implementation comes late" _POSIX_C_SOURCE=200809L twice.c
}

# Each pair of compilers has a directory, and a processor if there are two.
for kind in gcc clang; do
    (
        place=$work/$kind
        case $kind in gcc) suite gcc g++ ;; *) suite "$clang" "$clangxx" ;; esac
        echo "$passed $failed" >"$work/$kind.count"
    ) >"$work/$kind.log" 2>&1 &
    children="$children $!"
done
wait
children=
for c in gcc clang; do
    cat "$work/$c.log"
    read -r more_passed more_failed <"$work/$c.count" || failed=$((failed + 1))
    passed=$((passed + more_passed))
    failed=$((failed + more_failed))
done

echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
