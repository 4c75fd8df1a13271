#!/bin/sh
# Cross-builds the README's C program in a user's own folder, as DIRECTORY/build/program.exe.
#
#     consumer.sh cmake|meson DIRECTORY URL

set -e
cd "$(dirname "$0")/../.."
prefix=$PWD/build/windows
gcc=x86_64-w64-mingw32-gcc-posix
unset CC CFLAGS LDFLAGS
mkdir -p "$2/subprojects/dlock"
cp -R dlock.h CMakeLists.txt cmake meson.build meson_options.txt "$2/subprojects/dlock"
awk '/^```c$/ { on = 1; next } on && /^```/ { exit } on' README.md |
    sed "s|\"redis://[^\"]*\"|\"$3\"|; s|puts(\"|&acquired: |" >"$2/program.c"
cd "$2"

if [ "$1" = cmake ]; then
    cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(program C)
add_subdirectory(subprojects/dlock)
add_executable(program program.c)
target_link_libraries(program dlock::dlock)
END
    cmake -S . -B build -DCMAKE_SYSTEM_NAME=Windows -DCMAKE_C_COMPILER=$gcc \
        "-DCMAKE_PREFIX_PATH=$prefix"
    exec cmake --build build
fi

cat >meson.build <<'END'
project('program', 'c')
executable('program', 'program.c', dependencies: subproject('dlock').get_variable('dlock_dep'))
END
printf '%s\n' 'Name: hiredis' 'Description: its parser' 'Version: 1.2.0' \
    "Cflags: -isystem $prefix/include" "Libs: -L$prefix/lib -lhiredis" >hiredis.pc
cat >cross.ini <<END
[binaries]
c = '$gcc'
pkgconfig = 'pkg-config'
[properties]
pkg_config_libdir = '$PWD'
needs_exe_wrapper = true
[host_machine]
system = 'windows'
cpu_family = 'x86_64'
cpu = 'x86_64'
endian = 'little'
END
meson setup --cross-file cross.ini -Ddebug=false build
exec meson compile -C build
