#!/bin/sh
# dlock works under the filter of a hardened systemd unit, and gives up on a guard that keeps dying.
#
#     sh tests/cli/processes/test_command_hardened.sh build/debug/dlock
#
# Needs cc, redis-server, redis-cli, systemd-analyze and setpriv; uses only its own server.
# shellcheck disable=SC2016 # many strings are for eval, or for other shells
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/processes/test_command_hardened.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/later.sh

# A dlock that replaces its guard for ever would ignore TERM.
trap '[ -z "$running" ] || kill -s KILL "$running"; tidy' EXIT
# shellcheck disable=SC3045 # a killed process must leave no core file
ulimit -c 0
# The leak checker needs ptrace, which the filter forbids.
export ASAN_OPTIONS="${ASAN_OPTIONS:-}:detect_leaks=0"

# calls_of NAME...: the system calls of these groups.
calls_of() {
    for name in "$@"; do
        # shellcheck disable=SC2046 # words
        case $name in
            @*) calls_of $(systemd-analyze syscall-filter "$name" | sed '1d; /#/d') ;;
            *) echo "$name" ;;
        esac
    done
}
calls_of @system-service | sort -u >"$work/service"
calls_of @resources @privileged >"$work/denied"
echo '#include <sys/syscall.h>' | "${CC:-cc}" -E -dM - |
    sed -n 's/^#define SYS_\([^ ]*\) .*/\1/p' >"$work/known"

# builds PROGRAM [CALL]: with the usual filter, less this call.
builds() {
    allowed=$(grep -xFf "$work/known" "$work/service" | grep -vxFf "$work/denied" |
        grep -vx "${2-}" | sed 's/.*/SYS_&,/' | tr -d '\n')
    "${CC:-cc}" -DALLOWED="$allowed" tests/cli/processes/hardened.c -o "$1" >"$out" 2>&1
}
hardened=$work/hardened
check 'the filter builds' builds "$hardened"
run 20 "$hardened" nice -n 1 true
check 'the filter kills' [ "$status" -gt 128 ]

# --- the usual filter

# filtered ARGUMENT...: runs dlock as the user that $become selects.
filtered() {
    # shellcheck disable=SC2086 # words
    start $become "$hardened" "$work/dlock" "$@"
    ends
}
cp "$dlock" "$work/dlock"
chmod a+rx "$work" && chmod a+rw "$socket"
echo "$DLOCK_URL" >"$work/url"

# Only root gets the priority that the guard would ask for, so root tries both.
users=caller
[ "$(id -u)" != 0 ] || users='caller nobody'
for user in $users; do
    become=
    [ "$user" = caller ] || become='setpriv --reuid 65534 --regid 65534 --clear-groups'
    key=$user
    filtered --url-file "$work/url" --once v1 "$key" true
    check "$user: a job runs" eval 'is "$status" 0 && says_nothing && free'
    filtered --max-hold 0.2 --grace 0.1 "$key" sh -c 'trap "" TERM; sleep 600'
    check "$user: a job is ended" eval 'is "$status" 75 && says killed && free'
done
become=

key=orphaned
: >"$ticks"
start "$hardened" "$dlock" --lease 3000 --grace 0.2 "$key" bash "$work/tick" :
until_true 20 ticking && end KILL
check 'the guard takes the lock over' next_is_alone

key=quit
: >"$ticks"
start env --default-signal "$hardened" "$dlock" "$key" sh -c 'echo >"$work/ticks"; exec sleep 600'
until_true 20 ticking && end QUIT
check 'dlock dies of QUIT, and not of the filter' eval 'is "$status" 131 && free'

filtered status
check 'status works' is "$status" 0
filtered doctor
check 'doctor works' finds ok 'works here'

# --- a guard that keeps dying

# The guard closes the descriptors that it has inherited with this call, and dlock does not.
check 'a stricter filter builds' builds "$hardened" close_range
key=dying
filtered --lease 3000 "$key" sh -c 'exec 9>"$work/alive"; flock 9; sleep 600'
check 'the guard keeps dying: status 71' is "$status" 71
check 'the guard keeps dying: dlock says why' says 'guard keeps dying: Bad system call'
check 'the guard keeps dying: the job is ended, and the lock released' eval 'silent && free'

# guards_killed COUNT: a minute passes before each.
guards_killed() {
    for _ in $(seq "$1"); do
        passes 60
        guard_killed || return
    done
}
dlock=$later key=rare
tick exit --lease 3000
check 'a guard that dies now and then is replaced' eval 'guards_killed 7 && held && not silent'
end TERM

# Each new guard would begin the grace period again.
key=draining
tick : --lease 3000 --grace 1000
kill -s KILL "$(command | head -n 1)"
until_true 20 [ -s "$told" ]
for _ in 1 2 3 4 5; do
    passes 60
    killed=$(guard) && kill -s KILL "$killed"
    until_true 20 eval 'has_ended || guard | grep -qvx "$killed"'
done
ends
check 'but not for ever while it ends the job' eval 'is "$status" 71 && silent && free'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
