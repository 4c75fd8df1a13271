#!/bin/sh
# Builds one program for `make test-windows` in build/windows, or the libraries that they need.
#
#     build.sh ready | live.exe | alone.exe | layer.exe | worker.exe | msvc.exe
#     build.sh as-msvc ARGUMENT...     runs clang as Microsoft's compiler
#     build.sh layer-as-msvc           checks the C++ layer's code for that compiler

cd "$(dirname "$0")/../.." || exit 1
. tools/packages/clang.sh
out=build/windows
gcc=x86_64-w64-mingw32-gcc-posix
hiredis=build/matrix/sources/hiredis
wine_headers=/usr/include/wine/wine
strict="-Wall -Wextra -Werror -DDLOCKI_WARNINGS -I. -isystem $out/include"
libraries="-static -L$out/lib -lhiredis -lws2_32 -lbcrypt"

# The library needs only the parser of hiredis. OpenSSL is built with Microsoft's compiler.
prepare() {
    rm -rf $out && mkdir -p $out/include/hiredis $out/lib &&
        cp $hiredis/*.h $out/include/hiredis || return
    for name in read sds alloc; do
        $gcc -c -O1 -w -o $out/lib/$name.o $hiredis/$name.c || return
    done
    x86_64-w64-mingw32-ar rcs $out/lib/libhiredis.a $out/lib/*.o &&
        openssl=$(sh tools/packages/conda.sh openssl 3.5 win-64) || return
    cp -R "${openssl%/bin/*}/Library/include/openssl" $out/include &&
        cp "${openssl%/bin/*}"/Library/bin/lib*.dll $out && : >$out/ready
}

# With Wine's headers and import libraries in place of Microsoft's.
as_msvc() {
    # shellcheck disable=SC2086 # flags are words
    $clang --target=x86_64-pc-windows-msvc -D_UCRT -nostdlibinc $strict \
        -isystem $wine_headers/msvcrt -isystem $wine_headers/windows -isystem tests/windows/stubs \
        -include tests/windows/as_msvc.h "$@"
}

# shellcheck disable=SC2086 # flags are words
case $1 in
ready) prepare ;;
live.exe)
    $gcc -std=c99 $strict -DDLOCK_TLS -o $out/$1 tests/windows/live.c $libraries \
        -Wl,-Bdynamic $out/libssl-3-x64.dll $out/libcrypto-3-x64.dll -Wl,-Bstatic
    ;;
alone.exe)
    $clang --target=x86_64-w64-mingw32 $strict -DDLOCK_NO_THREADS -c -o $out/alone.o \
        tests/windows/live.c && $gcc -o $out/$1 $out/alone.o $libraries
    ;;
layer.exe)
    x86_64-w64-mingw32-g++-posix -std=c++11 $strict -o $out/$1 tests/windows/layer.cc $libraries
    ;;
worker.exe) $gcc $strict -o $out/$1 stress/any/workers/dlock.c $libraries ;;
msvc.exe) # MinGW has no stack probe of that name, and does not know the linker's pragmas.
    as_msvc -std=c11 -mno-stack-arg-probe -c -o $out/msvc.o tests/windows/live.c &&
        x86_64-w64-mingw32-objcopy -R .drectve $out/msvc.o &&
        $gcc -o $out/$1 $out/msvc.o $libraries /usr/lib/*/wine/x86_64-windows/libucrtbase.a
    ;;
as-msvc) shift && as_msvc "$@" ;;
layer-as-msvc)
    headers=$(dirname "$($gcc -print-libgcc-file-name)")/include/c++
    $clangxx --target=x86_64-w64-mingw32 -fms-extensions -std=c++17 $strict -fsyntax-only \
        -nostdinc++ -isystem "$headers" -isystem "$headers/x86_64-w64-mingw32" \
        -include tests/windows/as_msvc.h tests/windows/layer.cc
    ;;
*) echo "build.sh: unknown target $1" >&2 && exit 2 ;;
esac
