#!/bin/sh
# Shared by the tests of the dlock command: a server, and a command that leaves marks while it
# runs. A test sets $dlock and then reads this file with ".".
# shellcheck disable=SC2016,SC2034,SC2154
. tests/harness/shell/checks.sh
export dlock work
ticks=$work/ticks

start_server
mark_server
unset REDIS_URL
export DLOCK_URL="unix://$socket"

says_only() { [ "$(cat "$out")" = "$1" ]; }
says_nothing() { [ ! -s "$out" ]; }
# finds LEVEL CHECK: doctor printed such a line
finds() { grep -q "^$1 *$2 " "$out"; }
not() { ! "$@"; }
children() { # of a process: their directories in /proc
    grep -lE "^PPid:[[:blank:]]$1$" /proc/[0-9]*/status 2>/dev/null | sed 's/\/status$//'
}
# The processes under dlock, which is $running.
guard() { children "$running" | named -l lock-guard; }
witness() { children "$(guard)" | named -l lock-witness; }
command() { children "$(guard)" | named -L 'lock-guard\|lock-witness'; }
named() { sed 's/$/\/cmdline/' | xargs -r grep -s "$@" | tr -cd '0-9\n'; }
# Kills the guard, and waits for its replacement.
guard_killed() {
    until_true 20 eval '[ -n "$(witness)" ]' && killed=$(guard) && kill -s KILL "$killed" &&
        until_true 20 eval 'guard | grep -qvx "$killed"'
}
# Waits for dlock to end by itself.
ends() {
    until_true 20 has_ended || kill -s KILL "$running"
    finish
}
held() { [ "$(redis exists "$key")" = 1 ]; }
free() { ! held; }

# A command and its child, which each leave a mark every 50 ms. Both record a TERM, and then run $1.
# Use bash: while dash starts a program, a stop signal can stop that program but not dash.
cat >"$work/tick" <<'END'
exec 9>"$work/alive"
flock -s 9
tick() {
    trap 'date +%s%N >>"$work/told"; '"$1" TERM
    echo >>"$work/ready.$$"
    until [ "$(wc -l <"$work/ready.$$")" -ge 2 ]; do sleep 0.01; done
    while [ -d "$work" ]; do sleep 0.05; date +%s%N >>"$work/ticks"; done
}
tick "$1" &
tick "$1"
END
# tick WHAT-ABOUT-TERM OPTION...: starts it under the lock
tick() {
    : >"$ticks"
    : >"$told"
    then=$1
    shift
    start "$dlock" "$@" "$key" bash "$work/tick" "$then"
    check "$key: the command runs under the lock" until_true 20 ticking
}
ticking() { [ -s "$ticks" ]; }
told=$work/told
last_tick() { tail -n 1 "$ticks"; }
# Has the command ended, with all its descendants? Each of them holds this file's lock.
silent() { flock -n "$work/alive" true; }
# next_is_alone OPTION...: the command leaves no mark after the next holder has started.
next_is_alone() {
    timeout 200 "$dlock" "$@" "$key" sh -c 'date +%s%N >"$work/next"' && { silent || sleep 0.3; } &&
        [ "$(cat "$work/next")" -gt "$(last_tick)" ]
}
# check_stopped_dlock LEASE: a stopped dlock cannot renew its lock, so the guard must end the
# command.
check_stopped_dlock() {
    key=stopped
    tick : --lease "$1"
    kill -s STOP "$running"
    check 'dlock stopped: the command has ended before the next one begins' next_is_alone
    kill -s CONT "$running"
    ends
    check 'dlock stopped: status 75' is "$status" 75
}
# check_killed_dlock OPTION...: the guard releases the lock long before its lease ends.
check_killed_dlock() {
    tick : --lease 3000 --grace 0.2 "$@"
    end KILL
    check "$key: dlock is killed, and the next command soon runs alone" next_is_alone "$@"
}
# The same as `run`, while a program from `start` is still running.
run_beside() {
    timeout 20 "$@" >"$out" 2>&1
    status=$?
}

# client NAME OPTION...: in the background, acquires $key and holds it until `leaves NAME`.
client() {
    mark=$work/client.$1
    shift
    "$dlock" "$@" "$key" sh -c 'echo "${DLOCK_FENCE-none} ${DLOCK_SEAT-none}" >"$0"
        while [ -e "$0" ] && [ ! -e "$0.end" ]; do sleep 0.1; done' "$mark" <&- >"$mark.out" 2>&1 &
    echo $! >"$mark.pid"
    children="$children $!"
}
pid_of() { cat "$work/client.$1.pid"; }
fence_of() { cut -d ' ' -f 1 "$work/client.$1"; }
# holds NAME [SEAT]
holds() { until_true 30 [ -s "$work/client.$1" ] && grep -q " ${2-.*}\$" "$work/client.$1"; }
# exits NAME STATUS
exits() {
    until_true 60 has_exited "$(pid_of "$1")" || return
    cat "$work/client.$1.out" >"$out"
    wait "$(pid_of "$1")"
    is $? "$2"
}
leaves() { : >"$work/client.$1.end" && exits "$1" 0; }

# documented_acl USER: prints the lines of the ACL command that creates it in docs/operations.md.
documented_acl() { sed -n "/^    ACL SETUSER $1 reset/,/^\$/p" docs/operations.md; }
# documented_user [RULE...]: prints that command for a single server, with these rules added.
documented_user() { echo "$(documented_acl locker | sed '/^ *+info /d' | xargs) $*"; }
