#!/bin/sh
# Builds and installs the shared library with make, CMake and Meson, and runs the samples of
# docs/shared-library.md with it. test_ways.sh has its Debian packages, and test_abi.sh its promise.
# shellcheck disable=SC2016 # the inner shell expands these

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tests/harness/shell/pages.sh
unset MAKEFLAGS MAKELEVEL MFLAGS
export CFLAGS='-O0 -g0'
user=$work/user
copy=$user/subprojects/dlock
mkdir -p "$copy"
copy_sources . "$copy"
sed '/^#endif .* DLOCK_H /q' dlock.h >"$work/public.h"
start_server

sample() { # LANGUAGE
    sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/p" "$copy/docs/shared-library.md" |
        sed "/^\`\`\`/d; s|redis://[^\"]*|unix://$socket|"
}
cd "$user" || exit 1
# A scoped handle makes the header's inline code call the library.
first_program | sed "/^#define DLOCK_IMPLEMENTATION/d; s|redis://[^\"]*|unix://$socket|
    s/dlock_lock lock = DLOCK_INIT/DLOCK_SCOPED(lock)/; /dlock_release/d" >program.c
sample lua >program.lua
sample cmake >CMakeLists.txt
sample meson >meson.build

does() { # WHAT COMMANDS
    run 300 sh -ec "$2"
    check "$1" is "$status" 0
}

locks() { # WHAT COMMANDS
    run 300 sh -ec "$2"
    check "$1: acquires and releases" \
        eval "is $status 0 && says 'acquired, fence 1' && is $(redis exists lock:orders:42) 0"
}

# inspect WHAT FILE: all build systems must make the same library.
inspect() {
    check "$1: exports what the public part declares, and nothing else" is \
        "$(nm -D --defined-only "$2" | cut -d ' ' -f 3 | sort)" \
        "$(sed -n 's/^[A-Z].*[ *]\(dlocki\?_[a-z_]*\)(.*/\1/p' "$work/public.h" | sort -u)"

    run 60 readelf -drW "$2"
    check "$1: has the SONAME" says '[libdlock.so.1]'
    check "$1: needs no shared hiredis" eval '! says libhiredis'
    check "$1: has TLS" says '[libssl.so'
    check "$1: cannot call another copy of dlock" eval '! says " dlock"'
}

use_prefix() {
    export PKG_CONFIG_PATH="$1/lib/pkgconfig" LD_LIBRARY_PATH="$1/lib" CMAKE_PREFIX_PATH="$1"
}

# --- make ---

run 60 make -C "$copy" install-library PREFIX="$work/failed" LDFLAGS=--no-such-option
check 'make install-library: a failure of the compiler is an error' \
    eval "is $status 2 && says 'not installed' && says no-such-option"
run 60 cmake -S . -B without -DCMAKE_PREFIX_PATH="$work/failed"
check 'CMake: without the library it says what to install' says libdlock-shared-dev

does 'make install-library' "make -C '$copy' install-library PREFIX='$work/prefix'"
check 'make install-library: leaves no build/, which might belong to root' [ ! -e "$copy/build" ]
inspect make "$work/prefix/lib/libdlock.so"

use_prefix "$work/prefix"
locks pkg-config "$(sample sh); ./program"
locks 'CMake, without hiredis' 'cmake -S . -B found -DDLOCK_HIREDIS_LIBRARY=OFF
    cmake --build found; found/program'
locks Meson 'meson setup installed; meson compile -C installed; installed/program'
locks LuaJIT 'luajit program.lua'
does 'the C++ classes link and run' "${CXX:-c++} -std=c++11 -idirafter '$copy' -o layer \
    '$copy/tests/building/compile/layer.cc' \$(pkg-config --cflags --libs libdlock); ./layer"

run 60 sh -ec "$(sample sh) -DDLOCK_KEY_MAX=255; ./program"
check 'another DLOCK_KEY_MAX is refused' eval "is $status 1 && says 'DLOCK_KEY_MAX is 256'"

does 'make uninstall' "make -C '$copy' uninstall PREFIX='$work/prefix'"
check 'make uninstall: leaves no file and no link' is "$(find "$work/prefix" ! -type d)" ''

# With -n, ldconfig reads only that folder, and leaves the machine's cache alone.
checkout=$copy
typed "ldconfig() { /sbin/ldconfig -nv '$work/root/usr/local/lib'; }
    $(block docs/shared-library.md 'make library')"
check "the page's commands install the library" eval "is $status 0 && says 'libdlock.so.1 ->'"

locks 'make library, not installed' "cc -I'$copy' program.c -L'$copy/build' -ldlock
    LD_LIBRARY_PATH='$copy/build' ./a.out"
check 'make library: libdlock.so can be copied alone' [ ! -h "$copy/build/libdlock.so" ]

root="$work/a root"
for libdir in lib64 /opt/lib64; do
    places="DESTDIR='$root' PREFIX=/opt LIBDIR=$libdir"
    does "LIBDIR=$libdir: installs the library that was built" \
        "make -C '$copy' install-library $places | grep 'from build/'
        cmp '$copy/build/libdlock.so' '$root/opt/lib64/libdlock.so'"
    run 60 env PKG_CONFIG_PATH="$root/opt/lib64/pkgconfig" pkg-config --libs libdlock
    check "LIBDIR=$libdir: pkg-config gets it without DESTDIR" says '-L/opt/lib64 -ldlock'
    run 60 sh -c "make -C '$copy' uninstall $places"
    check "LIBDIR=$libdir: uninstalls" is "$(find "$root" ! -type d)" ''
done

# This compiler only notes its arguments in the file that it makes.
cat >"$work/cc" <<'END'
#!/bin/sh
for word; do [ "$last" != -o ] || echo "$*" >"$word"; last=$word; done
END
chmod +x "$work/cc"
reinstall() { run 60 "$@" -C "$copy" install-library PREFIX="$work/again"; }
has_flag() { is "$status" 0 && grep -qF -- "$1" "$work/again/lib/libdlock.so"; }

first="CPPFLAGS=-DFIRST='\"a\"'"
run 60 make -C "$copy" library CC="$work/cc" "$first"
reinstall env -u CC make
check 'make install-library: without flags, keeps those of make library' has_flag -DFIRST
reinstall make CC="$work/cc" "$first"
check 'make install-library: with the same flags, does not compile again' says 'from build/'
for name in CPPFLAGS CFLAGS LDFLAGS LDLIBS HIREDIS_CFLAGS HIREDIS_LIBS TLS_LIBS; do
    reinstall make CC="$work/cc" "$name=-DNEW_$name"
    check "make install-library: uses another $name" has_flag "-DNEW_$name"
done
reinstall env CC="$work/cc" LDFLAGS=-DEXPORTED make
check 'make install-library: uses the flags of the environment' has_flag -DEXPORTED
reinstall make CC=false
check 'make install-library: uses another compiler' says 'not installed'

touch -t 200001010000 "$copy/build/libdlock.so"
reinstall make CC="$work/cc"
check 'make install-library: does not install an outdated library' \
    eval "is $status 0 && ! has_flag -DFIRST"

# --- CMake and Meson, in a user's project ---

mkdir contains
cp program.c contains
sample cmake | sed "s|^find_package.*|add_subdirectory($copy dlock)|" >contains/CMakeLists.txt
locks 'CMake: add_subdirectory, in a project that hides its symbols' 'cd contains
    cmake -S . -B build -DDLOCK_BUILD_LIBRARY=ON -DCMAKE_C_VISIBILITY_PRESET=hidden
    cmake --build build; build/program'

printf '[wrap-file]\n[provide]\nlibdlock = libdlock_dep\n' >subprojects/dlock.wrap
locks 'Meson: a wrap' 'meson setup wrapped -Ddlock:library=true --wrap-mode=forcefallback
    meson compile -C wrapped; wrapped/program'

# --- CMake and Meson, in dlock's folder ---

use_prefix "$work/by_cmake"
locks 'cmake --install' "cmake -S '$copy' -B cmake -DDLOCK_BUILD_LIBRARY=ON
    cmake --build cmake; cmake --install cmake --prefix '$work/by_cmake'
    cmake -S . -B by_cmake; cmake --build by_cmake; by_cmake/program"
inspect CMake "$work"/by_cmake/lib*/libdlock.so

use_prefix "$work/by_meson"
locks 'meson install' "meson setup -Dlibrary=true -Dprefix='$work/by_meson' -Dlibdir=lib meson \
    '$copy'; meson install -C meson; $(sample sh); ./program"
inspect Meson "$work/by_meson/lib/libdlock.so"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
