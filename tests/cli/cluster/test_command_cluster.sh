#!/bin/sh
# The command and its doctor on a Redis Cluster of three masters with replicas.
#
#     sh tests/cli/cluster/test_command_cluster.sh build/debug/dlock
#
# Needs redis-server, redis-cli, and the program nodes next to dlock; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/cluster/test_command_cluster.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/nodes.sh

start_nodes --cluster 3 --replicas 1
key=orders
check_actions
check_prefix "$DLOCK_URL?prefix=app:"
for prefix in a b a; do
    "$dlock" -u "$DLOCK_URL?prefix=$prefix:" --once 1 migrate printenv DLOCK_REDIS_KEY
done >"$out" 2>&1 </dev/null
check '--once: runs once for each prefix' is "$(xargs <"$out")" 'a:migrate b:migrate'

key=gpus
client job0 --holders 2 --lease 600
holds job0
order move "$key"
client job1 --holders 2 --lease 600
check 'a seat stays taken when its slot moves' holds job1 1
run 60 "$dlock" status "$key"
check 'status: lists both seats' eval 'says "seat 0 " && says "seat 1 "'
check 'both are released at the new master' eval 'leaves job0 && leaves job1'
run 60 "$dlock" --once v1 "$key" sh -c 'echo "move $DLOCK_KEY" >&7 && read -r reply <&8'
run 60 "$dlock" --once v1 "$key" false
check '--once: a job is recorded although its slot has moved' is "$status" 0
for node in 0 1 2 3; do
    run 60 "$dlock" -u "redis://:hunter2@$(address_of $node)" "$key" true
    check "a plain URL of node $node works" is "$status" 0
done
for options in -s '--holders 2'; do
    nests "$options k" "--reenter $options k"
    check "--reenter $options: runs under the enclosing lock" has_reentered
done
# Each line is a lock and its data, in one slot.
while read -r key data; do
    order master "$key"
    for options in -x -s '--holders 2'; do
        # shellcheck disable=SC2086 # words
        run 60 "$dlock" $options "$key" sh -c 'for owner in "$DLOCK_OWNER" other; do
            REDISCLI_AUTH=hunter2 redis-cli -s "$0" eval \
                "$DLOCK_IF_HELD return redis.call(\"SET\", KEYS[2], 1)" \
                2 "$DLOCK_REDIS_KEY" "$1" $owner
            done | xargs' "$(socket_of "$reply")" "$data"
        check "DLOCK_IF_HELD: only the holder of $options $key writes" says 'OK LOST '
    done
done <<'END'
lock:{cart:7} cart:7
cart {cart}:items
END
key=gpus
run 60 "$dlock" 'a}b' true
check 'a key that cannot share its slot: status 77' eval 'is "$status" 77 && says "hash tag"'
run 60 "$dlock" "$DLOCK_URL" true
check 'the URL in place of the key: refused' eval 'is "$status" 64 && ! says hunter2'

# --------------------------------------------------------------------------------------- doctor

run 120 "$dlock" doctor
check 'doctor: finds all slots, and no problem' eval 'finds ok cluster && is "$status" 1'
for node in 0 1 2; do
    check "doctor: examines master $node" was_examined $node
    check "doctor: reads the clock of its replica" finds_at $node ok 'replica time'
    check "doctor: names a lease that outlasts its failover" \
        finds_at $node warning failover 'cluster-node-timeout is 60000, .* lease_ms=200000'
    check "doctor: leaves no key there" has_no_test_keys $node
done
check 'doctor: locks wait for the replicas' finds_at 0 ok replicas 'waits for them'
check 'doctor: has checked all six nodes' \
    eval 'is "$(grep -c "^ok  *rights " "$out")" 6 && says "exclusion: yes, fence: yes, queue: yes"'
ask 4 acl setuser default -asking >/dev/null
run 120 "$dlock" doctor
ask 4 acl setuser default +asking >/dev/null
check "doctor: a replica's rights, and not those of its master" \
    grep -q "^problem  *rights  *replica $(address_of 4): .* denies +asking$" "$out"
# Node 3 knows its own setting at once, so doctor asks that node.
ask 3 config set cluster-replica-no-failover yes >/dev/null
run 120 "$dlock" doctor -u "redis://:hunter2@$(address_of 3)"
ask 3 config set cluster-replica-no-failover no >/dev/null
check 'doctor: a replica that never takes over: no lease for its master' \
    is "$(grep -c 'cluster-replica-no-failover' "$out") $(grep -c 'lease_ms=' "$out")" '1 2'
check 'doctor, a plain URL: recommends redis+cluster://' eval 'finds warning url && was_examined 2'
run 120 "$dlock" doctor '{tag}'
check 'doctor, a prefix with a hash tag: one test lock' is "$(grep -c ' acquired and ' "$out")" 1

nodes_know() {
    for node in 1 2 3 4 5; do
        until_true 30 eval "ask $node cluster nodes | grep -q $1@"
    done
}

# A node announces the address of an unrelated server, which grants only a single server's rights.
for port in $(shuf -i 20000-29999 -n 20); do
    launch_server stranger --bind 127.0.0.1 --port "$port" --save '' --requirepass hunter2 && break
done
children="$children $server_pid"
REDISCLI_AUTH=hunter2 redis-cli -s "$work/stranger.sock" acl setuser default -cluster >/dev/null
run 120 "$dlock" doctor -u "redis+cluster://:hunter2@127.0.0.1:$port,$(address_of 0)"
check 'doctor: a stranger in the URL' eval 'finds problem identity && says "in no cluster"'
ask 0 config set cluster-announce-port "$port" >/dev/null
nodes_know "127.0.0.1:$port"
run 60 "$dlock" -u "redis+cluster://:hunter2@$(address_of 1)" -n b true
check 'a stranger grants no lock' eval 'is "$status" 69 && says "in no cluster"'
run 120 "$dlock" doctor -u "redis+cluster://:hunter2@$(address_of 0)"
check "doctor: a stranger at a master's address" finds problem identity
ask 0 config set cluster-announce-port 0 >/dev/null
nodes_know "$(address_of 0)"

ask 1 config set maxmemory 1gb maxmemory-policy volatile-lru >/dev/null
ask 2 acl setuser default -evalsha -eval >/dev/null
run 120 "$dlock" doctor
check "doctor: one master's setting" eval 'finds_at 1 problem eviction && finds_at 0 ok eviction'
check "doctor: one master's rights" finds_at 2 'warning|problem' scripts
run 120 "$dlock" doctor --json
check 'doctor --json: names the server' \
    grep -q "\"problem\", \"check\": \"eviction\", .*, \"server\": \"$(address_of 1)\"}" "$out"

for node in 0 1 2 3 4 5; do
    documented_user '+cluster|slots +asking +info' | ask $node >/dev/null
done
ask 2 acl setuser default +@all >/dev/null
run 120 "$dlock" doctor -u "redis+cluster://locker:password@$(address_of 0)" orders:
check 'doctor without CLUSTER NODES: says so, and tries a lock' \
    eval 'finds warning cluster && says "+cluster|nodes" && finds ok rights'
check 'doctor without CLUSTER NODES: vouches for nothing' says 'fence: not checked'
ask 0 acl setuser locker '+cluster|nodes' >/dev/null
ask 1 acl setuser locker '-cluster|slots' >/dev/null
ask 2 acl setuser locker -asking >/dev/null
run 120 "$dlock" doctor -u "redis+cluster://locker:password@$(address_of 0)" orders:
check 'doctor: the rights for failovers and moves' \
    eval 'finds_at 0 ok rights && finds_at 1 problem rights && finds_at 2 problem rights'

order kill 5
until_true 60 eval 'for node in 0 1 2; do ask $node info; done | grep -q connected_slaves:0'
run 120 "$dlock" doctor
check 'doctor: a dead replica' grep -q '^warning  *replicas .*1 of 1 not connected' "$out"

ask 0 cluster setslot 7 migrating "$(ask 1 cluster myid)" >/dev/null
run 120 "$dlock" doctor
check 'doctor: a slot that is moving' eval 'finds_at 0 warning slots "1 moving" && was_examined 0'
order kill 2
run 120 "$dlock" doctor
check 'doctor: a dead master' eval 'finds_at 2 problem server && was_examined 0 && is "$status" 2'

ask 0 cluster delslots 8 9 >/dev/null
# Node 2 is dead, so it cannot claim its slots again.
ask 0 cluster nodes | grep -F "$(address_of 2)@" | cut -d ' ' -f 9- | tr ' ' '\n' |
    while IFS=- read -r first last; do
        ask 0 cluster delslotsrange "$first" "${last:-$first}" >/dev/null
    done
ask 0 config set cluster-announce-hostname localhost >/dev/null
run 120 "$dlock" doctor -u "redis+cluster://:hunter2@$(address_of 0)"
check 'doctor: slots without a master' finds problem 'cluster  *no working master for [0-9]*'
check 'doctor: two masters: no lease, but the reason' \
    eval 'finds_at 0 warning failover "three masters" && ! says lease_ms='
check 'doctor: two masters: the lease for a managed service' \
    finds_at 0 warning failover 'managed service .* lease_ms .* plus 20 s'
check 'doctor: ignores a host name that locks do not use' \
    eval 'finds_at 0 ok role && ! says localhost'
ask 0 config set cluster-preferred-endpoint-type hostname >/dev/null
for scheme in redis+cluster redis; do
    run 120 "$dlock" doctor -u "$scheme://:hunter2@$(address_of 0)"
    check "doctor, $scheme://: uses the host name that locks use" \
        finds ok 'role  *localhost:[0-9]*:'
done
run 120 "$dlock" doctor -u "redis+cluster://:wrong@$(address_of 0)"
check 'doctor: a wrong password: status 77' is "$status" 77
run 120 "$dlock" doctor -u "redis+cluster://$(address_of 2)"
check 'doctor: no node replies: status 69' is "$status" 69

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
