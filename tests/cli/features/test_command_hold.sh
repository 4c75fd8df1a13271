#!/bin/sh
# hold with --until-input: any input releases the lock, and no signal does.
#
#     sh tests/cli/features/test_command_hold.sh build/debug/dlock
#
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/features/test_command_hold.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

key=steps
mkfifo "$work/input"

# If this script ends early, TERM would not end hold.
trap '[ -z "$running" ] || kill -s KILL "$running"; tidy' EXIT

# starts_hold OPTION...: descriptor 6 is its input. Writing to it is safe after hold has exited.
starts_hold() {
    exec 6>&-
    start env --default-signal sh -c 'exec "$dlock" "$@" <"$work/input"' sh "$@" hold $key
    exec 6<>"$work/input"
}
has_fence() { grep -q '^[0-9]' "$out"; }
holds_lock() { starts_hold "$@" && until_true 20 has_fence; }
waits_for_lock() {
    redis set $key other px 600000 >/dev/null
    starts_hold "$@"
    until_true 20 eval '[ "$(redis zcard "{$key}:queue")" = 1 ]'
}

# A renewal shows that hold has gone on after all that came before.
is_renewed() {
    left_ms=$(redis pttl $key)
    until_true 60 eval 'has_more_time || free' && held
}
has_more_time() {
    earlier_ms=$left_ms
    left_ms=$(redis pttl $key)
    [ "$left_ms" -gt "$earlier_ms" ]
}
lease=$(stretched 2)

# --- while it holds the lock

holds_lock --until-input
printf x >&6
ends
check 'one byte releases the lock' eval 'is "$status" 0 && free'

holds_lock --until-input
exec 6>&-
ends
check 'so does the end of the input' eval 'is "$status" 0 && free'

holds_lock --until-input
"$dlock" break $key 2>/dev/null
ends
check 'a loss ends it with status 75' is "$status" 75

# survives WHAT SIGNAL...
survives() {
    event=$1
    shift
    holds_lock --until-input --lease "$lease"
    for signal; do
        kill -s "$signal" "$running"
    done
    check "the lock is renewed after $event" eval 'is_renewed && is_renewed'
    echo >&6
    ends
    check "the status is 0 after $event" eval 'is "$status" 0 && free'
}
survives 'a request to end' HUP INT QUIT TERM USR1 USR2 ALRM PIPE XCPU
survives 'a request to stop' TSTP TTIN TTOU
survives 'the signal of a fault' ABRT SEGV BUS FPE ILL SYS TRAP

holds_lock --lease "$lease"
echo >&6
check 'without the option, a line does not release the lock' eval 'is_renewed && is_renewed'
end TERM
check 'without the option, TERM does' eval 'is "$status" 143 && free'

# --- before it holds the lock

waits_for_lock --until-input
end TERM
check 'TERM ends the wait' eval 'is "$status" 143 && is "$(redis zcard "{$key}:queue")" 0'

waits_for_lock --until-input
echo >&6
"$dlock" break --force $key 2>/dev/null
until_true 20 eval 'has_ended || has_fence'
exec 6>&-
ends
check 'input during the wait is refused' \
    eval 'is "$status" 64 && says "already arrived" && ! has_fence && free'

echo line >"$work/file"
redis set $key other px 600000 >/dev/null
run 20 sh -c '"$dlock" --until-input hold steps <"$work/file"'
check 'input before the wait is refused at once' eval 'is "$status" 64 && says "already arrived"'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
