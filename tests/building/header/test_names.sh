#!/bin/sh
# A header shares its names with every program that includes it. So each macro, each symbol and
# each included file is looked at, and each function of the system that the code calls.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
printf '#include "dlock.h"\n' >"$work/public.c"
printf '#define DLOCK_IMPLEMENTATION\n#include "dlock.h"\n' >"$work/all.c"
cp "$work/all.c" "$work/all.cc"

# none WHAT LINES: there are no such lines.
none() {
    [ -z "$2" ]
    verdict $? "$1" "$2"
}

# no_call WHAT NAMES: the code calls no function with one of these names.
no_call() {
    none "$language: no call that $1" "$(grep -xE "$2" "$work/calls")"
}

# macros FILE: the names of the macros that dlock.h itself leaves defined.
macros() {
    # shellcheck disable=SC2086 # flags are words
    ${CC:-cc} -I. $HIREDIS_CFLAGS -dD -E "$1" | awk '
        /^# [0-9]+ "/ { ours = $3 ~ /dlock\.h"$/ }
        ours && $1 == "#define" { sub(/\(.*/, "", $2); defined[$2] = 1 }
        ours && $1 == "#undef" { delete defined[$2] }
        END { for (name in defined) print name }'
}

none 'every macro of the public half begins with DLOCK_' \
    "$(macros "$work/public.c" | grep -vE '^DLOCK_')"
none 'every macro of the implementation begins with DLOCK_, DLOCKI_ or dlocki_' \
    "$(macros "$work/all.c" | grep -vE '^(DLOCK_|DLOCKI_|dlocki_)')"
none 'there are macros to look at' "$([ -n "$(macros "$work/public.c")" ] || echo none)"

sed '/^#endif \/\* DLOCK_H \*\//q' dlock.h >"$work/public.h"
functions=$(sed -n 's/^[A-Z].*[ *]\(dlock_[a-z_]*\)(.*/\1/p' "$work/public.h")
none 'there are functions to look at' "$(echo "$functions" | grep -qx dlock_open || echo none)"

# Without -fno-pie a constant table of pointers counts as data that can be written.
for language in C C++ 'C with TLS' 'C++ with TLS'; do
    compiler=${CC:-cc}
    file=$work/all.c
    flags="-I. $HIREDIS_CFLAGS -fno-pie -O0"
    case $language in C++*) compiler=${CXX:-g++} file=$work/all.cc ;; esac
    case $language in *TLS) flags="$flags -DDLOCK_TLS" ;; esac
    # shellcheck disable=SC2086 # flags are words
    none "$language: it compiles" \
        "$($compiler $flags -c -o "$work/all.o" "$file" 2>&1)"
    nm -C "$work/all.o" | sed 's/^[0-9a-f]*  *//' >"$work/symbols"
    sed -n 's/^U //p' "$work/symbols" >"$work/calls"
    # Weak ones are templates of the C++ library, and so are local constants in its namespace. Local
    # ones that begin with sds or ERR_ are inline functions of hiredis's and OpenSSL's headers. One
    # with a dot and a number at its end belongs to a single function.
    none "$language: every symbol begins with dlock" "$(
        grep -vE '^[UVWuvw] |^r std::|^. (dlock_|dlocki_|dlock::)|\.[0-9]+$' "$work/symbols" |
            grep -vE '^t (sds|ERR_)'
    )"
    none "$language: every public function is a symbol" "$(
        for name in $functions; do grep -qx "T $name" "$work/symbols" || echo "$name"; done
    )"
    none "$language: the only global variables are those of the whole process, all private" "$(
        grep '^[BbCDdGgSs] ' "$work/symbols" |
            grep -vxE 'b dlocki_(lives|plugs|forks|openssl_is_kept)'
    )"
    none "$language: each shared Lua function is stored once" "$(
        for file in src/scripts/shared/*.lua; do
            line=$(grep -m 1 '^local ' "$file" | sed 's/ *--.*//')
            [ "$(grep -acF "$line" "$work/all.o")" -eq 1 ] || echo "$file"
        done
    )"
    no_call 'ends the program' '_?exit|_Exit|abort|quick_exit|raise|kill|__assert_fail'
    no_call 'prints' '(__)?(v|vf|f|d)?printf(_chk)?|f?puts|f?putc|putchar|fwrite|perror'
    no_call 'makes weak random numbers' 's?rand(_r)?|s?random|[delmnj]rand48'
    no_call 'reads a wall clock' 'time|gettimeofday|localtime(_r)?|gmtime(_r)?'
    no_call 'touches signals, or waits with select' 'signal|sigaction|alarm|p?select'
    no_call 'does not know the size of its buffer' 'st[rp]cpy|strcat|v?sprintf|gets|v?f?scanf'
    none "$language: of hiredis only the reader" "$(
        grep -E '^(redis|sds|hi_|freeReply)' "$work/calls" | grep -v '^redisReader'
    )"
done

none 'the public half includes stdbool, stddef, stdint; in C++ system_error, too' "$(
    grep -E '^# *include' "$work/public.h" | tr -d ' ' |
        grep -vxE '#include<(stdbool\.h|stddef\.h|stdint\.h|system_error)>'
)"
none 'the public half needs no hiredis' "$(${CC:-cc} -I. -M "$work/public.c" | grep hiredis)"

echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
