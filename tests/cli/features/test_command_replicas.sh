#!/bin/sh
# The command with a plain URL whose master has a replica: the default lease is longer, and a
# replica that fails keeps no job from a free lock.
#
#     sh tests/cli/features/test_command_replicas.sh build/debug/dlock
#
# Needs redis-server, redis-cli and a C compiler; uses only its own servers.
# shellcheck disable=SC2016,SC2034,SC2154 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/features/test_command_replicas.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh
. tests/harness/command/later.sh

# lease_is LEAST MOST: the seconds that $key has left.
lease_is() { left=$(redis ttl "$key") && [ "$left" -ge "$1" ] && [ "$left" -le "$2" ]; }
is_long() { until_true 5 lease_is 50 60; }
# ticks_later OPTION...: returns when the guard has had time to learn of the longer lease.
ticks_later() {
    real=$dlock dlock=$later
    tick exit "$@"
    dlock=$real
    guard=$(guard)
    is_long && sleep 0.3
}
# guard_sees SECONDS: CONT makes the guard read the clock.
guard_sees() { passes "$1" && kill -s CONT "$guard"; }
runs_on() { sleep 0.5 && not silent; }
outage_ends() { kill -s CONT "$running" && end TERM; }

key=alone && client alone && holds alone && sleep 0.5
check 'without a replica: 30 s' eval 'lease_is 20 30 && leaves alone'

# The harness's server has no port, so its replica needs one.
serve 'repl-diskless-sync no' && master=$url
serve "replicaof 127.0.0.1 ${master##*:}" && replica=$url
socket=$(home_of "$master")/socket
DLOCK_URL=$master
has_synced() { replies "$master" 'state=online,offset=[1-9]' info replication; }
run 60 "$dlock" first true
until_true 60 has_synced

# --- the lease

for options in -x -s '--max-hold 1h' '--keep 1h' '--once 1'; do
    key=lease$(echo "$options" | tr -cd '[:lower:]')
    # shellcheck disable=SC2086 # words
    client "$key" $options && holds "$key"
    check "$options: 60 s" eval 'is_long && leaves "$key"'
done
key=named && client named --lease 30 && holds named && sleep 0.5
check '--lease 30: 30 s' eval 'lease_is 20 30 && leaves named'
key=off && client off -u "$master?replicas=0" && holds off && sleep 0.5
check 'replicas=0: 30 s' eval 'lease_is 20 30 && leaves off'

key=hold
start sh -c 'until [ -e "$work/enough" ]; do sleep 0.1; done | "$dlock" hold hold'
check 'hold: 60 s' is_long
: >"$work/enough" && ends
check 'hold: releases the lock' eval 'is "$status" 0 && free'

key=kept && run 60 "$dlock" --keep 10 kept sleep 0.5
check '--keep shortens the lease' lease_is 1 10
key=limited && run 60 "$dlock" --max-hold 0.5 limited sleep 30
check '--max-hold ends the job, and releases the lock' eval 'is "$status" 75 && free'

# --- an outage

# The validity is 54 s, of which the grace period needs 5 s.
key=outage && ticks_later
kill -s STOP "$running"
check 'the job outlasts 42 s without a renewal' eval 'guard_sees 42 && runs_on'
check 'the job ends before the lease' eval 'guard_sees 7 && until_true 3 silent'
outage_ends

key=grace && ticks_later --grace 1h
redis expire "$key" 40 >/dev/null
check 'a long grace period makes dlock renew sooner' eval 'sleep 4 && lease_is 50 60'
kill -s STOP "$running"
check 'a long grace period reserves only 15 s' eval 'guard_sees 33 && runs_on'
check 'a long grace period begins in time' eval 'guard_sees 6 && until_true 3 silent'
outage_ends

key=killed
tick : --grace 2 && is_long
end KILL
check 'dlock is killed: the guard keeps the lease' eval 'sleep 0.5 && lease_is 45 60'
check 'dlock is killed: the next command soon runs alone' next_is_alone -w 20

nested() { start "$dlock" "$@" k "$dlock" -u "unix://$work/none.sock" --reenter -n -v k true; }
nested
check '--reenter waits for as long as the default lease can last' \
    until_true 20 says 'waiting up to 1m'
end TERM
nested --lease 30
check '--reenter waits for as long as a named lease' until_true 20 says 'waiting up to 30'
end TERM

# --- a replica that fails

gets_free_locks() {
    for options in -n '-w 0.5' '--keep 1' '-n --once 1'; do
        # shellcheck disable=SC2086 # words
        run 20 "$dlock" $options "$1$(echo "$options" | tr -cd '[:lower:]')" echo it ran
        check "a $1 replica: $options runs the job" eval 'is "$status" 0 && says_only "it ran"'
    done
}
frozen=$(cat "$(home_of "$replica")/pid")

# If the replica turns silent during a call, that call connects again, long after its -w.
kill -s STOP "$frozen"
attempts='1 2 3 4 5 6 7 8 9 10 11 12'
for attempt in $attempts; do
    key=attempt$attempt && client "$key" -w 0.5 && : >"$work/client.$key.end" && sleep 0.25
done
all_ran() { for attempt in $attempts; do exits "attempt$attempt" 0 || return; done; }
check 'a replica turns silent: -w 0.5 runs the job, whenever it starts' all_ran
kill -s CONT "$frozen"
until_true 20 replies "$master" 'lag=0' info replication

kill -s STOP "$frozen"
gets_free_locks frozen
until_true 20 replies "$master" 'lag=\([4-9]\|[0-9][0-9]\)' info replication
gets_free_locks silent
halt "$replica" KILL
gets_free_locks dead

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
