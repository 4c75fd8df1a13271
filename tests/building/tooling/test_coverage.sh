#!/bin/sh
# `make coverage` reports what the tests miss. Here it measures one program that needs no server.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tests/harness/shell/pages.sh
check_out
missed=$checkout/build/coverage/missed
measure='make coverage COVERING=guard TARGETS='

has_row() { grep -qE "^$1( +[0-9]+ +[0-9]+ +[0-9.]+ %){2}\$" "$out"; }
is_missed() { grep -q "not reached, in $1:" "$missed"; }

typed "$measure"
check 'missed lines are no failure' is "$status" 0
check 'a file has its row' has_row src/machine/acquire.h
check 'a function that never ran is listed' is_missed dlocki_key_slot
check 'a function that ran is not' eval '! is_missed dlocki_drift_ms'
check 'the list has each line and branch that the table counts' \
    is "$(grep -c ': not reached, ' "$missed") $(grep -c ': never ' "$missed")" \
    "$(awk '$1 == "all" { print $3, $7 }' "$out")"

typed "$measure RUNNER='build/coverage/guard; false'"
check 'a failed test is a failure' is "$status" 2
check 'the table is printed then too' has_row all

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
