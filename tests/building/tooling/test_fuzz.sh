#!/bin/sh
# fuzz/ossfuzz.sh builds a target that has neither seeds nor a dictionary, and that build notices
# each kind of overflow into the next member of a struct. `make fuzz` prefers a user's own hiredis,
# its reports have source lines, and no option of libFuzzer hides a crash from it.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tools/packages/clang.sh
mkdir "$work/fuzz" && cp fuzz/ossfuzz.sh fuzz/bounds.h fuzz/input.h "$work/fuzz" || exit 1
cat >"$work/fuzz/bare.c" <<'END'
#include "fuzz/bounds.h"

struct pair {
    char first[8];
    char second[64];
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct fuzz_member members[] = {FUZZ_STRING(struct pair, first), {0}};
    struct pair watched = {"", ""};
    struct pair other = {"", ""};
    char *volatile pointer = watched.first;
    fuzz_watch(&watched, 1, sizeof watched, members);
    switch (size > 0 ? data[0] : 0) {
    case 'a':
        memcpy(other.first, data, size);
        break;
    case 'b':
        snprintf(other.first + 1, size - 1, "%d", 1);
        break;
    case 'c':
        memcpy(pointer + 1, data, size - 1);
        pointer[7] = 0;
        break;
    default:
        for (size_t i = 1; i < size; i++) {
            pointer[i - 1] = 'x';
        }
    }
    fuzz_unwatch(&watched, sizeof watched);
    return 0;
}
END

run 120 env CC="$clang" CXX="$clangxx" CFLAGS='-O1 -fsanitize=fuzzer-no-link' CXXFLAGS= \
    LIB_FUZZING_ENGINE=-fsanitize=fuzzer OUT="$work/built" "$work/fuzz/ossfuzz.sh"
check 'ossfuzz.sh needs no dictionary and no seeds' is "$status $(ls "$work/built")" '0 bare'

try() { # INPUT
    printf %s "$1" >"$work/input"
    run 60 env UBSAN_OPTIONS=symbolize=0 "$work/built/bare" "$work/input"
}
for way in 'a memcpy to an array' 'b snprintf into an array' 'c memcpy through a pointer' \
    'd a loop through a pointer'; do
    try "${way%% *}1234567"
    check "${way#? }: a full buffer passes" is "$status" 0
    try "${way%% *}12345678"
    check "${way#? }: one more byte is noticed" says 'not so:'
done

# --- a user's own hiredis, whose header and function have the same names as the system's

mkdir "$work/copy" "$work/mine"
tar -c --exclude=./build --exclude=./.git --exclude=./fuzz/corpus . | tar -x -C "$work/copy"
echo 'void *redisReaderCreate(void);' >"$work/mine/hiredis.h"
cat >"$work/copy/fuzz/mine.c" <<'END'
#include <hiredis.h>

int LLVMFuzzerTestOneInput(const char *data, unsigned long size)
{
    static void *reader;
    reader = reader ? reader : redisReaderCreate();
    return 0;
}
END

# fuzz_mine BODY: builds the user's library with this function, and fuzzes it.
fuzz_mine() {
    echo "void *redisReaderCreate(void) { $1; }" | "$clang" -x c -c -o "$work/mine/reader.o" -
    ar rcs "$work/mine/libmine.a" "$work/mine/reader.o"
    run 120 env MAKEFLAGS= ASAN_OPTIONS=symbolize=0 make -C "$work/copy" fuzz FUZZ_TARGETS=mine \
        FUZZ_FLAGS=-runs=1 CPPFLAGS="-I $work/mine" LDLIBS="-L$work/mine -lmine" \
        HIREDIS_CFLAGS="-I$work/system"
}
mkdir "$work/system" && echo '#warning the wrong header' >"$work/system/hiredis.h"
cat "$work/mine/hiredis.h" >>"$work/system/hiredis.h"
fuzz_mine 'return 0'
check "make fuzz: the user's headers come first" eval "is $status 0 && ! says 'the wrong header'"
fuzz_mine '__builtin_trap()'
check "make fuzz: the user's library comes first, in its latest build" says 'mine: found a bug'

# --- a machine without llvm-symbolizer

cat >"$work/copy/fuzz/mine.c" <<'END'
static int inlined(const char *data, unsigned long size)
{
    return data[size + 1] == 'x' ? data[0] : data[1];
}

static int overflows(int number)
{
    return number + 2147483647;
}

char *getenv(const char *name);

int LLVMFuzzerTestOneInput(const char *data, unsigned long size)
{
    if (getenv("OVERFLOW")) {
        return overflows((int)size + 1) == 'y';
    }
    return inlined(data, size) == 'y';
}
END
run 120 env MAKEFLAGS= make -C "$work/copy" build/fuzz/mine

# `true` stands for a compiler that knows no symbolizer.
without_symbolizer() {
    run 120 env -C "$work/copy" -u ASAN_SYMBOLIZER_PATH -u UBSAN_OPTIONS CLANG=true "$@"
}
names_the_line() { grep -q '#0 .* in inlined .*mine\.c:3' "$out"; }
without_symbolizer FUZZ_FLAGS=-runs=1 sh fuzz/run.sh build/fuzz mine
check 'a report names the function and the line' names_the_line
check 'addr2line replaces llvm-symbolizer' grep -q 'to repeat it: .*/addr2line ' "$out"
without_symbolizer sh -c "$(sed -n 's/.*to repeat it: //p' "$out")"
check 'the command that repeats a finding names the line too' names_the_line

has_stack() { grep -q '#0 .* in overflows .*mine\.c:8' "$out" && says ' in LLVMFuzzerTest'; }
without_symbolizer OVERFLOW=1 FUZZ_FLAGS=-runs=1 sh fuzz/run.sh build/fuzz mine
check 'a report of UBSan names the function and its caller' has_stack
without_symbolizer OVERFLOW=1 sh -c "$(sed -n 's/.*to repeat it: //p' "$out")"
check 'the command that repeats it prints the stack too' has_stack

# --- the target becomes C++, and only a seed of 10,000 bytes crashes it

rm "$work/copy/fuzz/mine.c"
cat >"$work/copy/fuzz/mine.cpp" <<'END'
#include "fuzz/input.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    delete new int;
    FUZZ_CHECK(size < 10000 || data[9999] != '!' || getenv("MENDED") != nullptr);
    return 0;
}
END
seeds=$work/copy/fuzz/corpus/mine
mkdir -p "$seeds" && printf '%09999d!' 0 >"$seeds/long" && echo short >"$seeds/short"
run 120 env MAKEFLAGS= make -C "$work/copy" build/fuzz/mine build/debug/replay_mine
check 'a target may be C++, also for the replay' is "$status" 0

# with_flags FLAGS [VARIABLE=VALUE]
with_flags() {
    rm -rf "$work/copy/fuzz/findings" "$work/copy/build/fuzz/corpus"
    run 120 env -C "$work/copy" ASAN_OPTIONS=symbolize=0 FUZZ_FLAGS="-runs=1 $1" ${2:+"$2"} \
        sh fuzz/run.sh build/fuzz mine
}
keeps_the_seed() {
    is "$status" 1 && says 'mine: found a bug' &&
        cmp -s "$seeds/long" "$work/copy/fuzz/findings/"mine-*
}
for flags in '' -fork=1 -merge=1 -error_exitcode=0 '-jobs=1 -workers=1' \
    '-fork=1 -artifact_prefix=my-' '-fork=1 -exact_artifact_path=exact'; do
    with_flags "$flags"
    check "a long seed that crashes is a finding: $flags" keeps_the_seed
done
check "the user's copy of a finding stays" cmp "$seeds/long" "$work/copy/exact"

with_flags '-fork=1 -artifact_prefix=my-' MENDED=1
check 'an older finding does not count, and -fork counts its inputs' \
    grep -q 'no bug found in [1-9][0-9]* inputs' "$out"
with_flags -max_len=100
check '-max_len does not cut seeds in silence' says 'cuts seeds of up to 10000 bytes'
with_flags -help=1
check 'a run without inputs gives no verdict' eval '! says "no bug found"'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
