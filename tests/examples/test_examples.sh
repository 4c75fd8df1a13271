#!/bin/sh
# examples/loop_poll, loop_libuv, loop_libevent: many locks that wait at once, in one thread, on two
# connections. What they say is compared with what their server saw. examples/leader: one at a time.
# examples/job: a command that many start and one runs. examples/service: threads that wait or work.
# examples/pool: jobs that share a few GPUs.
#
#     sh tests/examples/test_examples.sh build/debug build/debug/dlock
#
# About a minute. Needs redis-server, redis-cli, python3, timeout and /proc; uses servers of its own
# only.
set -u

build=${1:?usage: sh tests/examples/test_examples.sh DIRECTORY-OF-THE-PROGRAMS [DLOCK]}
dlock=$(realpath "${2:-$build/dlock}")
programs='loop_poll loop_libuv loop_libevent'
. tests/harness/shell/checks.sh
. tests/harness/shell/closed.sh

says_only() { [ "$(cat "$out")" = "$1" ]; }
between() { [ "$1" -le "$2" ] && [ "$2" -le "$3" ]; }

# --- what the server says

info() { redis info "$1" | tr -d '\r' | sed -n "s/^$2[:=]//p"; }
connections() { info stats total_connections_received; }
# Everybody but redis-cli itself.
clients() { [ "$(redis client list | grep -vc 'cmd=client')" = "$1" ]; }
waiting() { [ "$(redis zcard "{$key}:queue")" = "$1" ]; }
scripts() { # that were called since the last CONFIG RESETSTAT
    info commandstats 'cmdstat_eval\(sha\)\{0,1\}:calls' | sed 's/,.*//' |
        awk '{ n += $1 } END { print n + 0 }'
}
only_a_fence() { [ "$(redis keys '*')" = "{$key}:fence" ]; }

# Somebody who looks like a dlock of another program holds the key.
someone_holds_it() {
    redis set "$key" dl1-00000000000000000000000000000000 px "$1" >/dev/null
}

start_server
url=unix://$socket
python3 tests/examples/first_alone.py "$work/first.sock" "$socket" &
children="$children $!"
until_true 60 [ -S "$work/first.sock" ]

# ThreadSanitizer may have a thread of its own.
case $(basename "$build") in
    tsan) most=2 ;;
    *) most=1 ;;
esac
one_thread() {
    set -- "/proc/$running/task"/*
    [ -d "$1" ] && [ $# -le "$most" ]
}

run 60 "$build/loop_poll" --url "$url" --key key:new --locks 200
check 'loop_poll: in order, also on a server that has just started' \
    says_only '200 of 200 locks acquired, in order of arrival, on 2 connections'

for name in $programs; do
    program=$build/$name
    key=key:$name

    # ------------------------------------------------------------- a thousand locks, in order

    redis flushall >/dev/null
    redis config resetstat >/dev/null
    before=$(connections)
    run 60 "$program" --url "$url" --key "$key"
    check "$name: status 0" is "$status" 0
    check "$name: says so in one line" \
        says_only '1000 of 1000 locks acquired, in order of arrival, on 2 connections'
    # To look at the counter again is a connection, too.
    check "$name: the server saw two connections" is $(($(connections) - before - 1)) 2
    # Who has waited for long asks again, and lengthens its first lease.
    check "$name: about one command to acquire, one to release" \
        between 2000 "$(scripts)" $((2200 + 700 * took))
    check "$name: nothing stays but the fence" only_a_fence

    run 60 "$program" --url "unix://$work/first.sock" --key "$key" --locks 200
    check "$name: in order, even if the first grant comes before the first refusal" \
        says_only '200 of 200 locks acquired, in order of arrival, on 2 connections'

    # --------------------------------------------- all wait at the same time; ended by Ctrl-C

    for signal in INT TERM; do
        case $signal in INT) expected=130 ;; TERM) expected=143 ;; esac
        redis flushall >/dev/null
        someone_holds_it 600000
        start "$program" --url "$url" --key "$key"
        check "$name, $signal: a thousand stand in line" until_true 30 waiting 1000
        check "$name, $signal: two connections" clients 2
        check "$name, $signal: one thread" one_thread
        end "$signal"
        check "$name, $signal: status $expected" is "$status" "$expected"
        check "$name, $signal: within 10 s" fast 10
        check "$name, $signal: says only how many" \
            says_only '0 of 1000 locks acquired, in order of arrival, on 2 connections'
        check "$name, $signal: nobody is left in line" until_true 10 waiting 0
        check "$name, $signal: nobody is left at the server" until_true 10 clients 0
    done

    # ------------------------------------------------------- ended while they take turns

    # Nobody has a turn before all are in line: on a busy machine the first would otherwise be done
    # before the others may line up, and whoever asks next would have it.
    redis flushall >/dev/null
    someone_holds_it 600000
    start "$program" --url "$url" --key "$key" --locks 10000
    check "$name, in the middle: all stand in line" until_true 60 waiting 10000
    redis del "$key" >/dev/null
    taking_turns() { [ "$(redis zscore "{$key}:fence" f)" != "$(redis zscore "{$key}:fence" f)" ]; }
    check "$name, in the middle: they take turns" until_true 30 taking_turns
    end INT
    check "$name, in the middle: status 130" is "$status" 130
    check "$name, in the middle: within 20 s" fast 20
    check "$name, in the middle: some had it" says ' of 10000 locks acquired, in order'
    check "$name, in the middle: nothing stays but the fence" until_true 5 only_a_fence

    # ---------------------------------------------- control: another order is seen, and judged

    redis flushall >/dev/null
    someone_holds_it 600000
    start timeout "$(stretched 60)" "$program" --url "$url" --key "$key" --locks 5
    check "$name, a jumped queue: five stand in line" until_true 30 waiting 5
    redis zadd "{$key}:queue" xx 1 "$(redis zrange "{$key}:queue" -1 -1)" >/dev/null
    redis del "$key" >/dev/null
    finish
    check "$name, a jumped queue: status 1" is "$status" 1
    check "$name, a jumped queue: says so" \
        says '5 of 5 locks acquired, not in order of arrival, on 2 connections'

    # ------------------------------------------------- without Pub/Sub there is never a queue

    redis acl setuser deaf on '>secret' '~*' resetchannels +@all >/dev/null
    run 60 "$program" --url "unix://deaf:secret@$socket" --key "$key" --locks 2
    check "$name, no queue: both get the lock" says '2 of 2 locks acquired, in order'

    redis config resetstat >/dev/null
    kill -s STOP "$server_pid"
    start "$program" --url "unix://deaf:secret@$socket" --key "$key" --locks 2
    blocks_int_and_term() { grep -q '^SigBlk:.*4002$' "/proc/$running/status"; }
    until_true 30 blocks_int_and_term
    kill -s INT "$running"
    kill -s CONT "$server_pid"
    finish
    check "$name, no queue: Ctrl-C ends the wait for it" \
        eval 'is "$status" 130 && between 1 "$(scripts)" 19'

    # ----------------------------------------------------------------------------- one alone

    run 20 "$program" --url "$url" --key "$key" --locks 1
    check "$name, one lock: status 0" is "$status" 0
    check "$name, one lock: never waits, so there is no second connection" \
        says_only '1 of 1 locks acquired, in order of arrival, on 1 connection'

    # -------------------------------------------------------------------------- what is wrong

    run 5 "$program" --help
    check "$name --help: status 0" is "$status" 0
    check "$name --help: names the options" says '--locks N'
    for arguments in --locks '--locks 0' '--locks 100001' '--locks x' '--locks 3x' --url --key \
        --what 'table 1' '--url what://is/this' '--url redis://:0x'; do
        # shellcheck disable=SC2086  # several words are meant
        run 10 "$program" $arguments
        check "$name $arguments: status 64" is "$status" 64
        check "$name $arguments: says why" says "$name: "
    done
    run 10 "$program" --url "$url" --key ''
    check "$name, an empty key: status 64" is "$status" 64

    for dead in "unix://$missing_socket" "redis://127.0.0.1:$closed_port"; do
        run 20 "$program" --url "$dead"
        check "$name, nobody at $dead: status 2" is "$status" 2
        check "$name, nobody at $dead: within 10 s" fast 10
        check "$name, nobody at $dead: says so" says "$name: "
    done
    redis flushall >/dev/null
    redis rpush "$key" 'not a lock' >/dev/null
    run 20 "$program" --url "$url" --key "$key" --locks 3
    check "$name, a key that is no lock: says why, once" is "$(grep -c "^$name: " "$out")" 1
    check "$name, a key that is no lock: does not say 0" between 1 "$status" 2

    run 10 env PATH=/nowhere "$program"
    check "$name, no redis-server: status 2" is "$status" 2
    check "$name, no redis-server: says so" says redis-server
    leaves_nothing "$name, no redis-server"
    run 10 env TMPDIR=/nowhere/at/all "$program"
    check "$name, no TMPDIR: status 2" is "$status" 2

    # ------------------------------------------------------------------ a server of their own

    start "$program" --locks 10000
    server_is_up() { ls "$home"/loop_*/server.sock >/dev/null 2>&1; }
    check "$name, killed: its server was there" until_true 20 server_is_up
    end KILL
    check "$name, killed: status 137" is "$status" 137
    check "$name, killed: its server ends, too" until_true 20 no_process
done

# ----------------------------------------------------------------------- leader: one at a time

leads() { says 'we lead, fence '; }
redis flushall >/dev/null
start "$build/leader" "$url"
first=$running
check 'leader: the first one leads' until_true 20 leads
out=$work/second
start "$build/leader" "$url"
children="$children $first"
check 'leader: the second one waits' until_true 20 eval 'key=leader; waiting 1'
check 'leader: it does not lead' eval '! leads'
kill -s TERM "$first"
check 'leader: it does when the first one ends' until_true 20 leads
wait "$first"
check 'leader, SIGTERM: status 0' is $? 0
redis del leader >/dev/null
check 'leader: steps down when the lock is gone' until_true 20 says 'we do not lead any more'
check 'leader: says why' says 'leader: The lock was no longer held'
end INT
check 'leader, SIGINT: status 0' is "$status" 0

# follows ADDRESS: the last line names that leader, with the fence that the server has.
follows() { is "$(tail -n 1 "$out")" "we follow $1, fence $(redis zscore '{leader}:fence' f)"; }
out=$work/first
start "$build/leader" "$url" one:80
first=$running
children="$children $first"
check 'leader, with an address: leads' until_true 20 leads
out=$work/second
start "$build/leader" "$url"
second=$running
children="$children $second"
check 'leader: the next one is first in line' until_true 20 eval 'key=leader; waiting 1'
out=$work/third
start "$build/leader" "$url" three:80
# The thread that follows starts before the signal handlers are set. The acquire comes after that.
check 'leader: the third one is in line, too' until_true 20 eval 'key=leader; waiting 2'
check 'leader: a follower names the leader and its fence' until_true 20 follows one:80
kill -s TERM "$first"
check 'leader: and then the new one, by default as HOST:PID' \
    until_true 20 follows "$(uname -n | cut -c 1-50):$second"
end TERM
check 'leader, SIGTERM while it follows: status 0' is "$status" 0
check 'leader: the follower repeats no line' is "$(uniq -d "$out")" ''
kill -s TERM "$second"
wait "$first" "$second"
out=$work/first
check 'leader: does not follow itself' eval '! says "we follow one:80"'
run 20 "$build/leader"
check 'leader, no URL: status 64' is "$status" 64
redis rpush leader 'not a lock' >/dev/null
run 20 "$build/leader" "$url"
check 'leader, a key that is no lock: status 1' is "$status" 1

# ------------------------------------------------------------- job: many start it, one runs it

redis flushall >/dev/null
ran=$work/ran
runs() { [ "$(wc -l <"$ran")" = "$1" ]; }
is_blocked() { [ "$(info clients blocked_clients)" = 1 ]; }
# shellcheck disable=SC2016 # the command's shell shall expand it
note='echo "$DLOCK_FENCE" >>"$0"'
for late in 0 0 0 0.2 0.2; do
    sleep $late
    "$build/job" "$url" backup 600 sh -c "$note" "$ran" <&- >>"$out" 2>&1 &
    jobs="${jobs-} $!"
done
for job in $jobs; do
    wait "$job"
    check 'job: status 0 for whoever runs it, and for the others' is $? 0
done
check 'job: one of five ran it' runs 1
check 'job: the command knows the fence' is "$(cat "$ran")" "$(redis zscore '{backup}:fence' f)"
check 'job: the lock stays when it is done' [ "$(redis pttl backup)" -gt 100000 ]
redis del backup >/dev/null
run 20 "$build/job" "$url" backup 600 sh -c "$note; exit 3" "$ran"
check 'job, when the lock has ended: it runs again' runs 2
check "job, a command that fails: that one's status" is "$status" 3
check 'job, a command that fails: the lock is given back' is "$(redis exists backup)" 0

for signal in TERM:143 KILL:137; do
    start "$build/job" "$url" backup 600 sh -c 'echo works; exec sleep 1000'
    check "job, SIG${signal%:*}: the command runs" until_true 20 says works
    end "${signal%:*}"
    check "job, SIG${signal%:*}: status ${signal#*:}" is "$status" "${signal#*:}"
    check "job, SIG${signal%:*}: the command ends, too" until_true 20 no_process
    redis del backup >/dev/null
done
start "$build/job" "$url" backup 600 sh -c 'trap "exit 0" TERM; echo works; sleep 1000 & wait'
check 'job, a command that stops cleanly: it runs' until_true 20 says works
end TERM
check 'job, a command that stops cleanly: that is no success' is "$status" 143
check 'job, a command that stops cleanly: the lock is released' is "$(redis exists backup)" 0
start "$build/job" "$url" backup 600 sh -c 'trap "" TERM; echo works; sleep 1000; sleep 1000'
check 'job, the lock is lost: the command runs' until_true 20 says works
redis del backup >/dev/null
until_true 60 has_ended || kill "$running"
finish
check 'job, the lock is lost: status 75' is "$status" 75
check 'job, the lock is lost: says so' says 'job: The lock was no longer held'
check 'job, the lock is lost: the command ends, and what it started' until_true 20 no_process
start "$build/job" "$url" backup 600 redis-cli -s "$socket" client pause 600000 write
check 'job, a server that stalls: the release waits' until_true 20 is_blocked
end TERM
check 'job, a server that stalls: TERM ends the retries' says 'did not reply'
redis client unpause >/dev/null
run 20 "$build/job" "unix://$missing_socket" backup 3 true
check 'job, no server: status 69' is "$status" 69
for arguments in '' "$url backup 3" "$url backup 0 true" 'what://is/this backup 3 true'; do
    # shellcheck disable=SC2086 # words
    run 20 "$build/job" $arguments
    check "job $arguments: status 64" is "$status" 64
done

# --------------------------------------------------- service: each shard is served by one process

redis flushall >/dev/null
all_begin() { [ "$(grep -c begins "$out")" = 4 ]; }
in_line() { # so many wait for each shard
    for shard in 0 1 2 3; do
        [ "$(redis zcard "{service:$shard}:queue")" = "$1" ] || return 1
    done
}
out=$work/first
start "$build/service" "$url"
first=$running
children="$children $first"
check 'service: the first one serves every shard' until_true 20 all_begin
out=$work/second
start "$build/service" "$url"
check 'service: the second one waits for every shard' until_true 20 in_line 1
end TERM
check 'service, SIGTERM while it waits: status 0' is "$status" 0
check 'service, SIGTERM while it waits: it served none' is "$(cat "$out")" ''
check 'service, SIGTERM while it waits: nobody is left in line' until_true 5 in_line 0
start "$build/service" "$url"
check 'service: the next one waits' until_true 20 in_line 1
kill -s TERM "$first"
check 'service: it takes over when the first one ends' until_true 20 all_begin
wait "$first"
check 'service, SIGTERM while it works: status 0' is $? 0
redis del service:2 >/dev/null
check 'service: a thread stops when its lock is gone' until_true 20 \
    says 'shard 2: ends, the lock is lost'
check 'service: the others go on' is "$(grep -c ends "$out")" 1
end INT
check 'service, SIGINT: status 0' is "$status" 0
check 'service, SIGINT: no lock is left' is "$(redis exists service:0 service:1 service:3)" 0

# --------------------------------------------------------------- pool: no GPU has two jobs at once

key=gpus
someone_holds_it 600000
# shellcheck disable=SC2016 # for that shell
start timeout "$(stretched 120)" sh -c '"$@" & "$@" && wait $!' sh "$build/pool" "$url" 3
check 'pool: the jobs of two processes wait' until_true 30 waiting 16
redis del gpus >/dev/null
finish
check 'pool: all jobs are done' is "$status $(grep -c ends "$out")" '0 16'
check 'pool: they use all three GPUs' is "$(cut -d ' ' -f 2 "$out" | sort -u | xargs)" '0: 1: 2:'
check 'pool: on each GPU a job ends before the next one begins' \
    is "$(awk 'last[$2] == $5; { last[$2] = $5 }' "$out")" ''
redis rpush gpus 'not a lock' >/dev/null
run 20 "$build/pool" "$url" 3
check 'pool, a key that is no lock: status 1' is "$status" 1
for arguments in '' "$url 0" "$url 3x" 'what://is/this 3'; do
    # shellcheck disable=SC2086 # words
    run 20 "$build/pool" $arguments
    check "pool $arguments: status 64" is "$status" 64
done

# ------------------------------------------------------- leader.service: the steps to install it

# `make test-deployments` has the real systemd. This stand-in only reads the file of variables.
mkdir "$work/systemd"
cat >"$work/systemd/systemd-run" <<'END'
#!/bin/sh
while [ "$1" != dlock ]; do
    case $1 in EnvironmentFile=*) export "$(cat "${1#*=}")" ;; esac
    shift
done
exec "$@"
END
chmod +x "$work/systemd/systemd-run"

# install_unit URL: runs the steps of the unit's comment, below $work/etc, and without systemd.
install_unit() {
    mkdir -p "$work/etc/systemd/system"
    steps=$(sed -n "s|/etc/|$work&|g; s/-w 10/-w 2/; s/^#     //p" examples/leader.service)
    run 60 env -C examples PATH="$work/systemd:${dlock%/*}:$PATH" sh -c "
        editor() { echo 'DLOCK_URL=$1' >\"\$1\"; }
        systemctl() { echo \"systemctl \$*\"; }
        $steps"
}
redis flushall >/dev/null
install_unit "unix://$missing_socket"
check 'leader.service, no server: nothing is installed' \
    is "$status $(ls "$work/etc/systemd/system")" '69 '
check 'leader.service: only its owner reads the URL' is "$(stat -c %a "$work/etc/leader.env")" 600
redis set leader other px 600000 >/dev/null
install_unit "$url"
check 'leader.service: is installed while another host leads' \
    cmp examples/leader.service "$work/etc/systemd/system/leader.service"
check 'leader.service: and is started' says_only 'systemctl enable --now leader'

# ------------------------------------------------- ten thousand each, at a server of their own

fresh_home
# libevent's timers go off up to four milliseconds late unless they are told not to.
for name in $programs; do
    EVENT_PRECISE_TIMER=1 TMPDIR=$home timeout "$(stretched 200)" "$build/$name" --locks 10000 \
        <&- >"$work/$name.out" 2>&1 &
    eval "$name=$!"
    children="$children $!"
done
for name in $programs; do
    eval "wait \$$name"
    status=$?
    out=$work/$name.out
    check "$name, 10000 locks: status 0" is "$status" 0
    check "$name, 10000 locks: says so in one line" \
        says_only '10000 of 10000 locks acquired, in order of arrival, on 2 connections'
done
leaves_nothing '10000 locks'
check "the test's own server still runs" answers

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
