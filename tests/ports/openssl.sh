#!/bin/sh
# Compiles the header against conda-forge's OpenSSL 4, where a deprecated call is an error.

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh

compiles() {
    openssl=$(sh tools/packages/conda.sh openssl 4.0.1) || return
    # shellcheck disable=SC2086 # flags are words
    ${CC:-cc} -std=gnu99 -DDLOCK_TLS -Wall -Wextra -Werror -fsyntax-only -I. ${HIREDIS_CFLAGS:-} \
        -DDLOCKI_WARNINGS -isystem "${openssl%/bin/*}/include" tests/building/compile/calls.c
}
check 'the header compiles without a warning' compiles

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
