#!/bin/sh
# Builds and runs suites with another C library, or for another processor under qemu-user.
#
#     linux.sh SYSTEM [SOURCE...]     the default is the suites that depend most on the system
#     linux.sh --needs SYSTEM...      prints what they need, as tools/packages/deps.sh reads it
#
# SYSTEM is musl, glibc2.17, arm64, armhf, i686 or s390x. hiredis, cmocka and Lua are compiled from
# the sources that matrix.sh fetches, so the machine needs no foreign dpkg architecture. qemu is
# called by name, so it needs no binfmt. Redis runs natively. OpenSSL is not built: suites with TLS
# cannot be named. glibc2.17 comes from conda-forge, and also gets a program in C++.
# shellcheck disable=SC2086 # flags are words

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/sources.sh
sources=build/matrix/sources

fail() {
    echo "linux.sh: $*" >&2
    exit 1
}

# cross TRIPLET DEBIAN_ARCHITECTURE QEMU_ARCHITECTURE
cross() {
    compiler=$1-gcc
    emulator="qemu-$3 -L /usr/$1"
    rpath=-Wl,-rpath,/usr/$1/lib # otherwise i686 loads the machine's own 32-bit C library
    needs="$compiler=gcc-$1 /usr/$1/include/stdio.h=libc6-dev-$2-cross qemu-$3=qemu-user"
}

choose() {
    case $1 in
    musl) compiler=musl-gcc emulator='' rpath='' needs=musl-gcc=musl-tools ;;
    glibc2.17) compiler=gcc emulator='' rpath='' needs='gcc=gcc g++=g++' ;;
    arm64) cross aarch64-linux-gnu arm64 aarch64 ;;
    armhf) cross arm-linux-gnueabihf armhf arm ;;
    i686) cross i686-linux-gnu i386 i386 ;;
    s390x) cross s390x-linux-gnu s390x s390x ;;
    *) fail "expected musl, glibc2.17, arm64, armhf, i686 or s390x, not '$1'" ;;
    esac
}

conda_prefix() { # PACKAGE VERSION
    program=$(sh tools/packages/conda.sh "$@") && echo "${program%/bin/*}"
}

# The programs also run with that C library and its loader.
use_old_glibc() {
    triplet=x86_64-conda-linux-gnu
    root=$(conda_prefix sysroot_linux-64 2.17)/$triplet/sysroot || exit
    sysroot="--sysroot=$root -B$root/usr/lib64 -L$root/lib64"
    compiler="gcc $sysroot"
    rpath="-Wl,-rpath,$root/lib64,--disable-new-dtags,--dynamic-linker,$root/lib64/ld-2.17.so"
    for_tests='-isystem tests/ports/glibc -Wl,--no-as-needed,-lrt'
}

# Debian's libstdc++ and libgcc need a newer glibc. This program is built without $for_tests.
build_old_cxx() {
    cxx=$(conda_prefix libstdcxx-devel_linux-64 12.2.0) || exit
    unwinder=$(conda_prefix libgcc-devel_linux-64 12.2.0) || exit
    headers=$cxx/$triplet/include/c++/12.2.0
    archives=lib/gcc/$triplet/12.2.0

    gcc $sysroot -std=c++11 -O0 -Wall -Wextra -Werror -DDLOCKI_WARNINGS -I. -isystem $sources \
        -nostdinc++ -isystem "$headers" -isystem "$headers/$triplet" -o "$directory/calls_cxx" \
        tests/building/compile/calls.cc "$sources/$system-hiredis.o" "$cxx/$archives/libstdc++.a" \
        "$unwinder/$archives/libgcc_eh.a" -static-libgcc $rpath -lpthread ||
        fail "the build of C++ for $system failed"
    suites="$suites $directory/calls_cxx"
}

# library NAME FLAGS SOURCE...: one object, kept until the sources are fetched again.
library() {
    object=$sources/$system-$1.o
    flags=$2
    shift 2
    [ -f $object ] || $compiler -O0 -w -r $flags -o $object "$@" || fail "cannot build $object"
    objects="$objects $object"
}

build() {
    $compiler -std=gnu2x -O0 -Wall -Wextra -Werror -Wno-psabi -I. -isystem $sources \
        -DDLOCKI_WARNINGS -isystem $sources/cmocka/include -isystem $sources/lua5.1/src "$@" ||
        fail "the build for $system failed"
}

build_shared_objects() {
    objects=
    # shellcheck disable=SC2046 # words
    library hiredis -std=gnu99 $(printf "$sources/hiredis/%s.c " alloc async hiredis net read sds)
    library cmocka "-I$sources/cmocka/include $(printf ' -DHAVE_%s' SIGNAL_H INTTYPES_H STRINGS_H \
        STRSIGNAL SIGLONGJMP GCC_THREAD_LOCAL_STORAGE)" $sources/cmocka/src/cmocka.c
    library lua "-include stdio.h -DLUA_USE_POSIX -I$sources/lua5.1/src -Dmain=lua_main" \
        $sources/lua5.1/etc/all.c
    for part in $harness_sources tests/harness/model/model.c; do
        build $for_tests -c -o "$directory/${part##*/}.o" "$part"
        objects="$objects $directory/${part##*/}.o"
    done
}

# As in tests/tests.mk, the library's suites share one copy, unless they define a macro for it.
build_implementation() {
    mkdir -p "$directory/declared" "$directory/defined" && sh tools/header.sh --lua &&
        awk -f tools/header/split.awk >"$directory/declared/dlock.h" &&
        awk -v keep=. -f tools/header/split.awk >"$directory/defined/dlock.h" || exit 1
    build -iquote "$directory/defined" -c -o "$directory/library.o" tests/harness/linked/library.c
}

# build_suite SOURCE: the program, and a script that runs it.
build_suite() {
    name=$(basename "$1" .c)
    shared=
    case $1 in tests/unit/* | tests/engine/* | tests/live/*)
        grep -q '^#define DLOCK_' "$1" || shared="-iquote $directory/declared $directory/library.o"
        ;;
    esac
    build $for_tests -o "$directory/$name" "$1" $shared $objects $rpath -lm -pthread
    left_out=
    [ -z "$emulator" ] || while read -r where suite test reason; do
        [ "$where" = all ] || [ "$where" = "$system" ] || continue
        [ "$suite" = "$name" ] || continue
        grep -rq "^TEST($test[,)]" "${1%/*}" || fail "left_out.txt names $test, which is gone"
        echo "left out: $test: $reason"
        left_out=$left_out$test,
    done <tests/ports/left_out.txt
    echo "exec env DLOCK_LEAVE_OUT=$left_out $emulator $directory/$name" >"$directory/$name.sh"
    suites="$suites $directory/$name.sh"
}

if [ "$1" = --needs ]; then
    shift
    for system; do
        choose "$system"
        echo "$needs"
    done
    exit
fi

system=$1
choose "$system"
shift
# test_platform replaces getrandom, which glibc 2.17 lacks.
[ $# -gt 0 ] || [ "$system" != glibc2.17 ] || set -- tests/live/handles/test_live_process.c
[ $# -gt 0 ] || set -- tests/live/handles/test_live_process.c \
    tests/engine/acquire/test_engine_calls.c tests/unit/test_platform.c \
    tests/unit/test_transport.c tests/unit/test_keys.c tests/unit/test_options.c
missing=$(sh tools/packages/deps.sh missing $needs server=redis-server)
[ -z "$missing" ] || fail "$system needs $missing: run make deps DEPS_FOR=matrix PORTS=$system"
[ -d $sources ] && [ -f build/matrix/ready ] || sh tools/matrix.sh fetch build/matrix || exit

for_tests=
[ "$system" != glibc2.17 ] || use_old_glibc
directory=build/ports/$system
mkdir -p $directory || exit 1
build_shared_objects
build_implementation
suites=
for source; do
    build_suite "$source"
done
[ "$system" != glibc2.17 ] || build_old_cxx
exec sh tools/run.sh $directory/log $suites
