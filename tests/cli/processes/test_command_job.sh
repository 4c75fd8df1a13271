#!/bin/sh
# The lock lasts as long as the job, and no longer. dlock says when it ends a detached process, or
# leaves one running.
#
#     sh tests/cli/processes/test_command_job.sh build/debug/dlock
#
# Needs the program sentinels next to dlock. Playing another user needs root.
# shellcheck disable=SC2016,SC2034 # many strings are for eval, or for other shells
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/processes/test_command_job.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/family.sh

# ------------------------------------------------------------------- a signal kills the command

for signal in KILL SEGV PIPE; do
    family 'deaf orphan' env --default-signal "$dlock" --grace 0.1
    kill -s $signal "$(cat "$home/command.pid")"
    ends
    check "$signal kills the command: its descendants end before the release" \
        eval 'is "$(kill -l "$status")" $signal && none_is_left && free'
done
check 'dlock names the detached processes that it has ended' \
    grep -q '^dlock: .* ended its detached process [0-9]* (sh) and [0-9]* more$' "$out"
family deaf "$dlock" --grace 0.1 --on-lost ignore
kill -s KILL "$(cat "$home/command.pid")"
ends
check '--on-lost ignore changes nothing there' none_is_left

# ended SIGNAL PREFIX OPTION...: a script starts a process, and then dlock gets the signal.
ended() {
    signal=$1 prefix=$2
    shift 2
    rm -f "$work/pid"
    start env --default-signal "$dlock" "$@" ended sh -c "$prefix"' sh -c "echo \$\$ >$work/pid
        exec sleep 600" >/dev/null 2>&1 & wait'
    until_true 20 [ -s "$work/pid" ]
    end "$signal"
    has_exited "$(cat "$work/pid")"
}
names_it() { says "detached process $(cat "$work/pid") ("; }
check 'a process under nohup is detached, also with -o' eval 'ended TERM nohup -o && names_it'
check 'so is one that ignores the Ctrl-C' eval 'ended INT "" && names_it'
check "an inner dlock's own processes are not detached" \
    eval 'ended TERM "$dlock inner" && says_nothing'
check 'an ordinary child is ended without a word' eval 'ended TERM "" && says_nothing'

# ----------------------------------------------------------------- the command exits by itself

key=left
run 60 "$dlock" $key sh -c 'setsid sleep 600 & echo $! >"$work/pid"; exit 3'
check 'a process that is left is named, and goes on without the lock' eval 'is "$status" 3 &&
    says "left process $(cat "$work/pid") (" && free && kill "$(cat "$work/pid")"'
run 60 "$dlock" -o $key sh -c 'sleep 600 & echo $! >"$work/pid"'
check '-o: it is not named' eval 'says_nothing && kill "$(cat "$work/pid")"'

# ------------------------------------------------------------------------------ dlock is killed

for options in '' -s '--holders 2'; do
    key="killed$(echo "$options" | tr -d ' ')"
    # shellcheck disable=SC2086 # words
    tick : --lease 3000 --grace 0.2 $options
    end KILL
    check "$key: the next writer soon runs alone" next_is_alone
    check "$key: only the fence is left" \
        until_true 20 eval 'is "$(redis keys "*$key*")" "{$key}:fence"'
done
key=replaced
tick : --lease 3000 --grace 0.2
guard_killed
end KILL
check 'a second guard releases the lock too' next_is_alone
key=paused
tick exit --lease 3000
redis client pause 2500 write >/dev/null
end KILL
check 'the guard repeats a release that gets no reply' next_is_alone -w 15
key=failed
tick exit --lease 3000 --keep 3000
end KILL
check '--keep: the job has failed, so the next host runs it' next_is_alone

# outlasts_lease: the lock is held for longer than a lease of 2 s, by the same owner.
outlasts_lease() {
    owner=$(redis get "$key")
    sleep 2.2
    [ -n "$owner" ] && is "$(redis get "$key")" "$owner"
}
key=ignored
client ignoring --on-lost ignore --lease 2 --keep 3000
holds ignoring
kill -s KILL "$(pid_of ignoring)"
check '--on-lost ignore: the guard renews the lock' outlasts_lease
: >"$work/client.ignoring.end"
check '--on-lost ignore: and keeps it after a success, as --keep says' \
    until_true 20 eval '[ "$(redis pttl $key)" -gt 100000 ]'

key=lease_of_url
run 60 "$dlock" -u "$DLOCK_URL?lease_ms=2000" $key sh -c "sleep 2.2; redis-cli -s $socket pttl $key"
check "the URL's lease_ms is the default lease, and is renewed" \
    eval 'is "$status" 0 && [ "$(cat "$out")" -gt 0 ] && [ "$(cat "$out")" -le 2000 ]'
run 60 "$dlock" -u "$DLOCK_URL?lease_ms=2000" --lease 3000 $key redis-cli -s "$socket" pttl $key
check '--lease overrides it' [ "$(cat "$out")" -gt 2000000 ]
run 60 "$dlock" -u "$DLOCK_URL?lease_ms=2000" --max-hold 0.5 $key sh -c 'trap "" TERM; sleep 600'
check 'it sets the default grace period too' says 'grace period of 0.5s'
run 60 "$dlock" -u "$DLOCK_URL?lease_ms=2" $key true
check 'an invalid one is refused with its limits' eval 'is "$status" 64 && says "from 1000 to"'

# ------------------------------------------------------------------------------------ --max-hold

key=overdue
tick : --max-hold 2 --grace 2 --keep 3000
ends
check '--max-hold: TERM, KILL, status 75, and a release' \
    eval 'is "$status" 75 && [ -s "$told" ] && silent && free'
check '--max-hold: says why' says "it has held $key for the 2"
run 60 "$dlock" --max-hold 2 --grace 0.1 $key "$dlock" --lease 3000 nested sh -c \
    'trap "" TERM; echo began; sleep 600'
check 'an inner dlock that has to be killed releases its lock too' \
    eval 'says began && is "$(redis exists nested)" 0'
for what in kill ignore; do
    run 60 "$dlock" --max-hold 0.5 --on-lost $what $key sleep 600
    check "--max-hold with --on-lost $what" eval 'is "$status" 75 && free'
done
run 60 "$dlock" --max-hold 600 $key true
check '--max-hold: a shorter job does not notice it' eval 'is "$status" 0 && says_nothing'

# ------------------------------------------------------------ a process that dlock cannot end

# with_survivor: dlock runs as one user, and a step of its command as another.
with_survivor() {
    key=survivor$homes
    : >"$work/go"
    start setpriv --reuid 65534 --regid 65534 --clear-groups --inh-caps +setuid \
        --ambient-caps +setuid "$work/dlock" --lease 2 --grace 0.1 "$key" sh -c \
        'setpriv --reuid 65533 sh -c "echo works; while [ -e $work/go ]; do sleep 0.1; done"; true'
    until_true 20 says works
}
survives() { until_true 30 says 'cannot end process' && outlasts_lease; }
# fails_with_survivor OPTION...: the command fails, and leaves a process of another user.
fails_with_survivor() {
    key=failed$homes$#
    : >"$work/go"
    start setpriv --reuid 65534 --regid 65534 --clear-groups --inh-caps +setuid \
        --ambient-caps +setuid "$work/dlock" --lease 2 --grace 0.1 "$@" "$key" sh -c \
        'setpriv --reuid 65533 sh -c "while [ -e $work/go ]; do sleep 0.1; done" & exit 3'
}
leaves_survivor() { is "$status" 3 && free && says 'has left process' && not says 'has ended'; }
as_two_users() {
    # LeakSanitizer cannot trace a process that has changed its user.
    export ASAN_OPTIONS=detect_leaks=0
    cp "$dlock" "$work/dlock" && chmod a+x "$work" && chmod a+rw "$socket"
    with_survivor
    kill "$running"
    check 'a survivor keeps the lock held, and is named' survives
    rm "$work/go"
    ends
    check 'the lock is released after it' eval 'is "$status" 143 && free'
    with_survivor
    end KILL
    check 'a survivor keeps the lock held when dlock is killed' survives
    redis pexpire "$key" 3000000 >/dev/null
    rm "$work/go"
    check 'the guard releases it afterwards' until_true 20 free
    with_survivor
    "$dlock" break "$key"
    ends
    check 'a lock that is lost does not wait for a survivor' \
        eval 'is "$status" 75 && says "could not be killed"'
    fails_with_survivor
    check "a failed command's survivor keeps the lock held, and is named" survives
    end TERM
    check 'TERM ends that wait' leaves_survivor
    fails_with_survivor --max-hold 2
    ends
    check 'so does --max-hold' leaves_survivor
    rm "$work/go"
}
if [ "$(id -u)" = 0 ]; then
    as_two_users
else
    echo '# skipped: a process of another user, because only root can start one'
fi

# -------------------------------------------------------------------------------------- Sentinel

mkfifo "$work/orders"
TMPDIR=$work "$(dirname "$dlock")/sentinels" <"$work/orders" >"$work/servers" &
exec 7>"$work/orders"
until_true 60 [ -s "$work/servers" ]
DLOCK_URL=$(sed -n 1p "$work/servers")
key=sentinel
check_killed_dlock --exclusive
exec 7>&-

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
