#!/bin/sh
# tools/abi records each public function and each value of a public enum. This compares only names,
# so that `make test` needs no libabigail. installing/test_abi.sh compares types and numbers too.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh

# Without the macros, each name in capitals is the value of an enum.
${CC:-cc} -E -P -x c dlock.h >"$work/public" || exit 1
grep -ow 'DLOCK_[A-Z0-9_]*' "$work/public" >"$out"
sed -n 's/^extern [^(]*[ *]\(dlock[a-z0-9_]*\)(.*/\1/p' "$work/public" >>"$out"
check "the header's functions and values are found" \
    eval 'says dlock_acquire && says DLOCK_BUSY && says DLOCK_CAUSE_NONE'

sed -nE "s/.*<(enumerator|elf-symbol) name='([^']*)'.*/\2/p" tools/abi/*.xml >"$work/recorded"
missing=$(grep -vxFf "$work/recorded" "$out" | sort -u | xargs)
is "$missing" ''
verdict $? 'make abi has recorded each public name' "tools/abi lacks $missing. Run: make abi"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
