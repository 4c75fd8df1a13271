#!/bin/sh
# What a failed command leaves is ended before the release, unless it has detached. A job that has
# only detached is no success.
#
#     sh tests/cli/processes/test_command_failed.sh build/debug/dlock
# shellcheck disable=SC2016,SC2034,SC2154 # many strings are for eval, or for other shells
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/processes/test_command_failed.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
export socket

# worker NAME [ACTION]: after TERM it notes whether the lock is held, and then does ACTION.
cat >"$work/worker" <<'END'
trap 'redis-cli -s "$socket" exists "$1" >"$work/$1.held"; ${2-exit}' TERM
echo $$ >"$work/$1.pid"
while [ -d "$work" ]; do sleep 0.1; done
END

# leaves_worker KEY STATUS LINE [OPTION...]: starts a script that runs LINE, and exits with STATUS.
# These jobs run side by side, because dlock gives their workers five seconds.
leaves_worker() {
    key=$1 script="$3
        until [ -s \"\$work/$1.pid\" ]; do sleep 0.1; done; exit $2"
    shift 3
    env --default-signal "$dlock" "$@" "$key" sh -c "$script" >"$work/client.$key.out" 2>&1 &
    echo $! >"$work/client.$key.pid"
    children="$children $!"
}
worker_of() { cat "$work/$1.pid"; }
was_ended() { has_exited "$(worker_of "$1")" && is "$(cat "$work/$1.held")" 1; }
runs_on() { [ ! -e "$work/$1.held" ] && kill -s KILL "$(worker_of "$1")"; }

worker='sh "$work/worker" "$DLOCK_KEY"'
leaves_worker plain 3 "$worker &"
leaves_worker stubborn 3 "$worker : &" --grace 3
leaves_worker stopped 3 "$worker & (sleep 2; kill -s STOP \$!) &"
leaves_worker success 0 "$worker &"
leaves_worker closed 3 "$worker &" -o
leaves_worker setsid 3 "setsid $worker &"
leaves_worker nohup 3 "nohup $worker &"
leaves_worker child 3 "nohup sh -c 'env --default-signal=HUP $worker; true' &"
leaves_worker wrapped 3 "timeout 600 setsid -w $worker &"
leaves_worker mixed 3 "(setsid sleep 20 & $worker; true) &"
leaves_worker inner 3 "nohup $dlock inner.2 $worker &"
leaves_worker inner_slow 3 "$dlock --lease 600 inner_slow.2 $worker : &" --grace 2
leaves_worker held 3 "(setsid $worker &) | $dlock --until-input hold held.2 &"
leaves_worker filter 3 '(echo $$ >"$work/filter.pid"; sleep 1; echo mailed >"$work/log") &'

# As on a busy host, each step of the worker exits while dlock examines it.
cat >"$work/slow.c" <<'END'
#include <sys/syscall.h>
#include <unistd.h>

pid_t getsid(pid_t pid)
{
    usleep(pid != 0 ? 200000 : 0);
    return syscall(SYS_getsid, pid);
}
END
"${CC:-cc}" -shared -fPIC "$work/slow.c" -o "$work/slow.so"
LD_PRELOAD=$work/slow.so ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
    leaves_worker examined 3 "$worker &" --lease 600 --grace 300

check 'a worker is ended under the lock' eval 'exits plain 3 && was_ended plain'
check 'the message names it, and what prevents that' \
    eval 'says "has ended its process" && says "with setsid, or pass -o"'
check 'a worker that goes on after TERM gets KILL' \
    eval 'exits stubborn 3 && has_exited "$(worker_of stubborn)" && says killed'
check 'a stopped worker can clean up' eval 'exits stopped 3 && was_ended stopped'
check 'after a success it runs on' eval 'exits success 0 && runs_on success'
check 'so it does with -o' eval 'exits closed 3 && runs_on closed && says_nothing'
for how in setsid nohup child; do
    check "a detached process runs on: $how" \
        eval 'exits $how 3 && runs_on $how && says "has left" && not says "has ended"'
done
check 'so does a wrapper that only waits for it' eval 'exits wrapped 3 && runs_on wrapped'
check 'but a detached sibling spares no worker' eval 'exits mixed 3 && was_ended mixed'
check 'nor does a step that has just exited' eval 'exits examined 3 && was_ended examined'
check 'an inner dlock under nohup keeps its job and its lock' \
    eval 'exits inner 3 && is "$(redis exists inner.2)" 1 && runs_on inner'
check 'an inner dlock that gets KILL leaves no lock' \
    eval 'exits inner_slow 3 && is "$(redis exists inner_slow.2)" 0'
check 'hold --until-input lasts as long as a detached step' \
    eval 'exits held 3 && not says "has ended" && is "$(redis exists held.2)" 1 && runs_on held'
check 'a filter can finish its output' eval 'exits filter 3 && [ -s "$work/log" ]'

# A signal that the command has handled can be a reload.
reload='trap ": >\"\$work/\$DLOCK_KEY.got\"" HUP; kill -s HUP "$(cat "$work/client.$DLOCK_KEY.pid")"
    until [ -e "$work/$DLOCK_KEY.got" ]; do sleep 0.1; done'
started='until [ -s "$work/client.$DLOCK_KEY.pid" ]; do sleep 0.1; done'
leaves_worker reloaded 0 "$started; $reload; setsid $worker &"
leaves_worker hung_up 0 "$started; $reload; $worker &"
leaves_worker allowed 0 "$started; $reload; $worker &" -o
leaves_worker repeated 0 "$started; $reload; $worker &" -o --once v1
leaves_worker stepping 0 "$started; $reload; (setsid -w $worker; true) &
    echo \$! >\"\$work/subshell.pid\""
# Like sudo, this wrapper stays in the job's process group, and would pass HUP on.
relay='trap "kill \$!" HUP; setsid sh "$work/worker" "$DLOCK_KEY" & wait'
leaves_worker relayed 0 "$started; $reload; ($relay) &"
check 'after a HUP, a daemon runs on' eval 'exits reloaded 0 && runs_on reloaded'
check 'and a worker does not' eval 'exits hung_up 0 && was_ended hung_up'
check 'with -o, a worker runs on after a HUP' eval 'exits allowed 0 && runs_on allowed'
check 'but a job of --once is ended, and is not done' \
    eval 'exits repeated 129 && was_ended repeated && says "not recorded"'
check 'after a HUP, a script starts no step after its detached one' \
    eval 'exits stepping 0 && until_true 5 has_exited "$(worker_of subshell)" && runs_on stepping'
check 'a wrapper that would pass that HUP on does not get it' \
    eval 'exits relayed 0 && sleep 0.3 && runs_on relayed'

# dlock gets TERM while it waits for the workers. The one under timeout has another process group,
# so it shows when that wait is over. If the machine stalls for the whole wait, a second TERM is
# right. So this is retried.
cat >"$work/fails" <<'END'
sh "$work/worker" "$DLOCK_KEY" 'echo TERM' >"$work/$DLOCK_KEY.terms" &
timeout 600 sh "$work/worker" "$DLOCK_KEY.other" &
until [ -e "$work/$DLOCK_KEY.fails" ]; do sleep 0.1; done
exit 3
END
gets_one_term() {
    for key in termed1 termed2 termed3; do
        start "$dlock" --lease 600 --grace 300 $key sh "$work/fails"
        until_true 30 eval '[ -s "$work/$key.pid" ] && [ -s "$work/$key.other.pid" ] &&
            [ -n "$(witness)" ]'
        : >"$work/$key.fails"
        until_true 30 eval '[ -z "$(witness)" ]'
        kill "$running"
        until_true 30 [ -e "$work/$key.other.held" ] && sleep 1
        kill -s KILL "$(worker_of $key)"
        ends
        [ -e "$work/$key.other.held" ] || return
        ! is "$(cat "$work/$key.terms")" TERM || return 0
    done
    return 1
}
check 'a TERM during the wait for a worker is its only one' gets_one_term

# ----------------------------------------------------------------------------------------- setsid

is_done() { is "$(redis get "{$key}:once:v1")" 'done'; }
cat >"$work/migrate" <<'END'
#!/bin/sh
redis-cli -s "$socket" exists "$DLOCK_KEY" >"$work/migrate.held"
exit "$1"
END
chmod +x "$work/migrate"

key=migration
run 60 "$dlock" --once v1 $key setsid "$work/migrate" 3
check 'setsid: the job runs under the lock, and its failure counts' \
    eval 'is "$status" 3 && is "$(cat "$work/migrate.held")" 1 && not is_done'
run 60 "$dlock" --once v1 $key env setsid sleep 600
check 'a setsid that dlock cannot see: the job is ended, and is not done' \
    eval 'is "$status" 64 && says "use setsid -w" && not is_done && not says "has left"'
run 60 "$dlock" --once v1 $key bash -c 'sleep 0; exec setsid sleep 600'
check 'also if its shell has run a program first' eval 'is "$status" 64 && not is_done'
run 60 "$dlock" --once v1 $key env setsid -w sh -c 'sleep 3 & exit 0'
check 'with -w it is done' eval 'is "$status" 0 && is_done'

daemon='echo $$ >"$work/$DLOCK_KEY.pid"; exec sleep 600'
for start in '-o daemon1 setsid' 'daemon2 env setsid'; do
    key=$(echo "$start" | grep -o 'daemon.')
    # shellcheck disable=SC2086 # words
    run 60 "$dlock" $start sh -c "$daemon"
    check "dlock $start starts a daemon" \
        eval 'is "$status" 0 && until_true 30 [ -s "$work/$key.pid" ] && runs_on "$key"'
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
