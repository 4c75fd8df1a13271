#!/bin/sh
# A server that is down or late when dlock starts, and a lock that never expires.
#
#     sh tests/cli/connection/test_command_outage.sh build/debug/dlock
#
# Needs redis-server, redis-cli and python3; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_outage.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
first=$server_pid
launch_server second --port 0 --save ''
children="$children $server_pid"
quorum="$DLOCK_URL?abstain_ms=0 unix://$work/second.sock"
second() { redis-cli -s "$work/second.sock" "$@"; }
has_said() { until_true 30 grep -qsF -- "$2" "$work/client.$1.out"; }

# This server stays stopped, so its client gives up while the other tests run.
launch_server stopped --port 0 --save ''
children="$children $server_pid"
kill -s STOP "$server_pid"
key=stalled
stalled_at=$(date +%s)
client stalled -u "unix://$work/stopped.sock"

# --- a lock that never expires

warns_once() { is "$(grep -c 'has no expiry' "$out")" 1 && not says hunter2; }
redis set data hunter2 >/dev/null
second set data hunter2 >/dev/null
for options in -n '-w 1.5' '--keep 300' '-n -s' '-n --holders 2' '-n --no-scripts'; do
    # shellcheck disable=SC2086 # words
    run 20 "$dlock" -E 7 $options data true
    check "no expiry, $options: is said once, and the status stays" \
        eval 'is "$status" 7 && warns_once'
done
for options in -n '-n --no-scripts'; do
    # shellcheck disable=SC2086 # words
    check "no expiry in a quorum, $options: is said" \
        until_true 20 eval 'run 20 "$dlock" -u "$quorum" $options data true; warns_once'
done
check 'no expiry under a prefix, --no-scripts: is said' until_true 20 \
    eval 'run 20 "$dlock" -u "$DLOCK_URL?prefix=da" -n --no-scripts ta true; warns_once'
"$dlock" --keep 300 persisted true
run 20 "$dlock" --keep 300 -E 0 persisted true
check 'an ordinary skip is silent' eval 'is "$status" 0 && says_nothing'
redis persist persisted >/dev/null
check "no expiry in dlock's own lock: is said" \
    until_true 20 eval 'run 20 "$dlock" --keep 300 persisted true; warns_once'
run 20 "$dlock" status data
check 'no expiry: status explains it' eval 'is "$status" 0 && says "has no expiry" && says break'

key=later
redis set "$key" hunter2 px 600000 >/dev/null
client endless
until_true 20 eval '[ "$(redis zcard "{$key}:queue")" = 1 ]'
redis persist "$key" >/dev/null
check 'an expiry that is removed during a wait: is said' has_said endless 'has no expiry'
redis del "$key" >/dev/null
check 'the waiter still gets the lock' eval 'holds endless && leaves endless && warns_once'

# --- --keep with -w

key=taken
"$dlock" --keep 600 "$key" true
run 20 "$dlock" --keep 600 -w 10m "$key" true
check '--keep -w: does not wait for the lock' eval 'is "$status" 1 && says_nothing'
away="unix://$work/away.sock"
run 20 "$dlock" -u "$away" --keep 600 -w 0.5 "$key" true
check '--keep -w: gives up on the server' eval 'is "$status" 69 && says "cannot be found"'
run 20 "$dlock" -v -u "$away" --keep 600 "$key" true
check '--keep: a missing server fails at once' eval 'is "$status" 69 && not says waiting'

client skips -v -u "$away" --keep 600 -w 10m
key=nightly
client runs -v -u "$away" --keep 600 -w 10m
client ended -v -u "$away" --keep 600 -w 10m
for name in skips runs ended; do has_said $name 'for the server'; done
kill "$(pid_of ended)"
check '--keep -w: a signal ends the wait' exits ended 143
sleep 2
returned_at=$(date +%s%3N)
ln -s "$socket" "$work/away.sock"
check 'the server returns: the job runs' eval 'holds runs && leaves runs'
check 'the server returns: --keep counts from the acquire' \
    [ "$(redis pttl "$key")" -ge $((returned_at + 599000 - $(date +%s%3N))) ]
check 'the server returns: a lock that is held is skipped' exits skips 1

# --- a late reply

kill -s STOP "$first"
run 20 "$dlock" -v -n late true
check 'late, -n: does not try again' eval 'is "$status" 69 && not says waiting'
run 20 "$dlock" -v -n --keep 600 late true
check 'late, -n --keep: the same' eval 'is "$status" 69 && not says waiting'
run 20 "$dlock" -u "$DLOCK_URL?command_timeout_ms=60000" -w 0.2 late true
check 'late, -w: limits the first attempt and the close too' \
    eval 'is "$status" 69 && says "in time"'
kill -s CONT "$first"

# survives NAME OPTION...: the server is stopped until the first attempt has failed.
survives() {
    key=$1
    shift
    kill -s STOP "$first"
    client "$key" -v "$@"
    has_said "$key" 'waiting up to 10s for the server'
    kill -s CONT "$first"
    holds "$key" && leaves "$key"
}
check 'late: the default wait survives it' survives plain
check 'late: --keep survives it' survives kept --keep 600
check 'late: the lock is then kept' [ "$(redis pttl kept)" -gt 400000 ]
check 'late in a quorum: the same' survives both -u "$quorum"
redis acl setuser app on '>hunter2' '~*' '&*' +@all >/dev/null
check 'late at the login: the same' survives login -u "unix://app:hunter2@$socket?db=1"

python3 tests/cli/connection/slow.py "$work/slow.sock" "$socket" 1.2 \
    >"$work/port" 2>"$work/ignored" &
children="$children $!"
printf 'EVAL -LOADING please wait\r\n' >"$work/rules"
python3 tests/cli/connection/front.py "$work/front.sock" "$socket" "$work/rules" 2>/dev/null &
children="$children $!"
until_true 30 eval '[ -s "$work/port" ] && [ -S "$work/front.sock" ]'
key=loading
redis script flush >/dev/null
client loading -v -u "unix://$work/front.sock"
check 'a server that is loading counts as late' has_said loading '10s for the server'
printf 'NONE -' 1<>"$work/rules"
check 'the server has loaded its data: the job runs' eval 'holds loading && leaves loading'
key=slow
client slow -u "unix://$work/slow.sock" --keep 600 -w 10m
client tls -v -u "rediss://127.0.0.1:$(cat "$work/port")" --insecure
check 'a TLS handshake that stalls counts as late' has_said tls '10s for the server'
check 'every reply is late: the job runs' eval 'holds slow && leaves slow'
check 'a retry keeps its first handshake' \
    eval 'exits tls 69 && [ "$(grep -c "^ignored" "$work/ignored")" -le 2 ]'

check 'a server that stays late: status 69' eval 'exits stalled 69 && says "in time"'
check 'a server that stays late: it had 10 s' \
    [ "$(date -r "$work/client.stalled.out" +%s)" -ge $((stalled_at + 10)) ]

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
