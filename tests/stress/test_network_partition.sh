#!/bin/sh
# "A partition" in docs/set-ups.md. A master, a sentinel and the holders are on the near
# side; the replica, two sentinels and the rivals are on the far side. Each side is a network
# namespace that only this script uses.
#
#     sh tests/stress/test_network_partition.sh build/debug/dlock
#
# Under a minute. Needs root, unshare, nsenter, ip and redis-server.
# shellcheck disable=SC2016 # strings for other shells
set -u

dlock=${1:?usage: sh tests/stress/test_network_partition.sh PATH-OF-DLOCK}
PATH=$PATH:/usr/sbin
. tests/harness/shell/story.sh

near_address=192.0.2.1
far_address=192.0.2.2
sentinels=$near_address:7003,$far_address:7004,$far_address:7005
default="redis+sentinel://$sentinels/main?command_timeout_ms=5000"
plain="$default&replicas=0"
confirmed="$default&replicas=1&replicas_timeout_ms=3000"

# ------------------------------------------------------------------------------------ the network

# make_side: sets side to the process that keeps a new namespace.
make_side() {
    unshare --net sleep 3600 2>>"$out" &
    side=$!
    children="$children $side"
    until_true 30 eval 'has_exited $side || grep -qx sleep /proc/$side/comm' &&
        ! has_exited "$side"
}

# on SIDE COMMAND...
on() { nsenter --net --target "$@"; }

# plug SIDE ADDRESS
plug() {
    printf '%s\n' 'link set lo up' "address add $2/24 dev cable" 'link set cable up' |
        on "$1" ip -batch -
}

make_network() {
    make_side && near=$side && make_side && far=$side &&
        on "$near" ip link add cable type veth peer name cable netns "$far" &&
        plug "$near" $near_address && plug "$far" $far_address
}

# Packets for a hardware address that no host has vanish without an error, as in a real partition.
cut_network() {
    on "$near" ip neighbour replace $far_address dev cable lladdr 02:00:00:00:00:01 &&
        on "$far" ip neighbour replace $near_address dev cable lladdr 02:00:00:00:00:01
}

# ------------------------------------------------------------------------------------ the servers

# serve SIDE PORT SETTINGS [ARGUMENT]
serve() {
    printf '%s\n' "port $2" "unixsocket $work/$2.sock" "dir $work" 'protected-mode no' "$3" \
        >"$work/$2.conf"
    nsenter --net --target "$1" sh "$server_script" "$work/$2.conf" ${4:+"$4"} >>"$out" 2>&1 &
    children="$children $!"
}

# ask PORT WORD...
ask() {
    asked=$1
    shift
    redis-cli -s "$work/$asked.sock" "$@" 2>&1
}
shows() { ask "$1" info | grep -q "$2"; }

# The sentinels are patient until the cut, so that a busy machine causes no failover before it.
start_servers() {
    watch="sentinel monitor main $near_address 7001 2
sentinel down-after-milliseconds main 600000
sentinel failover-timeout main 4000"

    serve "$near" 7001 'repl-diskless-sync-delay 0'
    serve "$far" 7002 "replicaof $near_address 7001"
    until_true 60 shows 7002 master_link_status:up || return

    serve "$near" 7003 "$watch" --sentinel
    serve "$far" 7004 "$watch" --sentinel
    serve "$far" 7005 "$watch" --sentinel
    for port in 7003 7004 7005; do
        until_true 60 shows $port slaves=1,sentinels=3 || return
    done
}

fail_over() {
    for port in 7004 7005; do
        ask $port sentinel set main down-after-milliseconds 1000 >/dev/null
    done
    until_true 120 shows 7002 role:master
}

# ------------------------------------------------------------------------------------ the clients

# compete SIDE URL KEY: the job notes whether another job for this key is running.
compete() {
    nsenter --net --target "$1" "$dlock" -u "$2" -w 300 --lease 20 --grace 0.1 "$3" sh -c '
        exec 9>>"$0.running"
        if flock -n 9; then echo alone; else echo overlap; fi >>"$0"
        while [ -e "$0" ]; do sleep 0.2; done' "$work/$3" </dev/null >>"$out" 2>&1 &
    children="$children $!"
}
has_jobs() { [ -e "$work/$1" ] && is "$(wc -l <"$work/$1")" "$2"; }
jobs_were() { until_true 120 has_jobs "$1" 2 && is "$(xargs <"$work/$1")" "$2"; }
has_reached_the_replica() { has_jobs "$1" 1 && is "$(ask 7002 exists "$1")" 1; }

is_renewed() {
    left_before=$(ask 7001 pttl "$1")
    sleep 0.5
    [ "$(ask 7001 pttl "$1")" -gt "$left_before" ] && ! has_exited "$2"
}

# -------------------------------------------------------------------------------------- the story

run 10 "$dlock" --version
require 'the command runs' is "$status" 0
if ! unshare --net true 2>/dev/null; then
    echo 'Without root and namespaces no network can be made: a partition was NOT tested.'
    end_here
fi

require 'the network is made' make_network
require 'the sentinels watch a master and its replica' start_servers

compete "$near" "$plain" plain
plain_holder=$!
compete "$near" "$default" default
compete "$near" "$confirmed" confirmed
for key in plain default confirmed; do
    require "the lock '$key' reaches the replica" until_true 60 has_reached_the_replica $key
done

require 'the network is cut' cut_network
require 'the far side promotes the replica' fail_over

# No rival waits for a replica, so only the holder's own setting can prevent an overlap.
compete "$far" "$plain" plain
compete "$far" "$plain" default
compete "$far" "$plain" confirmed
check 'with replicas=0, two jobs run at once' jobs_were plain 'alone overlap'
check 'the first holder goes on renewing' until_true 10 is_renewed plain "$plain_holder"
check 'with no option, the first job ends before the second begins' jobs_were default 'alone alone'
check 'with replicas=1, the first job ends before the second begins' \
    jobs_were confirmed 'alone alone'

on "$far" "$dlock" -u "$confirmed" -n other true >"$out" 2>&1
check 'with replicas=1, the far side grants no lock either' is $? 69

rm "$work/plain" "$work/default" "$work/confirmed"
summarize
