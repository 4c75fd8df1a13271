#!/bin/sh
# Every descendant of the command ends with the lock, in whatever process group or session it runs.
# Also: dlock as process 1, and a TERM that arrives twice.
#
#     sh tests/cli/processes/test_command_descendants.sh build/debug/dlock
#
# Needs redis-server, redis-cli, bash, util-linux and /proc; uses only a server of its own.
# shellcheck disable=SC2016,SC2034 # many strings are for eval, or for other shells
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/processes/test_command_descendants.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/family.sh

# ------------------------------------------------------------------------ every descendant ends

for event in lock_broken dlock_terminated dlock_killed group_killed \
    'guard_killed && lock_broken' 'guard_killed && dlock_killed' 'guard_stopped && lock_broken'; do
    name=$(echo "$event" | sed 's/_/ /g; s/ &&/, then/')
    family "$polite" setsid "$dlock" --lease 600 --grace 300
    check "$name: TERM ends every descendant" eval "$event && none_is_left && all_are_in terms"
    # A replacement guard cannot promise to catch a process that keeps changing its pid.
    case $event in guard_killed*) kinds='deaf forks orphan' ;; *) kinds=$stubborn ;; esac
    family "$kinds" setsid "$dlock" --grace 0.1
    check "$name: KILL ends those that ignore TERM or fork" eval "$event && none_is_left"
done
family "$stubborn" "$dlock" --on-lost kill
check '--on-lost kill: ends every descendant' eval 'lock_broken && none_is_left'
family session env --default-signal "$dlock"
end HUP
check 'HUP ends the command: its descendants end too' eval 'is "$status" 129 && none_is_left'

# ------------------------------------------------------------------------------ what may go on

family session "$dlock"
kill "$(cat "$home/command.pid")"
ends
check 'the command exits without a signal to dlock: its descendants go on' \
    eval 'free && ! none_is_left && is "$(cat "$home/terms")" command'
family session "$dlock" --on-lost ignore
guard=$(guard)
end KILL
check '--on-lost ignore, dlock killed: the command goes on' \
    eval 'sleep 0.3 && ! none_is_left && [ ! -e "$home/terms" ]'
rm "$home/go"
check '--on-lost ignore, dlock killed: the guard exits after it' until_true 20 has_exited "$guard"
family session sh -c 'sleep 600 & echo $! >"$work/older"; exec "$@"' sh "$dlock"
check 'a child that dlock had before the command goes on' \
    eval 'guard_killed && lock_broken && ! has_exited "$(cat "$work/older")"'
kill "$(cat "$work/older")"
family '' "$dlock"
guard_killed && guard_killed
kill -s USR1 "$running"
ends
check "guard killed twice: signals and the command's status still pass" \
    eval 'is "$(kill -l "$status")" USR1 && [ ! -e "$home/terms" ]'
family '' "$dlock" --lease 600 --grace 300
guard=$(guard)
while kill -s URG "$running" "$guard"; do :; done 2>/dev/null &
check 'a flood of signals does not hide TERM' eval 'dlock_terminated && all_are_in terms'
for signal in TERM:143 ALRM:142; do
    run 60 "$dlock" parent sh -c "kill -s ${signal%:*} \$PPID; exec sleep 600"
    check "${signal%:*} to \$PPID acts like a signal to dlock" is "$status" "${signal#*:}"
done

# ------------------------------------------------------------------------ orphans and process 1

cat >"$work/orphans" <<'END'
for _ in 1 2 3 4 5; do
    orphan=$(sleep 0.01 & echo $!)
    while kill -0 "$orphan" 2>/dev/null; do sleep 0.01; done
done
END
run 60 "$dlock" orphans sh "$work/orphans"
check 'orphans of the command are reaped' is "$status" 0

# shellcheck disable=SC2086 # words
as_process_one() {
    for proc in --mount-proc --mount; do
        run 20 $1 $proc "$dlock" "orphans$homes" sh "$work/orphans"
        check "process 1, $proc: reaps orphans" is "$status" 0
        family 'orphan session timeout' $1 $proc "$dlock" --lease 600 --grace 300
        check "process 1, $proc: every descendant gets TERM" eval 'lock_broken && all_are_in terms'
    done
    run 20 $1 --mount-proc sh -c 'sleep 0.1 & exec "$dlock" inherited \
        sh -c "while kill -0 $!; do sleep 0.01; done"'
    check 'process 1: reaps children that the command did not start' is "$status" 0
    redis set busy other px 600000 >/dev/null
    start $1 --mount-proc sh -c 'sleep 0.1 & exec "$dlock" busy true'
    until_true 60 eval '[ "$(redis zcard "{busy}:queue")" = 1 ]'
    check 'process 1: reaps while it waits for the lock' \
        until_true 20 eval '[ -z "$(children "$(children "$running" | tr -cd 0-9)")" ]'
    "$dlock" break --force busy
    ends
    # The sanitizers cannot run without /proc, so it is there when dlock starts and when it exits.
    family orphan $1 --mount sh -c 'exec "$dlock" --lease 600 --grace 300 "$0" sh -c \
        "mount -t tmpfs none /proc; trap \"umount /proc\" TERM; $*"'
    check 'process 1 without /proc: every descendant gets TERM' \
        eval 'lock_broken && all_are_in terms'
}
unshare='unshare --pid --kill-child'
[ "$(id -u)" = 0 ] || unshare="$unshare --map-root-user"
if $unshare --mount-proc true 2>"$out"; then
    as_process_one "$unshare"
else
    echo "# skipped: dlock as process 1, because this host allows no PID namespace: $(cat "$out")"
fi
rm -f "$work"/h*/go

# ----------------------------------------------------------------------- TERM is passed on once

cat >"$work/count" <<'END'
trap 'echo TERM' TERM USR2
trap 'kill -s KILL $!; exit' USR1
(trap '' TERM; echo ready; exec sleep 600) &
while :; do wait; done
END
terms() { is "$(grep -c TERM "$out")" "$1"; }
echo 'sh "$@"; true' >"$work/starter"
starter=
start_counter() {
    start setsid "$dlock" --grace 300 "count$homes" sh ${starter:+"$starter"} "$work/count"
    until_true 60 eval 'says ready && [ -n "$(witness)" ]'
    guard=$(guard)
    command=$(command)
}
# gets_one FIRST THEN [SIGNAL]: the signal (TERM) goes to both lists, 20 ms apart. A busy host can
# stretch that pause until they count as two requests, so the case is repeated. Without the relay it
# fails every time.
gets_one() {
    for _ in $(seq 20); do
        start_counter
        eval "kill -s ${3:-TERM} -- $1; sleep 0.02; kill -s ${3:-TERM} -- $2"
        until_true 20 says TERM
        sleep 0.2   # time for a second TERM to arrive
        if [ "$starter" ]; then kill -s KILL -- "-$command"; ends; else end USR1; fi
        says TERM || return
        ! terms 1 || return 0
    done
    false
}
check 'TERM to dlock and then its group, as from timeout: once' gets_one '$running' '-$running'
check "TERM to the command's group and then dlock: once" gets_one '-$command' '$running'
check 'TERM to every process, as from systemd: once' gets_one '$running' '$guard -$command'
check 'TERM to dlock and its guard, as with pidof: once' gets_one '$running' '$guard'
check 'another signal to dlock and its guard: once' gets_one '$running' '$guard' USR2
check 'another signal to the guard and dlock: once' gets_one '$guard' '$running' USR2
start_counter
kill "$running"
until_true 20 terms 1
kill "$running"
check 'a later TERM is passed on again' until_true 20 terms 2
end USR1

# The script dies before the sender has reached its worker.
starter=$work/starter
check 'TERM to every process, under a start script: once' \
    gets_one '$running $guard $command' '-$command'
check 'the same if the script gets it first: once' gets_one '$command' '-$command $running $guard'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
