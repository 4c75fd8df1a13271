#!/bin/sh
# For the test scripts, which read it with ".": counting what passes, running a program, looking at
# what it said and what it left behind.

. tests/harness/shell/load.sh
. tests/harness/shell/descendants.sh
. tests/harness/shell/choice.sh

work=$(mktemp -d) || exit 2
out=$work/out     # what the last run said
: >"$out"
running=          # the run that is under way
children=         # what else is to be ended
passed=0
failed=0

# kill_own PID...: a listed process may have ended long ago. While suites run side by side, process
# ids are reused within a minute, so its id may now be that of another suite's server.
kill_own() {
    own=" $(descendants | xargs) "
    for listed; do
        case $own in *" $listed "*) ;; *) uses_work "$listed" || continue ;; esac
        kill -9 "$listed"
    done 2>/dev/null
}
# A daemon is no descendant, but its directory, arguments or variables name this script's folder.
uses_work() {
    { readlink "/proc/$1/cwd"; cat "/proc/$1/cmdline" "/proc/$1/environ"; } | grep -qaF "$work"
}

# What runs tidies up after itself; what was started may stand still. Whoever wants us to end may
# say so more than once.
tidy() {
    trap '' INT TERM HUP
    [ -z "$running" ] || { kill "$running" && wait "$running"; } 2>/dev/null
    [ -z "$chosen_check" ] || conclude_chosen_check
    # shellcheck disable=SC2086 # words
    [ -z "$children" ] || kill_own $children
    wait
    rm -rf "$work"
    [ -z "$chosen_check" ] || exit "$chosen_status"
}
trap tidy EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

# verdict STATUS WHAT TEXT: the case passes if the status is 0; else the text is shown.
verdict() {
    if [ "$chosen_check" ]; then
        verdict_if_chosen "$1" "$2" "${3-}"
    elif [ "$1" -eq 0 ]; then
        passed=$((passed + 1))
        echo "ok - $2"
    else
        failed=$((failed + 1))
        echo "not ok - $2"
        echo "$3" | sed 's/^/    | /'
    fi
}

# check WHAT COMMAND...: the case passes if the command succeeds.
check() {
    what=$1
    shift
    if "$@"; then
        verdict 0 "$what"
    else
        verdict 1 "$what" "status ${status-none}, ${took-0} s, output:
$(cat "$out")"
    fi
}

# run SECONDS COMMAND...: sets status, took. `timeout` makes the status 124, which nothing expects.
run() {
    limit=$(stretched "$1")
    shift
    start timeout "$limit" "$@"
    finish
}

# start COMMAND...: in a fresh TMPDIR, without standard input; sets running.
start() {
    fresh_home
    : >"$out"
    began=$(date +%s)
    TMPDIR=$home "$@" <&- >"$out" 2>&1 &
    running=$!
}

# Waits for it in a way that lets a signal in.
finish() {
    wait "$running"
    status=$?
    running=
    took=$(($(date +%s) - began))
}

# end SIGNAL: to what was started and to nothing else, which has a minute then.
end() {
    began=$(date +%s)
    kill -s "$1" "$running"
    until_true 60 has_ended || kill -s KILL "$running"
    finish
}
has_ended() {
    case $(sed -n 's/^State:[[:blank:]]*//p' "/proc/$running/status" 2>/dev/null) in
        '' | Z*) true ;;
        *) false ;;
    esac
}

# ends_early COMMAND...: told to end once it is `in_the_middle`, it tidies up; killed, it leaves no
# process. What it said last is how SIGINT ended it.
ends_early() {
    for signal in KILL:137 TERM:143 INT:130; do
        name=SIG${signal%:*}
        start "$@"
        check "$name: comes in the middle" until_true 30 in_the_middle
        end "${signal%:*}"
        check "$name: status ${signal#*:}" is "$status" "${signal#*:}"
        case $signal in
            KILL*) check "$name: all others end, too" until_true 30 no_process ;;
            *) leaves_nothing "$name" ;;
        esac
    done
}

homes=0
fresh_home() {
    homes=$((homes + 1))
    home=$work/h$homes
    mkdir "$home"
}

# None that was started with the TMPDIR of this case, or works inside of it: redis-server overwrites
# its environment, but has its working directory there.
no_process() {
    ! grep -qzxF "TMPDIR=$home" /proc/[0-9]*/environ 2>/dev/null &&
        ! readlink /proc/[0-9]*/cwd | grep -qF "$home"
}
no_file() { [ -z "$(ls -A "$home")" ]; }
leaves_nothing() {
    check "$1: no process left" no_process
    check "$1: no file left" no_file
}

says() { grep -qF -- "$1" "$out"; }
is() { [ "$1" = "$2" ]; }
fast() { [ "$took" -le "$(stretched "$1")" ]; }
has_exited() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }

# until_true SECONDS COMMAND...
until_true() {
    tries=$(($(stretched "$1") * 10))
    shift
    while ! "$@"; do
        tries=$((tries - 1))
        [ "$tries" -gt 0 ] || return 1
        sleep 0.1
    done
}

# copy_sources FROM TO: as root, tar would keep the owner of a folder that is mounted into a
# container, and git refuses to work in another user's folder.
copy_sources() {
    tar -c -C "$1" --exclude=./build --exclude=./.git . | tar -x --no-same-owner -C "$2"
}

server_script=$PWD/tools/packages/server.sh
# server_failed LOG: shows why a server did not start, and fails.
server_failed() { tail -n 4 "$1" | sed 's/^/  server: /' >&2 && false; }

# launch_server NAME ARGUMENT...: starts a server on $work/NAME.sock, with the library $preload if
# that is set, and sets server_pid. Fails if it does not reply. Scripts do not use servers.h,
# because each would then need one more program to be built first.
launch_server() {
    launched=$work/$1
    shift
    env ${preload:+LD_PRELOAD="$preload"} sh "$server_script" "$@" \
        --unixsocket "$launched.sock" --dir "$work" >"$launched.log" 2>&1 &
    server_pid=$!
    until_true 60 eval 'has_exited "$server_pid" || server_replies'
    server_replies || server_failed "$launched.log"
}
server_replies() { redis-cli -s "$launched.sock" ping 2>&1 | grep -qE 'PONG|NOAUTH'; }

# serve_on_port NAME PORT-OPTION ARGUMENT...: sets port. Another program may have the port, so it
# retries.
serve_on_port() {
    name=$1 option=$2
    shift 2
    for _ in 1 2 3 4 5 6 7 8; do
        port=$((12000 + $(od -An -N2 -tu2 /dev/urandom) % 9000))
        launch_server "$name" "$@" --port 0 --bind 127.0.0.1 "$option" "$port" && break
    done
    children="$children $server_pid"
}

# shows_last_words NAME COMMAND...: the command starts a private server, which fails.
shows_last_words() {
    tested=$1
    shift
    # shellcheck disable=SC2016 # the stand-in expands it
    echo 'seq 500; echo "1:M 1 Jan # The locale is $LC_ALL."; exit 1' >"$work/failing"
    run 60 env -u LC_ALL LANG=zz_ZZ DLOCK_TEST_SERVER="sh $work/failing" "$@"
    check "$tested: a private server's last words are shown" \
        eval "is $status 2 && says '500 | The locale' && ! says install"
    check "$tested: a private server needs no locale" says 'The locale is C.'
    check "$tested: its log is removed" no_file
}

# A server of the user's, as it were: at $socket, and asked with `redis`.
socket=$work/own.sock
redis() { redis-cli -s "$socket" "$@"; }
answers() { [ "$(redis ping 2>/dev/null)" = PONG ]; }
# mark_server [OPTION...]: leaves the mark of src/net/restart.h on that server, or on the one that
# these options of redis-cli name. Otherwise its first lock takes a second.
mark_server() {
    [ $# -gt 0 ] || set -- -s "$socket"
    sed 's/ *--.*//; /^$/d' src/scripts/shared/prelude.lua src/scripts/mark.lua |
        redis-cli "$@" -x script load >/dev/null
}
start_server() {
    check "a server of the user's: answers" launch_server own --port 0 --save '' --appendonly no
    children=$server_pid
}
