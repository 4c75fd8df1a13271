#!/bin/sh
# A server without persistence crashes. The job keeps its lock and its fence.
#
#     sh tests/cli/connection/test_command_crash.sh build/debug/dlock
#
# shellcheck disable=SC2016,SC2034,SC2154 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_crash.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh

serve 'save ""'
DLOCK_URL=$url
export DLOCK_URL

stored() { ask "$url" get "$key" && ask "$url" zscore "{$key}:fence" f; }
is_held() { replies "$url" dl1- get "$key"; }

for option in --exclusive --shared; do
    key=job$option
    client "$key" "$option"
    holds "$key"
    before=$(stored)

    restart "$url" KILL
    check "$option: the lock is put back" eval 'until_true 60 is_held && is "$(stored)" "$before"'
    check "$option: the job ends with its lock" leaves "$key"
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
