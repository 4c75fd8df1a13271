#!/bin/sh
# stress/mutex on a cluster and on a quorum: with private servers, into which it injects faults, and
# with the user's.
#
#     sh tests/stress/test_mutex_nodes.sh build/mutex
#
# The program `nodes` is beside it. Half a minute. Needs redis-server, redis-cli, timeout and /proc.
set -u

mutex=${1:?usage: sh tests/stress/test_mutex_nodes.sh PATH-OF-MUTEX}
. tests/harness/shell/checks.sh
. tests/stress/events.sh

happened() { grep -qE "\"($1)\": [1-9]" "$work/json"; }

# passes WHAT FAULTS ARGUMENT...: a run in which one of these faults happens, and no rule is broken.
# A run that was too short to prove that, on a slow machine, is followed by a longer one.
lengths='2 8 32'
passes() {
    name=$1
    faults=$2
    shift 2
    for seconds in $lengths; do
        rm -f "$work/json"
        run 180 "$mutex" --processes 6 --keys 3 --hold-us 10000 --seconds "$seconds" \
            --json "$work/json" "$@"
        [ -s "$work/json" ] && ! happened violations || break
        ! happened acquisitions || ! happened "$faults" || break
    done
    check "$name: status 0" is "$status" 0
    check "$name: $faults happened" happened "$faults"
    leaves_nothing "$name"
}

# ---------------------------------------------------------------------------------- bad options

for arguments in '--cluster --sentinel' "--quorum 3 --url unix://$work/no.sock" '--quorum 1' \
    '--quorum 10' '--quorum 3 --holders 2' '--faults move-slot' '--cluster --faults stop-server' \
    '--quorum 3 --faults failover'; do
    # shellcheck disable=SC2086 # several words are meant
    run 20 "$mutex" $arguments
    check "$arguments: status 2" is "$status" 2
    check "$arguments: says why" says 'mutex: '
done

# ------------------------------------------------------------------------------ private servers

# The first cluster's servers imitate Redis 8.12, which insists on a setting that others reject.
cat >"$work/newer" <<'END'
setting='cluster-bus-port-protected-mode no'
if ! grep -qs -e "$setting" -- "$1"; then
    echo "use TLS, or '$setting'" && exit 1
fi
sed -i "/$setting/d" "$1"
DLOCK_TEST_SERVER=$REAL_SERVER exec sh tools/packages/server.sh "$@"
END
export REAL_SERVER="${DLOCK_TEST_SERVER:-}"
export DLOCK_TEST_SERVER="sh $work/newer"
passes 'slots move' move-slot --cluster --holders 2,shared --faults move-slot,kill-holder
DLOCK_TEST_SERVER=$REAL_SERVER

passes 'a master fails' 'failover|kill-master|stop-master' --cluster --replicas 1 \
    --faults failover,kill-master,stop-master
passes 'a quorum' '(stop|restart|lose)-server' --quorum 5
lengths='12 90'
passes 'a rolling restart' rolling-restart --cluster --faults rolling-restart
lengths='2 8 32'

# --------------------------------------------------------------------------- the user's servers

# start_nodes ARGUMENT...: sets url.
start_nodes() {
    : >"$work/nodes"
    "${mutex%/*}/nodes" --password secret "$@" <"$work/orders" >"$work/nodes" 2>&1 &
    children=$!
    exec 9>"$work/orders"
    check "nodes $*: are up" until_true 60 grep -qx ok "$work/nodes"
    url=$(sed -n 1p "$work/nodes")
}

stop_nodes() {
    check "$1: our keys are gone" is "$(count_keys | sort -u)" 0
    exec 9>&-
    wait "$children"
    children=
}

count_keys() {
    sed -n 's/^[0-9]* [0-9]* [0-9]* //p' "$work/nodes" |
        while read -r socket; do redis --no-auth-warning -a secret dbsize; done
}

mkfifo "$work/orders"
start_nodes --cluster 3
passes "the user's cluster" kill-clients --url "$url"
check "the user's cluster: leftovers are said to be unchecked" says 'failed acquire leaves'
passes 'a plain URL into it' 'kill-holder|kill-waiter' \
    --url "$(echo "${url%%,*}" | sed 's/+cluster//')"
stop_nodes "the user's cluster"

# replaces ORDER EVENT NODE: this replica takes over during a run. With one master, it has all keys.
in_the_middle() { grep -q 's: [1-9][0-9]* acquisitions' "$out"; }
beats() {
    redis --no-auth-warning -a secret keys '*:seen' |
        xargs -n 1 redis-cli --no-auth-warning -a secret -s "$socket" get
}
replaces() {
    socket=$(sed -n "s/^$3 [0-9]* [0-9]* //p" "$work/nodes")
    replies=$(($(grep -cx ok "$work/nodes") + 2))
    start "$mutex" --url "$url" --seconds 20 --processes 2 --keys 2 --hold-us 10000 --faults none \
        --json "$work/json"
    until_true 60 in_the_middle
    printf '%s\nsettle\n' "$1 $3" >&9
    until_true 60 eval 'is "$(grep -cx ok "$work/nodes")" "$replies"'
    before=$(beats)
    until_true 60 eval '! beats | grep -qxF "$before"'
    end INT
    check "the user's $1: no violation that it does not explain" is_explained
    check "the user's $1: is one event" is "$(grep -c "^{.kind.: .$2., .server" "$work/json")" 1
}
start_nodes --cluster 1 --replicas 1
replaces failover planned-failover 1
check "the user's failover: excuses nothing" says 'excuses nothing: dlock promises'
start "$mutex" --url "$url" --seconds 20 --processes 2 --keys 1 --hold-us 10000 --faults none \
    --replicas 1
socket=$(sed -n 's/^0 [0-9]* [0-9]* //p' "$work/nodes")
is_observed() { redis --no-auth-warning -a secret client list 2>&1 | grep -q 'cmd=info'; }
until_true 60 in_the_middle && until_true 60 is_observed
printf 'kill 0\nstart 0\nsettle\n' >&9
until_true 60 eval 'is "$(grep -cx ok "$work/nodes")" $((replies + 3))' && until_true 60 is_observed
end INT
check "the user's replica restarts: no violation" eval "is $status 130 || is $status 0"
check "the user's replica restarts: the report says so" says 'restarted, but was not the master'
replaces takeover unplanned-failover 0
exec 9>&-
wait "$children"

start_nodes --servers 3
start "$mutex" --url "$url?abstain_ms=3600000"
check 'a new quorum: the test says that it waits' until_true 60 says 's for the quorum'
end INT
check 'a new quorum: SIGINT ends the wait' is "$status" 130
passes 'a new quorum' acquisitions --url "$url?abstain_ms=2000" --faults none
passes "the user's quorum" kill-clients --url "$url?abstain_ms=0"
stop_nodes "the user's quorum"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
