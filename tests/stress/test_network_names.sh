#!/bin/sh
# A holder and a standby follow a name that vanishes, returns and moves. The lookups are real: the
# C library asks dnsmasq, in a network and mount namespace that only this script uses.
#
#     sh tests/stress/test_network_names.sh build/debug/dlock
#
# Half a minute. Needs root, unshare, ip, dnsmasq and redis-server.
set -u

dlock=${1:?usage: sh tests/stress/test_network_names.sh PATH-OF-DLOCK}
PATH=$PATH:/usr/sbin

# exec keeps the process id, so a variable that was inherited cannot pass for this mark.
is_in_namespace() { [ "${DLOCK_TEST_UNSHARED-}" = $$ ]; }
may_unshare() { [ "$(id -u)" -eq 0 ] && unshare --net --mount true 2>/dev/null; }

if ! is_in_namespace && may_unshare; then
    DLOCK_TEST_UNSHARED=$$ exec unshare --net --mount sh "$0" "$dlock"
fi
. tests/harness/shell/story.sh

name=locks.dlock.test
port=6379
first_address=192.0.2.1
second_address=192.0.2.2
third_address=192.0.2.3

# ------------------------------------------------------------------------------------ the network

make_network() {
    ip link set lo up || return 1
    for address in $first_address $second_address $third_address; do
        ip address add "$address/32" dev lo || return 1
    done
}

# The machine's nscd or systemd-resolved would answer from outside the namespace.
use_only_own_resolver() {
    echo 'nameserver 127.0.0.1' >"$work/resolv.conf"
    echo 'hosts: dns' >"$work/nsswitch.conf"

    mount --bind "$work/resolv.conf" /etc/resolv.conf &&
        mount --bind "$work/nsswitch.conf" /etc/nsswitch.conf &&
        { [ ! -d /var/run/nscd ] || mount -t tmpfs none /var/run/nscd; }
}

resolves_to() { is "$(getent ahostsv4 $name | awk 'NR == 1 { print $1 }')" "$1"; }

start_resolver() {
    echo "$first_address $name" >"$work/hosts"
    dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/test/ \
        --listen-address=127.0.0.1 --bind-interfaces --addn-hosts="$work/hosts" --log-queries \
        >"$work/dnsmasq.log" 2>&1 &
    resolver=$!
    children="$children $resolver"

    until_true 30 resolves_to $first_address
}

# point_name_at ADDRESS: an empty address removes the name.
point_name_at() {
    echo "${1:+$1 $name}" >"$work/hosts"
    kill -s HUP "$resolver"
    until_true 30 resolves_to "$1"
}

# ------------------------------------------------------------------------------------ the servers

# serve SERVER ADDRESS ARGUMENT...: its slow log records every command.
serve() {
    server=$1
    address=$2
    shift 2

    launch_server "$server" --bind "$address" --port $port --protected-mode no --save '' \
        --slowlog-log-slower-than 0 --slowlog-max-len 100000 --repl-diskless-sync-delay 0 "$@"
    has_started=$?
    children="$children $server_pid"
    return $has_started
}

# ask SERVER WORD...: through its Unix socket, so all its TCP clients are dlock's.
ask() {
    asked=$1
    shift
    redis-cli -s "$work/$asked.sock" "$@"
}

# save_and_stop SERVER PID
save_and_stop() {
    ask "$1" shutdown save
    wait "$2"
    children=$(echo "$children " | sed "s/ $2 / /")
}

is_in_sync() { ask "$1" info replication | grep -q '^master_link_status:up'; }
has_no_clients() { clients=$(ask "$1" client list) && ! echo "$clients" | grep -q ' addr=[0-9]'; }
has_had_no_clients() { ! grep -q 'Accepted [0-9]' "$work/$1.log"; }
has_waiter() {
    "$dlock" -u "unix://$work/$1.sock" --json status job | grep -q '"queue": .*"alive": true'
}

# ------------------------------------------------------------------------------------ the clients

# start_client ROLE: its job runs until the file ROLE.stop exists. A renewal is due every 10 s, and
# may be 15 s late.
start_client() {
    # shellcheck disable=SC2016 # the job's shell expands them
    "$dlock" -v -u "redis://$name:$port" --lease 30s --label "$1" job sh -c '
        echo "$DLOCK_OWNER" >"$1/$2.owner"
        echo "$2 begins" >>"$1/jobs"
        until [ -e "$1/$2.stop" ]; do sleep 0.1; done
        echo "$2 ends" >>"$1/jobs"' job "$work" "$1" </dev/null >>"$out" 2>&1 &
    children="$children $!"
}

# stop_client ROLE PID: succeeds if the client has held its lock to the end.
stop_client() {
    : >"$work/$1.stop"
    until_true 30 has_exited "$2" || return 1

    children=$(echo "$children " | sed "s/ $2 / /")
    wait "$2"
}

jobs_are() { is "$(paste -s -d , "$work/jobs")" "$1"; }
has_begun() { grep -qs "^$1 begins" "$work/jobs"; }
only_holder_works() { jobs_are 'holder begins' && ! has_exited "$holder"; }

# has_heard SERVER ROLE: has it got a command about the lock of this client?
has_heard() { ask "$1" slowlog get 100000 | grep -qF -- "$(cat "$work/$2.owner")"; }

# ---------------------------------------------------------------------------------- the beginning

run 10 "$dlock" --version
require 'the command runs' is "$status" 0
if ! is_in_namespace; then
    echo 'Without root and namespaces no network can be made: real lookups were NOT tested.'
    end_here
fi

require 'the network is made' make_network
require 'lookups go only to dnsmasq' use_only_own_resolver
require 'dnsmasq knows the name' start_resolver
require 'the first server replies' serve first $first_address --dbfilename locks.rdb
first=$server_pid

start_client holder
holder=$!
require 'the holder acquires the lock' until_true 30 has_begun holder
start_client standby
standby=$!
require 'the standby waits' until_true 30 has_waiter first

# -------------------------------------------- the server is replaced, and its address is reused

require 'replaced: the name vanishes' point_name_at ''
save_and_stop first "$first"
require 'replaced: a stranger has the old address' serve stranger $first_address --loglevel verbose
require 'replaced: the second server has the data' \
    serve second $second_address --dbfilename locks.rdb

has_looked_up() { [ "$(grep -c "query.A. $name" "$work/dnsmasq.log")" -ge "$1" ]; }
lookups=$(grep -c "query.A. $name" "$work/dnsmasq.log")
require 'replaced: the clients look the name up again' until_true 30 has_looked_up $((lookups + 6))
require 'replaced: the name is back' point_name_at $second_address
require 'replaced: the standby has not begun' only_holder_works

require 'replaced: the holder renews on the second server' until_true 30 has_heard second holder
check 'replaced: the standby waits on the second server' until_true 30 has_waiter second
require 'replaced: the holder keeps its lock' only_holder_works

# ------------------------------------------------- the name moves, and the old server stays up

require 'moved: a replica replies' serve third $third_address --replicaof $second_address $port
require 'moved: the replica has the data' until_true 30 is_in_sync third
require 'moved: the replica is promoted' is "$(ask third replicaof no one)" OK
ask third slowlog reset >/dev/null
require 'moved: the name moves' point_name_at $third_address

require 'moved: both clients leave the old server' until_true 30 has_no_clients second
check 'moved: the holder renews on the third server' until_true 30 has_heard third holder
require 'moved: the holder keeps its lock' only_holder_works

# ---------------------------------------------------------------------------------------- the end

check 'the holder ends with status 0' stop_client holder "$holder"
require 'the standby acquires the lock' until_true 30 has_begun standby
check 'the third server has granted it' has_heard third standby
check 'the standby ends with status 0' stop_client standby "$standby"
check 'the jobs ran one after the other' \
    jobs_are 'holder begins,holder ends,standby begins,standby ends'
check 'no client has ever connected to the stranger' has_had_no_clients stranger

summarize
