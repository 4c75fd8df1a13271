#!/bin/bash -eu
# Builds the fuzz targets as OSS-Fuzz does: with $CC, $CXX, $CFLAGS, $CXXFLAGS and
# $LIB_FUZZING_ENGINE, into $OUT, with dictionaries and seeds beside them. Libraries are linked
# statically where they can be, because $OUT is run elsewhere.
#
# Arguments select targets; the default is all. To try it at home:
#     OUT=build/ossfuzz CC=clang CXX=clang++ LIB_FUZZING_ENGINE=-fsanitize=fuzzer \
#     CFLAGS='-g -O1 -fsanitize=fuzzer-no-link,address,undefined' CXXFLAGS=$CFLAGS fuzz/ossfuzz.sh

cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
lua_flags=$(pkg-config --cflags lua5.1 2>/dev/null || echo -I/usr/include/lua5.1)

# static NAME: how to link a library.
static() {
    if $CC -print-file-name="lib$1.a" | grep -q /; then
        echo "-l:lib$1.a"
    else
        echo "-l$1"
    fi
}

# The clang inside Debian 12's AFL++ knows C23 and C++23 only by these names.
compile() {
    local name=${1##*/} compiler="$CC $CFLAGS -std=gnu2x"
    [[ $1 = *.c ]] || compiler="$CXX -std=gnu++2b $CXXFLAGS"
    # shellcheck disable=SC2086 # flags are words
    $compiler -I. $lua_flags -c "$1" -o "$work/${name%.*}.o"
}

shopt -s nullglob
[ $# -gt 0 ] || set -- fuzz/*.{c,cc,cpp}
mkdir -p "$OUT"
for target; do
    target=${target##*/}
    target=${target%.c*}
    for source in "fuzz/$target".{cc,cpp,c}; do
        [ ! -f "$source" ] || break
    done
    [ "$target" != replay ] || continue
    objects=$work/$target.o
    libraries="$(static hiredis) -lpthread"
    compile "$source"
    if [ "$target" = ops ]; then
        compile tests/harness/model/model.c
        objects="$objects $work/model.o"
        libraries="$libraries $(static lua5.1) $(static ssl) $(static crypto) -lcmocka -lm -ldl"
        libraries="$libraries -Wl,-rpath,\$ORIGIN/lib"
        mkdir -p "$OUT/lib"   # of cmocka there is no static library
        cp -L "$($CC -print-file-name=libcmocka.so)" "$OUT/lib/libcmocka.so.0"
    fi
    # shellcheck disable=SC2086
    $CXX $CXXFLAGS $objects -o "$OUT/$target" $LIB_FUZZING_ENGINE $libraries
    [ ! -f "fuzz/$target.dict" ] || cp "fuzz/$target.dict" "$OUT/$target.dict"
    if [ "$(ls "fuzz/corpus/$target" 2>/dev/null)" ]; then
        (cd "fuzz/corpus/$target" && zip -q "$work/$target.zip" ./*)
        mv "$work/$target.zip" "$OUT/${target}_seed_corpus.zip"
    fi
done
