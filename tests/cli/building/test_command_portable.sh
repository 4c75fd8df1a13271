#!/bin/sh
# What the command and the examples do on macOS, as far as Linux can run it: -DPORTABLE_ONLY builds
# them without subreaper, timerfd, parent-death signal, and the kernel's word on who sent a signal.
#
#     sh tests/cli/building/test_command_portable.sh
#
# Needs cc, redis-server, redis-cli, bash, script, util-linux and /proc; uses only its own server.
# shellcheck disable=SC2016,SC2034 # many strings are for eval, or for other shells
set -u

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/family.sh
. tests/harness/command/service.sh

builds() {
    ${CC:-cc} -DPORTABLE_ONLY -Wall -Wextra -Werror -I. "$@" -lhiredis -lssl -lcrypto -lpthread \
        >"$out" 2>&1
}
dlock=$work/dlock
check 'the command builds' builds cli/*.c cli/*/*.c -o "$dlock"
check 'job builds' builds examples/job.c -o "$work/job"
[ "$failed" -eq 0 ] || exit 1

for event in lock_broken dlock_terminated dlock_killed; do
    name=$(echo "$event" | tr _ ' ')
    family 'daemon job session stopped timeout' "$dlock" --lease 600 --grace 300
    check "$name: TERM ends every descendant" eval "$event && none_is_left && all_are_in terms"
done
family 'deaf hidden' "$dlock" --grace 0.1
check 'KILL ends those that ignore TERM' eval 'lock_broken && none_is_left'
family 'deaf hidden' "$dlock" --on-lost kill
check '--on-lost kill: ends every descendant' eval 'lock_broken && none_is_left'
family 'daemon deaf hidden' "$dlock"
kill -s KILL "$(guard)"
ends
check 'guard killed: every descendant is killed, and the lock is released' \
    eval 'is "$status" 71 && says "guard died" && none_is_left && free'
family '' "$dlock"
until_true 20 eval '[ -n "$(witness)" ]'
kill -s STOP "$running"
kill -s KILL "$(guard)" "$running"
ends
check 'dlock and its guard killed: the group gets TERM' until_true 20 all_are_in terms
rm -f "$work"/h*/go

serves "$dlock" --drain
until_true 20 eval '[ -n "$(witness)" ]'
kill "$running"
check '--drain: TERM reaches only the command' eval 'gets service TERM && worker_is_spared'
kill -s STOP "$running"
kill -s KILL "$(guard)" "$running"
ends
check '--drain, then dlock and its guard killed: the worker gets TERM' gets worker TERM
both_quit

run 20 "$dlock" left sh -c 'sleep 600 & echo $! >"$work/left"; exit 3'
check 'the command fails: its status passes, and its children are ended' \
    eval 'is "$status" 3 && has_exited "$(cat "$work/left")" && says "has ended its process"'

run 20 "$dlock" left sh -c 'sleep 600 & echo $! >"$work/left"'
check 'the command succeeds: its children go on' \
    eval 'is "$status" 0 && sleep 0.2 && ! has_exited "$(cat "$work/left")"'
kill "$(cat "$work/left")"

check 'the command exits: dlock names what it has left' says "process $(cat "$work/left") ("

# The guard has a twentieth of the lease to act, and in this build no priority over other processes.
check_stopped_dlock 10
check_killed_dlock

run 20 bash -c 'ulimit -n 1100 && for fd in {3..1030}; do eval "exec $fd</dev/null"; done &&
    exec "$dlock" high true'
check 'works with descriptors that are too high for select()' is "$status" 0

start "$work/job" "$DLOCK_URL" job 600 sh -c 'echo works; exec sleep 600'
until_true 20 says works
end KILL
check 'job killed: its command ends' eval 'says works && until_true 20 no_process'

run 600 env PORTABLE_ONLY=1 sh tests/cli/processes/test_command_terminal.sh "$dlock"
check 'passes the tests at a terminal' is "$status" 0

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
