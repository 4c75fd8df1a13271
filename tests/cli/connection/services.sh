#!/bin/sh
# The command and its doctor on a real Kvrocks, and through a real twemproxy or HAProxy.
#
#     sh tests/cli/connection/services.sh build/debug/dlock kvrocks|twemproxy|haproxy
#
# make matrix runs it. Needs nutcracker, haproxy or micromamba; uses only servers of its own.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/services.sh PROGRAM SERVICE}")
service=${2:?name the service: kvrocks, twemproxy or haproxy}
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
PATH=$PATH:/usr/sbin

# Each runs the service on $port.
run_kvrocks() {
    exec "$kvrocks" --bind 127.0.0.1 --port "$port" --dir "$work" --log-dir "$work" --workers 2
}
run_twemproxy() {
    printf '%s\n' 'pool:' "  listen: 127.0.0.1:$port" '  redis: true' '  hash_tag: "{}"' \
        '  servers:' "   - $socket:1" >"$work/twemproxy.yml"
    exec nutcracker -c "$work/twemproxy.yml" -a 127.0.0.1 -s $((port + 1)) -o "$work/twemproxy.log"
}
# Without a section "resolvers default", haproxy connects to the name servers of the machine.
run_haproxy() {
    printf '%s\n' 'global' '  maxconn 100' 'listen redis' '  mode tcp' "  bind 127.0.0.1:$port" \
        '  timeout client 1h' '  timeout server 1h' '  timeout connect 1s' '  retries 0' \
        "  server one unix@$socket" ${second:+"$second"} 'resolvers default' >"$work/haproxy.cfg"
    exec haproxy -db -dR -f "$work/haproxy.cfg"
}

# Another program may have the port, so nothing is sent there until the service itself listens.
service_listens() {
    awk -v address="$(printf ':%04X$' "$port")" \
        '$2 ~ address && $4 == "0A" { print "socket:[" $10 "]" }' /proc/net/tcp >"$work/listeners"
    readlink "/proc/$pid"/fd/* | grep -qxFf "$work/listeners"
}
service_replies() {
    service_listens && is "$(timeout 5 redis-cli -p "$port" exists none 2>/dev/null)" 0
}
start_service() {
    for _ in 1 2 3 4 5 6 7 8; do
        port=$((12000 + $(od -An -N2 -tu2 /dev/urandom) % 18000))
        "run_$service" >"$out" 2>&1 &
        pid=$!
        children="$children $pid"
        until_true 60 eval 'has_exited "$pid" || service_replies' && ! has_exited "$pid" && return
    done
    return 1
}

[ "$service" != kvrocks ] || kvrocks=$(sh tools/packages/conda.sh kvrocks 2.14.0) || exit 1
check 'starts' start_service
[ "$failed" -eq 0 ] || exit 1
export DLOCK_URL="redis://127.0.0.1:$port"
key=job

run 20 "$dlock" status "$key"
check 'status: a free lock' is "$status" 1
run 20 "$dlock" -u "$DLOCK_URL?client_name=me" "$key" true
check 'a client name does no harm' is "$status" 0
client first --lease 3
check 'a command runs under the lock' holds first
run 20 "$dlock" -n "$key" true
check '-n: the lock is busy' is "$status" 1
client second
sleep 4
run 20 "$dlock" status "$key"
check 'the lock outlives its first lease' says ":$(pid_of first) sh"
check 'the waiter is next' eval 'leaves first && holds second'
check 'its fence is larger' [ "$(fence_of second)" -gt "$(fence_of first)" ]
check 'it releases' leaves second

# A delayed release names the queue, to warn its first waiter.
client keeper --keep 2
check 'a job with --keep runs' holds keeper
client follower
check 'a waiter follows its delayed release' eval 'leaves keeper && holds follower'
check 'that waiter releases' leaves follower

client one --holders 2
check 'the first seat' holds one 0
client two --holders 2
check 'the second seat' holds two 1
run 20 "$dlock" -n --holders 2 "$key" true
check 'there is no third seat' is "$status" 1
check 'both release' eval 'leaves one && leaves two'

# mkdir fails if another command is inside.
crowd=
for _ in 1 2 3 4; do
    for _ in 1 2 3 4 5; do
        "$dlock" -w 120 "$key" sh -c 'mkdir "$work/in" && sleep 0.02 && rmdir "$work/in"' && echo
    done >>"$work/turns" 2>>"$out" &
    crowd="$crowd $!"
done
# shellcheck disable=SC2086 # words
wait $crowd
check 'four clients take turns' is "$(wc -l <"$work/turns")" 20

# The other two show no eviction policy.
exclusion=$([ "$service" = haproxy ] && echo yes || echo not checked)
queue=$([ "$service" = haproxy ] && echo yes || echo no)
run 120 "$dlock" doctor
check 'doctor: finds no problem' is "$status" 1
check 'doctor: says what works' \
    says "exclusion: $exclusion, fence: yes, queue: $queue, several holders: yes"
[ "$service" != twemproxy ] || check 'doctor: names the cause' says 'does not accept SUBSCRIBE'

if [ "$service" = twemproxy ]; then
    for url in "$DLOCK_URL/1" "$DLOCK_URL?replicas=1" "redis://me:pw@127.0.0.1:$port" \
        "redis+cluster://127.0.0.1:$port"; do
        run 60 "$dlock" -u "$url" "$key" true
        check "$url: is not taken for an outage" says 'answers PING, but hangs up'
    done
fi

first_pid=$server_pid
if [ "$service" = haproxy ]; then
    launch_server other --port 0 --save ''
    children="$children $server_pid"
    second="  server two unix@$work/other.sock"
    start_service || exit 1
    run 120 "$dlock" doctor -u "redis://127.0.0.1:$port"
    check 'doctor: finds a second master' eval 'finds problem lock && says "exclusion: no"'
fi

if [ "$service" != kvrocks ]; then
    kill -s KILL "$first_pid"
    wait "$first_pid" 2>/dev/null
    run 60 "$dlock" "$key" true
    check 'the server is down: status 69, with the cause' eval 'is "$status" 69 && says " proxy "'
fi

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
