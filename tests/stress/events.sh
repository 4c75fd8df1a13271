#!/bin/sh
# For the tests of stress/mutex with --url, after tests/harness/shell/checks.sh.
# shellcheck disable=SC2154 # checks.sh sets the variables

# Has the last run no violations except two holders that an event on its servers explains, and does
# its status agree? Such an event gives two holders only by chance.
is_explained() {
    explained=$(sed -n 's/.*"two_holders": \([0-9]*\).*/\1/p' "$work/json" |
        awk '{ sum += $1 } END { print sum + 0 }')
    grep -q "\"violations\": $explained," "$work/json" || return
    if [ "$explained" -gt 0 ]; then
        is "$status" 1
    else
        is "$status" 130 || is "$status" 0
    fi
}
