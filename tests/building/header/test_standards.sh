#!/bin/sh
# The header where things are not as usual: with a language standard that is too old or too strict
# it says so in one line, and with another C library, musl, it works.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tools/packages/clang.sh

# refuses COMPILER FLAGS TEXT: one error, which has the text, and no other word of the compiler's.
refuses() {
    case $1 in *++*) suffix=cc ;; *) suffix=c ;; esac
    # shellcheck disable=SC2086 # flags are words
    run 60 $1 $2 -Wall $HIREDIS_CFLAGS -I. -c -o "$work/refused.o" "$work/program.$suffix"
    check "$1 $2: $3" says "$3"
    check "$1 $2: says nothing else" is "$(grep -cE '(error|warning):' "$out")" 1
}

cat >"$work/program.c" <<'END'
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

int main(void)
{
    dlock_lock lock = DLOCK_INIT;
    dlock_factory *factory = dlock_open("redis://127.0.0.1:6379", NULL, NULL);
    dlock_acquire(factory, &lock, "orders:42", NULL);
    dlock_release(&lock);
    dlock_close(factory);
    return 0;
}
END
cp "$work/program.c" "$work/program.cc"
for compiler in gcc "$clang"; do
    refuses "$compiler" '-std=c99 -include stdio.h' 'add -D_POSIX_C_SOURCE=200809L'
    refuses "$compiler" '-std=c17 -D_POSIX_C_SOURCE=200112L' 'add -D_POSIX_C_SOURCE=200809L'
    refuses "$compiler" -std=c89 'C99 or later'
done
for compiler in g++ "$clangxx"; do
    refuses "$compiler" -std=c++98 'C++11 or later'
done

mkdir -p "$work/old/hiredis"
printf '#define HIREDIS_MAJOR 0\n#define HIREDIS_MINOR 11\n' >"$work/old/hiredis/hiredis.h"
run 60 gcc -I. -I"$work/old" -E -o /dev/null "$work/program.c"
check 'a hiredis that is too old is named' says 'hiredis is too old'

# hiredis as Debian builds it is for glibc; of that it needs two functions that musl does not have.
cat >"$work/glibc.c" <<'END'
#include <stdarg.h>
#include <stdio.h>

int __vsnprintf_chk(char *text, size_t size, int flag, size_t room, const char *format, va_list all)
{
    (void)flag, (void)room;
    return vsnprintf(text, size, format, all);
}

int __snprintf_chk(char *text, size_t size, int flag, size_t room, const char *format, ...)
{
    va_list all;
    va_start(all, format);
    int length = __vsnprintf_chk(text, size, flag, room, format, all);
    va_end(all);
    return length;
}
END
# shellcheck disable=SC2086 # flags are words
headers=$(echo '#include <hiredis/hiredis.h>' | gcc $HIREDIS_CFLAGS -M -E - | tr ' ' '\n' |
    grep '/hiredis\.h$')
library=$(gcc -print-file-name=libhiredis.a)
mkdir "$work/musl"
ln -s "${headers%/*}" "$work/musl/hiredis"
for flags in '' -D_GNU_SOURCE -std=c99; do
    # shellcheck disable=SC2086 # flags are words
    run 60 musl-gcc $flags -Wall -Wextra -Werror -DDLOCKI_WARNINGS -I. -I"$work/musl" -static \
        -o "$work/program" tests/building/compile/calls.c "$work/glibc.c" "$library"
    check "musl, '$flags': compiles" is "$status" 0
    run 60 "$work/program"
    check "musl, '$flags': works" is "$status" 0
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
