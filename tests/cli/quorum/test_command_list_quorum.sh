#!/bin/sh
# status without a key on a quorum, also while servers fail.
#
#     sh tests/cli/quorum/test_command_list_quorum.sh build/debug/dlock
#
# Needs redis-server, redis-cli, promtool and the program nodes; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/quorum/test_command_list_quorum.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/listing.sh
. tests/harness/command/nodes.sh

start_nodes --servers 3
DLOCK_URL="$DLOCK_URL?abstain_ms=0"
check_listing quorum

order kill 0
status
check 'two of three servers: lists all locks' \
    is "$status $(keys_listed)" '0 job:a job:b job:c job:d job:e job:f '
order kill 1
status
check 'one of three servers: status 69, and no table' eval 'is "$status" 69 && ! says KEY'
check 'one of three servers: --watch does not call the locks free' \
    eval 'reports "Trying again" && ! says "job:a: free"'
watch_ends

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
