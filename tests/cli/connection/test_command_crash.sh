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

began_ms=$(date +%s%3N)
run 60 "$dlock" -w 0.5 free true
check 'a young server: -w 0.5 gets a free lock' is "$status" 0
check 'a young server: that takes a second' [ $(($(date +%s%3N) - began_ms)) -ge 990 ]

for option in --exclusive --shared; do
    key=job$option
    client "$key" "$option"
    holds "$key"
    before=$(stored)

    restart "$url" KILL
    check "$option: the lock is put back" eval 'until_true 60 is_held && is "$(stored)" "$before"'
    check "$option: the job ends with its lock" leaves "$key"
done

# dlock is stopped until its job has ended, so its release meets the new server before any renewal.
key=ending
start "$dlock" --lease 600 "$key" sh -c 'echo $$ >"$work/job"
    until [ -e "$work/end" ]; do sleep 0.1; done; exit 7'
until_true 60 [ -s "$work/job" ]
kill -s STOP "$running"
restart "$url" KILL
: >"$work/end"
until_true 60 has_exited "$(cat "$work/job")"
kill -s CONT "$running"
ends
check 'a job that ends just after a restart has its own status' is "$status" 7
check 'its lock is free' not is_held

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
