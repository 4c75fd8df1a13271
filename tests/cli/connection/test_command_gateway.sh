#!/bin/sh
# A gateway that restarts shows a default certificate for a while.
#
#     sh tests/cli/connection/test_command_gateway.sh build/debug/dlock
#
# Needs redis-server, redis-cli, openssl and python3; uses only its own server.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_gateway.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

for name in own default; do
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 \
        -keyout "$work/$name.key" -out "$work/$name.cert" -subj "/CN=$name" \
        -addext subjectAltName=IP:127.0.0.1 2>"$out"
done
port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
launch_server gateway --port 0 --save '' --bind 127.0.0.1 --tls-port "$port" \
    --tls-key-file "$work/own.key" --tls-cert-file "$work/own.cert" --tls-auth-clients no
children="$children $server_pid"
url="rediss://127.0.0.1:$port?tls_ca_file=$work/own.cert"

ask() { redis-cli -s "$work/gateway.sock" "$@"; }
shows() { ask config set tls-key-file "$work/$1.key" tls-cert-file "$work/$1.cert" >/dev/null; }
disconnect() { ask client kill type normal >/dev/null && ask client kill type pubsub >/dev/null; }
through() { key=$1 name=$2 && shift 2 && client "$name" -u "$url" --lease 3000 "$@"; }
# has_said NAME TEXT
has_said() { until_true 30 grep -qs "$2" "$work/client.$1.out"; }
has_waiter() { is "$(ask exists "{$1}:queue")" 1; }

through leader leader && holds leader
through leader standby -v && until_true 30 has_waiter leader
through once once --once job && holds once
through kept kept --keep 6000 && holds kept
shows default && disconnect
for name in leader once kept; do : >"$work/client.$name.end"; done

run 20 "$dlock" -u "$url" new true
check 'the first contact is refused at once' eval 'is "$status" 77 && says "unknown authority"'
check 'the standby meets that certificate' has_said standby 'unknown authority'
for name in leader once kept; do
    check "$name: its last step is repeated" has_said "$name" 'trying again.*unknown authority'
done

shows own
check 'the lock is released' eval 'exits leader 0 && says released'
check 'the standby runs' eval 'holds standby && leaves standby'
check '--keep holds the lock' eval 'exits kept 0 && [ "$(ask ttl kept)" -gt 3000 ]'
check '--once records its job' eval 'exits once 0 && is "$(ask get "{once}:once:job")" done'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
