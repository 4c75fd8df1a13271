#!/bin/sh
# status without a key on a cluster, also while a master fails.
#
#     sh tests/cli/cluster/test_command_list_cluster.sh build/debug/dlock
#
# Needs redis-server, redis-cli, promtool and the program nodes; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/cluster/test_command_list_cluster.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/listing.sh
. tests/harness/command/nodes.sh

start_nodes --cluster 3 --replicas 1
check_listing cluster

order master job:a
master=$reply
replica=$(ask "$master" info replication | sed -n 's/^slave0:.*port=\([0-9]*\),.*/\1/p')
until_true 30 eval 'ask "$master" info replication | grep -q state=online'
order kill "$master"
check 'a dead master: --watch tells of it' reports 'Trying again'
order takeover "$(awk -v port="$replica" '$2 == port { print $1 }' "$work/nodes")"
check 'after the failover: --watch goes on' reports 'replies again'
until_true 60 "$dlock" --keep 600 '{job:a}:later' true 2>/dev/null
check 'after the failover: --watch reads the new master' reports 'later: held by'
watch_ends

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
