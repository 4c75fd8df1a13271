#!/bin/sh
# The command with pasted connection strings, settings in the URL, --insecure, and a database in a
# cluster. A cluster with several databases is tested only if the server is Valkey 9 or later.
#
#     sh tests/cli/connection/test_command_urls.sh build/debug/dlock
#
# Needs redis-server or $DLOCK_TEST_SERVER, redis-cli and openssl; uses only its own servers.
# $DLOCK_TEST_BASH names another bash for the completion, such as version 3.2.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_urls.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

serve() { serve_on_port "$@" --save ''; }
# locks URL OPTION...
locks() {
    run 20 "$dlock" -n -u "$@" job true
    is "$status" 0
}
# fails STATUS TEXT URL OPTION...
fails() {
    expected=$1 text=$2
    shift 2
    ! locks "$@" && is "$status" "$expected" && says "$text"
}

# --- pasted forms, and settings

password='a%41+@/?#'
serve plain --port --requirepass "$password"
plain=redis://:a%2541+%40%2F%3F%23@127.0.0.1:$port
ask_plain() { REDISCLI_AUTH=$password redis-cli -s "$work/plain.sock" "$@"; }
export password
check 'StackExchange.Redis' locks "127.0.0.1:$port,password=$password,abortConnect=False"
check 'a redis-cli line' locks "redis-cli -h 127.0.0.1 -p $port -a '$password' -n 2"
check 'a redis-cli line: the database' is "$(ask_plain -n 2 exists '{job}:fence')" 1
tuned="$plain?pool_size=5"
check 'an option without effect: is not mentioned' eval 'locks "$tuned" && ! says pool_size'
check 'an option without effect: -v names it' \
    eval 'locks "$tuned" -v && says "no effect: pool_size"'
run 20 "$dlock" doctor -u "$tuned"
check 'an option without effect: doctor names it' grep -qE '^ok +url .*: pool_size$' "$out"
check '?replicas= waits for replicas' fails 69 '0 of 1 replied within 20 ms' \
    "$plain?replicas=1&replicas_timeout_ms=20"
run 20 "$dlock" -u "$plain?client_name=nightly" named \
    sh -c 'REDISCLI_AUTH=$password redis-cli -s "$work/plain.sock" client list'
check '?client_name= names the connection' says name=nightly
ask_plain acl setuser nameless on '>pw' '~*' '&*' +@all -client >/dev/null
check '?client_name= needs no right' locks "redis://nameless:pw@127.0.0.1:$port?client_name=x"

# --- certificates

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout "$work/key" \
    -out "$work/cert" -days 2 -subj /CN=name -addext subjectAltName=DNS:name 2>/dev/null
serve tls --tls-port --tls-cert-file "$work/cert" --tls-key-file "$work/key" \
    --tls-ca-cert-file "$work/cert" --tls-auth-clients optional
url=rediss://127.0.0.1:$port
check 'an unknown authority is refused' eval '! locks "$url" && says tls_ca_file'
check '?tls_ca_file= is the next step' \
    eval '! locks "$url?tls_ca_file=$work/cert" && says tls_server_name'
check '?tls_server_name= is the last step' locks "$url?tls_ca_file=$work/cert&tls_server_name=name"
check 'redis-cli with certificates' locks \
    "redis-cli --tls -u $url --cacert $work/cert --sni name --cert $work/cert --key $work/key"
check 'the URL cannot turn the check off' fails 64 --insecure "$url?ssl_cert_reqs=none"
check '--insecure: a command runs' locks "$url" --insecure
check '--insecure: needs TLS' fails 64 rediss:// "$plain" --insecure
run 20 "$dlock" --insecure -u "$url" status job
check '--insecure: status' eval 'is "$status" 1 && says free'
run 60 "$dlock" --insecure -u "$url" doctor
check '--insecure: doctor' finds ok role
run 60 "$dlock" --insecure -u "$url?abstain_ms=0 $plain" doctor
check '--insecure: doctor, if only one server of a quorum has TLS' \
    is "$(grep -c '^ok *role' "$out")" 2

# --- a database in a cluster

# cluster NAME ARGUMENT...: starts two masters, and sets url to the first.
cluster() {
    prefix=$1
    shift
    serve "$prefix-b" --port --cluster-enabled yes --cluster-config-file "$prefix-b.conf" "$@"
    redis-cli -s "$work/$prefix-b.sock" cluster addslots $(seq 8192 16383) >/dev/null
    second=$port
    serve "$prefix-a" --port --cluster-enabled yes --cluster-config-file "$prefix-a.conf" "$@"
    redis-cli -s "$work/$prefix-a.sock" cluster addslots $(seq 0 8191) >/dev/null
    redis-cli -s "$work/$prefix-a.sock" cluster meet 127.0.0.1 "$second" >/dev/null
    until_true 60 eval 'is "$(both cluster info | grep -c cluster_state:ok)" 2'
    url=redis+cluster://127.0.0.1:$port
}
both() { for node in a b; do redis-cli -s "$work/$prefix-$node.sock" "$@"; done; }

cluster one
check 'only database 0: refused' fails 77 database "$url/1"
check 'only database 0: no lock command is sent' \
    eval '! both info commandstats | grep -qE "cmdstat_(eval|set)"'
if [ -n "$(redis config get cluster-databases)" ]; then
    cluster many --cluster-databases 4
    for key in a b; do # on different masters
        client "$key" -u "$url/1"
        check "$key in database 1: is acquired" holds "$key"
        run 20 "$dlock" -n -u "$url/1" "$key" true
        check "$key in database 1: is busy" is "$status" 1
        run 20 "$dlock" -n -u "$url/2" "$key" true
        check "$key in database 2: is another lock" is "$status" 0
        client "next-$key" -u "$url/1"
        until_true 30 eval 'run 20 "$dlock" -u "$url/1" status "$key"; says "waiting  1"'
        check "$key in database 1: is handed over" \
            eval 'leaves "$key" && holds "next-$key" && leaves "next-$key"'
    done
    run 60 "$dlock" -u "$url/1" doctor
    check 'database 1: doctor examines both masters' is "$(grep -c '^ok *role' "$out")" 2
    check 'database 0 has no keys' eval '! both info keyspace | grep -q ^db0'
    check 'database 4 does not exist' fails 77 database "$url/4"
fi

# --- completion with the features of bash 3.2

# completes EXPECTED WORD...
completes() {
    expected=$1
    shift
    "${DLOCK_TEST_BASH:-bash}" -c 'enable -n mapfile readarray compopt 2>/dev/null
        . cli/share/dlock.bash
        COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
        _dlock
        echo "${COMPREPLY[*]}"' bash "$@" >"$out" 2>&1
    says_only "$expected"
}
check 'completion: an option' completes --insecure dlock --ins
check 'completion: several options' completes '--nonblock --no-scripts' dlock --no
check 'completion: an action' completes status dlock --lease=5 sta
check 'completion: a value in the same word' completes kill dlock --on-lost=k
check 'completion: no action as a value' completes '' dlock --lease=
check 'completion: the command' eval 'completes "" dlock key redis-cl; says redis-cli'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
