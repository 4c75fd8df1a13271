#!/bin/sh
# The command with Sentinel, a cluster and TLS behind forwarded ports.
#
#     sh tests/cli/connection/test_command_address_map.sh build/debug/dlock
#
# shellcheck disable=SC2016,SC2034,SC2154 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_address_map.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh
. tests/harness/command/forward.sh

patience='connect_timeout_ms=30000&command_timeout_ms=30000'

# ------------------------------------------------------------------------------------ Sentinel

# The sentinel must reach the announced addresses, so dlock could reach them too. But a forwarded
# connection arrives at the server's unix socket, which has the flag U in CLIENT LIST.
has_only_forwarded_clients() {
    ask "$1" client list | grep ' name=mapped ' >"$out" && ! grep -qv ' flags=[A-Za-z]*U' "$out"
}
# forwards_to URL COMMAND...: runs the command. Did it use this server's forwarded port?
forwards_to() {
    target=$1
    before=$(connections_to "$target")
    shift
    run_beside "$@"
    [ "$(connections_to "$target")" -gt "$before" ]
}

serve 'repl-diskless-sync no' && master=${url#redis://}
serve "repl-diskless-sync no
replicaof 127.0.0.1 ${master##*:}" && replica=${url#redis://}
until_true 60 replies "$master" state=online info replication
serve "sentinel monitor m 127.0.0.1 ${master##*:} 1" --sentinel && sentinel=${url#redis://}

forward "$master" && map=$master=$forwarded
forward "$replica" && map=$map,$replica=$forwarded
forward "$sentinel"
DLOCK_URL="redis+sentinel://$forwarded/m?address_map=$map&client_name=mapped&$patience"

key=job
client first --lease 300
check 'Sentinel: a command runs under the lock' holds first
check 'Sentinel: the holder uses the forwarded port' has_only_forwarded_clients "$master"

check 'Sentinel: status uses the forwarded port' forwards_to "$master" "$dlock" status
check 'Sentinel: status lists the lock' grep -q '^job ' "$out"

check "Sentinel: doctor uses the replica's forwarded port" forwards_to "$replica" "$dlock" doctor
check 'Sentinel: doctor names the announced replica' finds ok "replica time $replica:"
check 'Sentinel: doctor finds that locks work' finds ok 'works here'

until_true 60 replies "$replica" '^1$' exists "$key"
until_true 60 replies "$sentinel" OK sentinel failover m
until_true 60 replies "$sentinel" "^${replica##*:}\$" sentinel get-master-addr-by-name m
client second -w 300
check 'a failover: the new master is mapped' until_true 60 has_only_forwarded_clients "$replica"
check 'a failover: the holder keeps its lock' leaves first
check 'a failover: the waiter is next' eval 'holds second && leaves second'

# ------------------------------------------------------------------------------------- cluster

# The nodes need only each other's bus ports, so each can announce a closed port to its clients.
nodes='' announced='' map=''
for slots in '0 5460' '5461 10922' '10923 16383'; do
    . tests/harness/shell/closed.sh
    serve "cluster-enabled yes
cluster-announce-ip 127.0.0.1
cluster-announce-port $closed_port"
    # shellcheck disable=SC2086 # words
    ask "$url" cluster addslots $(seq $slots) >/dev/null
    for node in $nodes; do
        ask "$url" cluster meet 127.0.0.1 "${node##*:}" >/dev/null
    done

    forward "$url"
    nodes="$nodes $url"
    announced="$announced 127.0.0.1:$closed_port"
    map=${map:+$map,}127.0.0.1:$closed_port=$forwarded
done
for node in $nodes; do
    until_true 60 replies "$node" cluster_state:ok cluster info
    for address in $announced; do
        until_true 60 replies "$node" " $address@" cluster nodes
    done
done
DLOCK_URL="redis+cluster://$forwarded?address_map=$map&$patience"

# These keys belong to the first, the second and the third node.
for key in b c a; do
    run 60 "$dlock" -n --keep 300 "$key" true
    check "cluster: acquires $key" is "$status" 0
done
run 60 "$dlock" status
check 'cluster: status lists the locks of all nodes' is "$(grep -c '^[abc] ' "$out")" 3

run 120 "$dlock" doctor
missing=
for address in $announced; do
    finds ok "role  *$address:" || missing=$address
done
check 'cluster: doctor examines each node under its announced address' is "$missing" ''
check 'cluster: doctor finds no problem' eval 'finds ok "works here" && ! grep -q ^problem "$out"'

run 60 "$dlock" -u "redis+cluster://$address?address_map=$map&$patience" -n other true
check "cluster: the URL's own host is mapped too" is "$status" 0

run 60 "$dlock" -u "redis+cluster://$forwarded" -n '{b}other' true
check 'cluster: without a map, the error names the option' \
    eval 'is "$status" 69 && says "announced by 127.0.0.1, port ${forwarded##*:}: see address_map"'

run 60 "$dlock" -u "redis+cluster://:hunter2@$forwarded?address_map=$map,$address" status
check 'a malformed map: the error has the cause' \
    eval 'is "$status" 64 && says "Entry 4 of" && ! says hunter2'

# ----------------------------------------------------------------------------------------- TLS

# The certificate is for localhost, and not for 127.0.0.1.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout "$work/key" \
    -out "$work/cert" -days 2 -subj /CN=test -addext subjectAltName=DNS:localhost 2>"$out"
for _ in 1 2 3 4 5 6 7 8; do
    port=$((12000 + $(od -An -N2 -tu2 /dev/urandom) % 10000))
    launch_server tls --port 0 --bind 127.0.0.1 --tls-port "$port" --tls-auth-clients no \
        --tls-cert-file "$work/cert" --tls-key-file "$work/key" && break
done
children="$children $server_pid"

# lock_with_tls ANNOUNCED-HOST REAL-HOST [OPTION]
lock_with_tls() {
    options="address_map=$1:$closed_port=$2:$port&tls_ca_file=$work/cert&$patience${3:+&$3}"
    run 60 "$dlock" -u "rediss://$1:$closed_port?$options" -n job true
}
lock_with_tls localhost 127.0.0.1
check 'TLS: a certificate for the announced name is accepted' is "$status" 0
lock_with_tls 127.0.0.1 localhost
check 'TLS: one for the real name is not' eval 'is "$status" 77 && says certificate'
lock_with_tls 127.0.0.1 localhost tls_server_name=localhost
check 'TLS: tls_server_name overrides the announced name' is "$status" 0

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
