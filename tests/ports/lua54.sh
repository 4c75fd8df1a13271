#!/bin/sh
# Runs the scripts in Lua 5.4, with each form of scores that tests/harness/model/model.h lists for
# it.
#
#     lua54.sh 'SUITE...'     they and the simulator must have been built in build/lua54

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh

for scores in exponent integer float; do
    export DLOCK_TEST_SCORES=$scores
    for suite in ${1:?usage: lua54.sh 'SUITE...'}; do
        # `run` closes the standard input, and the scripted kernel cannot watch descriptor 0.
        run 300 sh -c "exec build/lua54/$suite </dev/null"
        check "scores as $scores: $suite" is "$status" 0
    done
    for kind in '' --sentinels --shared --cluster '--quorum 3' '--quorum 5'; do
        # shellcheck disable=SC2086 # words
        run 300 build/lua54/sim --seeds 3 $kind
        check "scores as $scores: sim $kind" is "$status" 0
    done
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
