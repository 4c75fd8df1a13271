#!/bin/sh
# The lock and the command that dlock runs end together, whatever happens to the server, to dlock,
# or to the process that watches it.
#
#     sh tests/cli/processes/test_command_end.sh build/debug/dlock
#
# A quarter of a minute. Needs redis-server, redis-cli, bash and /proc; uses a server
# of its own only.
# shellcheck disable=SC2016 # much in here is for the shells that it starts
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/processes/test_command_end.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

# --------------------------------------------------------- the lock and the command end together

key=mute   # from some moment on the server answers no renewal, but it tells for how long it is held
tick : --lease 4 --grace 2
redis client pause 60000 write >/dev/null
sleep 0.1
deadline=$(($(redis pttl "$key") * 1000000 + $(date +%s%N)))
ends
redis client unpause >/dev/null
check 'renewals fail: status 75' is "$status" 75
check 'renewals fail: says so' says "dlock: lost $key: "
check 'renewals fail: all of the group gets TERM' is "$(wc -l <"$told")" 2
check 'renewals fail: TERM comes a grace period before the end' \
    [ "$(tail -n 1 "$told")" -lt $((deadline - 500000000)) ]
check 'renewals fail: KILL comes before the end' [ "$(last_tick)" -lt "$deadline" ]
check 'renewals fail: nothing goes on' silent

key=gone
tick exit --lease 600 --grace 60
"$dlock" break "$key"   # not into $out, where its line would overwrite that of the holder
check 'break: status 0' is "$?" 0
ends
check 'broken: status 75' is "$status" 75
check 'broken: says so in one line' is "$(grep -c '^dlock: lost gone: ' "$out")" 1
check 'broken: all of the group gets TERM, long before the lease ends' \
    is "$(wc -l <"$told")" 2
check 'broken: nothing goes on' silent
tick : --grace 0.5
"$dlock" break "$key"
ends
check 'broken, TERM is ignored: status 75' is "$status" 75
check 'broken, TERM is ignored: KILL ends all' silent
tick : --on-lost kill
"$dlock" break "$key"
ends
check '--on-lost kill: status 75' is "$status" 75
check '--on-lost kill: no TERM' [ ! -s "$told" ]
check '--on-lost kill: nothing goes on' silent
tick exit --on-lost ignore
"$dlock" break "$key"
check '--on-lost ignore: says so' until_true 20 says "dlock: lost $key: "
check '--on-lost ignore: the command goes on' eval ': >"$ticks"; until_true 20 ticking'
kill -s KILL -- "-$(command)"
ends
check '--on-lost ignore: the status of the command' is "$status" 137

key=killed
tick exit
check 'guard killed: there is another one' guard_killed
end KILL
check 'dlock killed: status 137' is "$status" 137
check 'dlock killed: all of the group gets TERM' until_true 20 eval '[ "$(wc -l <"$told")" -ge 2 ]'
check 'dlock killed: all of the group ends' until_true 20 silent
redis del "$key" >/dev/null
tick : --lease 2
end KILL
check 'dlock killed, TERM is ignored: the command has ended before the next one' next_is_alone
tick exit
command=$(command)
guard=$(guard)
kill -s STOP "$running" "$guard"   # so that neither reacts to the other's death
kill -s KILL "$guard" "$running"
ends
check 'dlock and its guard killed: the whole group gets TERM' \
    until_true 20 eval '[ "$(wc -l <"$told")" = 2 ]'
kill -s KILL -- "-$command" 2>/dev/null
check 'dlock and its guard killed: nothing is left of the test' until_true 20 silent
redis del "$key" >/dev/null

: >"$ticks"
: >"$told"
start setsid "$dlock" "$key" bash "$work/tick" exit
check 'in a group of its own: the command runs' until_true 20 ticking
kill -s KILL -- "-$running"
finish
check 'the group of dlock killed: the command is told to end' until_true 20 [ -s "$told" ]
check 'the group of dlock killed: nothing goes on' until_true 20 silent

check_stopped_dlock 2

# As far as these processes can tell, the machine is asleep.
key=asleep
tick : --lease 2
guard=$(guard)
command=$(command)
kill -s STOP -- "$running" "$guard" "-$command"
timeout 20 "$dlock" "$key" true
check 'asleep for too long: another client got it' is $? 0
: >"$ticks"
kill -s CONT -- "-$command" "$running" "$guard"
ends
check 'asleep for too long: status 75' is "$status" 75
check 'asleep for too long: the command is ended at once' \
    eval 'silent && [ "$(wc -l <"$ticks")" -lt 20 ]'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
