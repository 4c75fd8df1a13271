#!/bin/sh
# A grace period may be longer than the lease, but never outlasts the lock. dlock reports each KILL.
#
#     sh tests/cli/processes/test_command_grace.sh build/debug/dlock
# shellcheck disable=SC2016 # many strings are for eval, or for other shells
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/processes/test_command_grace.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/later.sh

lease=$(stretched 2)

# If this script ends early, TERM would not end a dlock that drains or is stopped.
trap '[ -z "$running" ] || kill -s KILL "$running"; tidy' EXIT

# drains OPTION...: TERM ends a start script, and its workers go on.
drains() {
    key=drain$homes
    : >"$ticks"
    : >"$told"
    start "$dlock" "$@" "$key" sh -c 'echo $$ >"$work/script"; bash "$work/tick" : 2>&-; :'
    until_true 20 eval 'ticking || has_ended' && ticking && kill "$running" &&
        until_true 20 has_exited "$(cat "$work/script")"
}
says_killed() { grep -q "^dlock: killed process [0-9]* ([a-z]*).*$1" "$out"; }
read_expiry() { echo $(($(redis pttl "$key") * 1000000 + $(date +%s%N))); }
outlasts_lease() { sleep "$lease.2" && held && ! silent; }

# --------------------------------------------------------------------------------------- messages

drains --grace 0.2
ends
check 'a KILL after the grace period is reported' says_killed 'of 0.2s; a longer --grace'
run 60 "$dlock" --max-hold 0.5 --on-lost kill k sleep 600
check 'so is that of --on-lost kill' says 'because of --on-lost kill; --on-lost term'
run 60 "$dlock" --grace 0 k sh -c 'kill -s KILL $$'
check "the end of dlock's own processes is not reported" says_nothing

waits='while [ -d "$work" ]; do sleep 0.5; done'
run 60 "$dlock" k sh -c 'setsid -f sh -c "echo; $0" | read -r line' "$waits"
check 'a job that setsid leaves behind leads to setsid -w' says 'use setsid -w'
run 60 "$dlock" k sh -c "$waits &"
check 'another leftover does not' eval 'says "has left" && ! says setsid'

# ---------------------------------------------------------------------------- a long grace period

run 60 "$dlock" --lease 600 --grace 1h k sleep 0.2
check 'a long grace period does not end a healthy job' is "$status" 0

# ticks_later OPTION...: a job with a lease of 3000 s. Its key's expiry shows the next renewal.
ticks_later() {
    key=outage$homes real=$dlock dlock=$later
    tick exit --lease 3000 "$@"
    dlock=$real
    guard=$(guard)
    redis expire "$key" 2000 >/dev/null
}
is_renewed() { [ "$(redis ttl "$key")" -gt 2000 ]; }
# passes_for PROCESS SECONDS: CONT makes the process read the clock.
passes_for() { passes "$2" && kill -s CONT "$1"; }
outage_ends() { kill -s CONT "$running" && end TERM; }

ticks_later --grace 1h
passes_for "$running" 40
check 'a lease has at most 30 renewals' eval 'sleep 0.3 && not is_renewed'
passes_for "$running" 60
check 'a long grace period makes dlock renew sooner' until_true 20 is_renewed
outage_ends

# The usual renewal is due after 750 s, and this grace period is 500 s longer than the default.
ticks_later --grace 505
passes_for "$running" 180
check 'a renewal is only as much sooner as the grace period is longer' \
    eval 'sleep 0.3 && not is_renewed'
passes_for "$running" 100
check 'a grace period below half of the lease is made up for too' until_true 20 is_renewed
outage_ends

# The validity is 2700 s. With 1500 s reserved, and 30 s for KILL, TERM is due after 1170 s.
ticks_later --grace 1h
kill -s STOP "$running"
passes_for "$guard" 1050
check 'at most half of the lease is reserved' eval 'sleep 0.5 && not silent'
passes_for "$guard" 120
check 'a longer grace period never reserves less' until_true 20 silent
outage_ends

# The reply to a renewal takes 700 s, so the next one cannot come within half of the lease.
ticks_later --grace 1h -u "unix://$socket?command_timeout_ms=2000000"
server_pid=$(redis info server | sed -n 's/^process_id:\([0-9]*\).*/\1/p')
kill -s STOP "$server_pid"
passes_for "$running" 110 && sleep 0.3
passes 700
kill -s CONT "$server_pid"
until_true 20 is_renewed && sleep 0.3
kill -s STOP "$running"
passes_for "$guard" 700
check 'a slow link leaves time for the next renewal' eval 'sleep 0.5 && not silent'
outage_ends

drains --lease "$lease" --grace 1h
check 'the workers drain for longer than the lease' outlasts_lease
kill -s STOP "$running"
check 'dlock is stopped: KILL comes before the expiry' next_is_alone
kill -s CONT "$running"
ends
check 'dlock is stopped: the message names --lease' says_killed 'not renewed; a longer --lease'

drains --lease "$lease" --grace 1h
end KILL
check 'dlock is killed: KILL comes before the next holder' next_is_alone
check 'dlock is killed: the guard says so' until_true 20 says_killed 'dlock itself was killed'

drains --lease "$lease" --grace 1h
sleep $(((lease + 1) / 2))
expiry=$(read_expiry)
"$dlock" break "$key"
ends
check 'after a late break, KILL does not wait for the expiry' \
    [ "$(last_tick)" -lt $((expiry - lease * 200000000)) ]
check 'a break shortens the grace period' \
    eval 'is "$status" 75 && silent && says_killed "the lock was lost"'

drains --lease "$lease" --grace 1h --on-lost ignore
"$dlock" break "$key"
ends
check 'so it does with --on-lost ignore' eval 'silent && says_killed "the lock was lost"'

drains --lease "$lease" --grace 1h
first_guard=$(guard)
kill -s KILL "$first_guard"
until_true 20 eval 'has_ended || guard | grep -qvx "$first_guard"'
kill -s STOP "$running"
check 'a second guard is on time too' next_is_alone
kill -s CONT "$running"
ends

drains --lease "$lease" --grace 1h
redis client pause 600000 write >/dev/null
expiry=$(read_expiry)
until_true 20 silent
redis client unpause >/dev/null
ends
check 'renewals fail: KILL comes before the expiry' [ "$(last_tick)" -lt "$expiry" ]

# The grace period begins with TERM for the job, and the guard then goes to sleep.
: >"$ticks"
key=both
start "$dlock" --lease 600 --grace 1h $key sh -c 'bash "$work/tick" : 2>&-; :'
until_true 20 ticking
script=$(command)
first_guard=$(guard)
: >"$told"
kill -s KILL "$script"
until_true 20 [ -s "$told" ] && until_true 20 grep -q '^State:.S' "/proc/$first_guard/status"
kill -s STOP "$running" "$first_guard"   # so that neither reacts to the other's death
kill -s KILL "$first_guard" "$running"
ends
check 'dlock and its guard are killed: the group gets KILL' until_true 5 silent

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
