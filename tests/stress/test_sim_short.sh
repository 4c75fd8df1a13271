#!/bin/sh
# A short simulation, with lives of every kind. test_sim.sh tests the simulator itself.
#
#     sh tests/stress/test_sim_short.sh build/debug/sim SEEDS
set -u

usage='usage: sh tests/stress/test_sim_short.sh PATH-OF-SIM SEEDS'
sim=${1:?$usage}
seeds=${2:?$usage}
. tests/harness/shell/checks.sh

# Each client has its own stack, which AddressSanitizer cannot follow.
export ASAN_OPTIONS=detect_stack_use_after_return=0

for arguments in "--seeds $seeds" "--seeds $((seeds / 2)) --sentinels" '--seed 7'; do
    # shellcheck disable=SC2086 # words
    run 300 "$sim" $arguments
    check "$arguments: no rule is broken" is "$status" 0
    if [ "$arguments" = "--seeds $seeds" ]; then
        check "$arguments: some locks name no lease" grep -q '^defaults  *[1-9]' "$out"
    fi
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
