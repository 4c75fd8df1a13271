#!/bin/sh
# A run of 20 s with the default faults provokes all dangerous situations, on each set-up.
# A paused machine fails no run, but workers that all hang do.
#
#     sh tests/stress/test_mutex_situations.sh build/mutex
#
# The programs `nodes` and `sentinels` are beside it. Half a minute: the runs mostly wait, and run
# side by side. Needs redis-server, redis-cli, openssl and timeout.
set -u

mutex=${1:?usage: sh tests/stress/test_mutex_situations.sh PATH-OF-MUTEX}
. tests/harness/shell/checks.sh

# provoke NAME ARGUMENT...: on a machine that stalls, a longer run follows.
provoke() {
    log=$work/$1
    shift
    for seconds in 20 60; do
        timeout 240 "$mutex" --processes 5 --keys 2 --hold-us 20000 --seconds $seconds "$@" \
            >"$log" 2>&1
        echo $? >"$log.status"
        grep -q 'NOT exercised' "$log" || break
        grep -q '^verdict: good' "$log" || break
    done
}

# with_tls NAME PROGRAM ARGUMENT...: the servers end with their input, when the run is over.
with_tls() {
    name=$1
    program=${mutex%/*}/$2
    shift 2
    # shellcheck disable=SC2094 # it waits for the URL
    {
        until_true 60 test -s "$work/$name.url"
        provoke "$name" --url "$(sed -n 1p "$work/$name.url")"
    } | "$program" "$@" >"$work/$name.url"
}

# No process is stopped here, so each one that meets a long delay does time out.
resume_sockets() {
    for seconds in 8 20 60; do
        timeout 240 "$mutex" --tls --faults proxy-delay --processes 8 --keys 4 --hold-us 20000 \
            --seconds $seconds --json "$work/tls.json" >"$work/tls" 2>&1
        echo $? >"$work/tls.status"
        grep -q '^verdict: good' "$work/tls" || break
        ! has_resumed || break
    done
}
has_resumed() { grep -q '"resumed_socket": [1-9]' "$work/tls.json"; }

# freeze SECONDS SPARED: stops a run and its children, except the one whose name is SPARED.
freeze() {
    start "$mutex" --url "unix://$socket" --seconds 20 --keys 1 --hold-us 50000 --faults none
    until_true 60 grep -q 's: [1-9][0-9]* acquisitions' "$out"

    frozen=$(cat /proc/[0-9]*/stat 2>/dev/null |
        awk -v run="$running" -v spared="($2)" \
            '($1 == run || $4 == run) && $2 != spared { print $1 }')
    for pid in $frozen; do kill -s STOP "$pid"; done
    sleep "$1"
    for pid in $frozen; do kill -s CONT "$pid"; done
    end TERM
}

start_server
redis acl setuser deaf on '>secret' '~*' +@all -subscribe >/dev/null

(
    provoke polling --url "unix://deaf:secret@$socket" --require-exercised &
    resume_sockets &
    provoke server &
    provoke sentinel --sentinel --holders 2 &
    provoke cluster --cluster --holders 2,shared &
    provoke quorum --quorum 3 &
    with_tls tls-sentinel sentinels --tls secret &
    with_tls tls-cluster nodes --cluster 3 --tls &
    wait
) &
runs=$!

freeze 4 none
check 'a paused machine: no violation' says 'verdict: good'
check 'a paused machine: the report says so' says PAUSED

# A busy machine may really stand still for a part of that time.
for span in 4 10 30; do
    freeze $span stress-pulse
    ! is "$status" 1 || break
done
check 'all workers hang: their calls are overdue' says 'too long after their limit'
wait "$runs"

for name in server sentinel cluster quorum tls-sentinel tls-cluster polling; do
    cp "$work/$name" "$out"
    check "$name: status 0" is "$(cat "$work/$name.status")" 0
    check "$name: all situations" eval 'says exercised && ! says "NOT exercised"'
done

cp "$work/polling" "$out"
check 'polling: hand-offs are said to be impossible' says 'to test hand-offs'

cp "$work/tls" "$out"
check '--tls: status 0' is "$(cat "$work/tls.status")" 0
check '--tls: sockets are used again after a timeout' has_resumed

run 10 "$mutex" --tls --url "unix://$work/none"
check '--tls with --url: status 2' is "$status" 2
check '--tls with --url: says why' says '--tls is for private servers'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
