#!/bin/sh
# A short interruption of the server must neither skip a job nor leave its lock held.
#
#     sh tests/cli/connection/test_command_interrupted.sh build/debug/dlock
#
# Needs redis-server, redis-cli and python3; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_interrupted.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/shell/closed.sh

# serve NAME [ARGUMENT...]
serve() {
    launch_server "$@" --port 0 --save '' --dbfilename "$1.rdb"
    children="$children $server_pid"
}
on() {
    asked=$1
    shift
    redis-cli -s "$work/$asked.sock" "$@"
}
needs_replicas() { on "$1" config set min-replicas-to-write "$2" >/dev/null; }
has_said() { grep -qsF -- "$1" "$work/client.$key.out"; }
has_said_or_exited() { has_said "$1" || has_exited "$(pid_of "$key")"; }
will_say() { until_true 30 has_said_or_exited "$1" && has_said "$1"; }
finish_job() { : >"$work/client.$key.end"; }

# This server never recovers, so its clients give up while the other tests run.
serve stuck
stuck=unix://$work/stuck.sock
key=unreleased
client "$key" -u "$stuck" --lease 3000
holds "$key" && needs_replicas stuck 1 && finish_job
key=unacquired
client "$key" -u "$stuck" --keep 3000

# --- the acquire

# outlasts NAME BEGIN END OPTION...: the two commands begin and end the interruption.
outlasts() {
    key=$1 recovery=$3
    eval "$2" >/dev/null
    shift 3
    client "$key" -v "$@"
    will_say 'waiting up to 10s'
    eval "$recovery" >/dev/null
    check "$key: the job runs" eval 'leaves "$key" && says "waiting up to 10s"'
}
demote() { on "$1" replicaof 127.0.0.1 "$closed_port"; }

outlasts read-only 'demote own' 'redis replicaof no one' --keep 3000
outlasts no-replicas 'needs_replicas own 1' 'needs_replicas own 0' --once job
outlasts full 'redis config set maxmemory 1' 'redis config set maxmemory 0' -s

serve second
restart() {
    on second shutdown save && wait "$server_pid"
    "$@"
    serve second
}
quorum="$DLOCK_URL?abstain_ms=0 unix://$work/second.sock"
outlasts quorum 'demote second' 'on second replicaof no one' -u "$quorum" --keep 3000
outlasts then-restarts 'demote second' 'restart sleep 0.5' -u "unix://$work/second.sock"

run 20 "$dlock" -v -u "$stuck" -n single true
check '-n makes one attempt' eval 'is "$status" 69 && not says waiting'
run 20 "$dlock" -v -u "$DLOCK_URL?replicas=1" --keep 1 brief true
check 'no retry outlasts --keep' eval 'is "$status" 69 && says "waiting up to 1s "'
run 20 "$dlock" -v -u "$stuck" --keep 0.3 -w 2 brief true
check 'an explicit -w applies in full' eval 'is "$status" 69 && says "waiting up to 2s "'

# --- the release

ends_in_outage() { finish_job && will_say 'trying again to release'; }
for url in "unix://$work/second.sock" "$quorum"; do
    key=restart$(echo "$url" | wc -w)
    client "$key" -v -u "$url" --lease 3000
    holds "$key" && restart ends_in_outage
    check "$key: the release is repeated" \
        eval 'exits "$key" 0 && is "$(on second exists "$key")" 0'
done

# The holder renews once when its inbox opens, and would then notice the DEL itself. A fence is the
# server's time of the grant, so the lease ends later than that of the grant after this renewal.
has_renewed() {
    is 1 "$(redis eval "local now = redis.call('TIME')
        local began_ms = now[1] * 1000 + now[2] / 1000 + redis.call('PTTL', KEYS[1]) - 3000000
        return began_ms > ARGV[1] / 1000 + 50" 1 "$key" "$(fence_of "$key")")"
}
key=overlapped
client "$key" -v --lease 3000
holds "$key" && until_true 30 has_renewed && redis del "$key" >/dev/null
run 20 "$dlock" "$key" sleep 1
redis client pause 60000 write >/dev/null
ends_in_outage
redis client unpause >/dev/null
check 'a repeated release reports an earlier rival' \
    eval 'exits "$key" 75 && has_said "another client had acquired it"'

# fails_in_outage KEY OPTION...: the job exits with 7, and the server rejects the release.
fails_in_outage() {
    key=$1
    shift
    start "$dlock" -v --lease 3000 "$@" "$key" \
        sh -c 'redis-cli -s "$0" config set min-replicas-to-write 1; exit 7' "$socket"
    until_true 30 eval 'says "trying again" || has_ended'
}
for option in keep once; do
    fails_in_outage "failed-$option" "--$option" 3000
    needs_replicas own 0
    ends
    check "$key: the lock is released, and the status stays" eval 'is "$status" 7 && free'
done

fails_in_outage signalled
end TERM
check 'a signal ends the retries, and the status stays' eval 'is "$status" 7 && fast 5'

check 'the release gives up, and says why' eval 'exits unreleased 0 && says "too few replicas"'
check 'the acquire gives up, and says why' eval 'exits unacquired 69 && says "too few replicas"'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
