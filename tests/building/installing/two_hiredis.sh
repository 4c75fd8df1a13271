#!/bin/sh
# dlock in a program that has its own hiredis. `make matrix` runs it, because it needs both the
# system's hiredis 0.14 and Debian 13's 1.x.
# shellcheck disable=SC2016 # the inner shell expands these

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tests/harness/shell/pages.sh
unset MAKEFLAGS MAKELEVEL MFLAGS DLOCK_SHARED_HIREDIS
export CC="${CC:-cc}" CFLAGS='-O0 -g0' NO_INSTALL=1
export program="$top/tests/building/compile/beside_hiredis.c"
new=$(dirname "$top"/build/matrix/hiredis/usr/lib/*/libhiredis.so)
export new_lib="$new" link_new="-L$new -Wl,-rpath,$new -lhiredis"
check_out
export checkout socket top
start_server
cd "$work" || exit 1

shell() { run 300 sh -ec "$1"; }
acquires() { # WHAT COMMANDS that build ./program
    shell "rm -f program; ($2); ./program \$socket"
    check "$1: acquires" eval "is $status 0 && says acquired"
}
is_refused() { # WHAT VERSION COMMANDS
    shell "rm -f program; $3; ./program \$socket"
    check "$1: dlock_open names hiredis" \
        eval "is $status 1 && says 'not opened: dlock was compiled for hiredis $2'"
}

# --- the header ---

shell 'implementation="$CC -DDLOCK_IMPLEMENTATION -fPIC -c -x c $top/dlock.h"
    $implementation -o old.o
    $implementation -o new.o -I$top/build/matrix/hiredis/usr/include
    $CC -I$top -c -o program.o $program'
check 'the implementation compiles for both versions' is "$status" 0
link='$CC -o program program.o -pthread'

acquires '0.14 with 0.14' "$link old.o -lhiredis"
acquires '1.x with a static 1.x' "$link new.o \$new_lib/libhiredis.a"
is_refused '0.14 with 1.x' 0.14 "$link old.o \$link_new"
is_refused '1.x with 0.14' 1. "$link new.o -lhiredis"

shell '$CC -shared -Wl,-z,lazy -o plugin.so old.o -lhiredis -pthread
    python3 -c "
import ctypes, os, sys
ctypes.CDLL(None).dlopen(b\"./plugin.so\", os.RTLD_LAZY)
c = ctypes.CDLL(\"./plugin.so\")
c.dlock_open.restype = ctypes.c_void_p
c.dlock_acquire.restype = c.dlock_release.restype = ctypes.c_bool
factory = ctypes.c_void_p(c.dlock_open(sys.argv[1].encode(), None, None))
lock = ctypes.create_string_buffer(c.dlock_sizeof(b\"dlock_lock\"))
ctypes.CDLL(sys.argv[2], os.RTLD_GLOBAL)
assert factory and c.dlock_acquire(factory, lock, b\"key\", None) and c.dlock_release(lock)
c.dlock_close(factory)" $socket $new_lib/libhiredis.so'
check 'a hiredis that is loaded after dlock_open does no harm' is "$status" 0

# --- a project that builds its own hiredis, in a folder with another name ---

mkdir -p project/subprojects
cp -R "$top/build/matrix/sources/hiredis" project/subprojects/hiredis-1
ln -s "$checkout" project/subprojects/dlock
cp "$program" project/program.c

cat >project/CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(program C)
set(DISABLE_TESTS ON CACHE BOOL "")
# hiredis asks for a CMake that is older than CMake 4 supports.
set(CMAKE_POLICY_VERSION_MINIMUM 3.5)
add_subdirectory(subprojects/hiredis-1)
add_subdirectory(subprojects/dlock)
add_executable(program program.c)
target_compile_definitions(program PRIVATE DLOCK_IMPLEMENTATION)
target_link_libraries(program PRIVATE hiredis::hiredis dlock::dlock)
END
acquires "CMake, with the project's hiredis::hiredis" \
    'cmake -S project -B cmake; cmake --build cmake; cp cmake/program .'

printf '[wrap-file]\ndirectory = hiredis-1\n' >project/subprojects/hiredis.wrap
cat >project/subprojects/hiredis-1/meson.build <<'END'
project('hiredis', 'c')
sources = ['alloc.c', 'async.c', 'hiredis.c', 'net.c', 'read.c', 'sds.c']
hiredis_dep = declare_dependency(link_with: static_library('hiredis', sources),
    include_directories: '.')
END
cat >project/meson.build <<'END'
project('program', 'c')
hiredis = subproject('hiredis').get_variable('hiredis_dep')
executable('program', 'program.c', c_args: '-DDLOCK_IMPLEMENTATION',
    dependencies: [hiredis, subproject('dlock').get_variable('dlock_dep')])
END
acquires "Meson, with the project's subproject" \
    'meson setup meson project; meson compile -C meson; cp meson/program .'

# --- libdlock ---

acquires 'libdlock, in a program with 1.x' "make -C \$checkout install-library PREFIX='$work/own'
    $link \$link_new -Lown/lib -Wl,-rpath,'$work/own/lib' -ldlock"

# --- which hiredis each build system links ---

# A stand-in for the library and the extension compiles much faster.
{
    sed -n '1s|$| */|p; /^#define DLOCKI_SONAME_NUMBER /p' "$top/dlock.h"
    echo '#include <hiredis/hiredis.h>'
    echo 'int dlock_feed(redisReader *reader) { return redisReaderFeed(reader, "", 0); }'
} >"$checkout/dlock.h"
rm "$checkout"/python/native/*.c
echo '#include "dlock.h"' >"$checkout/python/native/module.c"
for file in "$checkout"/cli/base/*.c; do echo 'typedef int nothing;' >"$file"; done

# kind: prints how the installed library or extension has hiredis, and whether it has the licence.
kind() {
    nm -D "$(find root -type f -name '*.so*')" | sed -n 's/.* \(.\) redisReaderFeed$/\1/p' |
        sed 's/U/shared/; s/T/exported/' | grep . || echo hidden
    find root -name copyright.hiredis | sed 's/.*/licence/'
}
builds() { # WHAT COMMANDS KIND TEXT
    shell "rm -rf root; $2"
    check "$1" is "$status $(kind | xargs)" "0 $3"
    check "$1, and says so" says "$4"
}
contains() { builds "$1: contains hiredis" "$2" 'hidden licence' 'contains its own hiredis'; }
shares() { builds "$1: uses the shared hiredis" "$2" shared 'uses the shared hiredis'; }

mkdir shared_only not_pic
ln -s "$(realpath "$($CC -print-file-name=libhiredis.so)")" shared_only/libhiredis.so
cp -P shared_only/libhiredis.so not_pic
echo 'static int fed; int *redisReaderFeed(void) { return &fed; }' |
    $CC -fno-pic -c -o not_pic/read.o -x c - && ar rc not_pic/libhiredis.a not_pic/read.o

make="make -C \$checkout install-library PREFIX='$work/root'"
contains make "$make"
shares 'make, over the other kind' "$make >/dev/null; $make DLOCK_SHARED_HIREDIS=1"
contains 'make, with a static HIREDIS_LIBS' "$make HIREDIS_LIBS=-l:libhiredis.a"
shares 'make, with a shared HIREDIS_LIBS' "make -C \$checkout library; $make HIREDIS_LIBS=-lhiredis"
shares "make, with an archive only in another folder" "$make LDFLAGS=-L$work/shared_only"
shares 'make, with an archive that is not position independent' "$make LDFLAGS=-L$work/not_pic"

cmake="cmake -S \$checkout -B by_cmake -DDLOCK_BUILD_LIBRARY=ON"
install='cmake --build by_cmake; cmake --install by_cmake --prefix root'
contains CMake "$cmake; $install"
shares CMake "$cmake -DDLOCK_SHARED_HIREDIS=ON; $install"

meson="meson setup -Dlibrary=true -Dprefix='$work/root' by_meson \$checkout"
contains Meson "$meson; meson install -C by_meson"
shares Meson "$meson --reconfigure -Dshared_hiredis=true; meson install -C by_meson"

pip='$top/build/venv/bin/python -m pip install --verbose --no-index --no-cache-dir \
    --no-build-isolation --target root $checkout/python'
contains pip "$pip"
shares 'pip, after the other kind' "DLOCK_SHARED_HIREDIS=1 $pip"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
