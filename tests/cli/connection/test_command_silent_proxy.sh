#!/bin/sh
# A TLS proxy stops serving the connections of a job, while new ones work.
#
#     sh tests/cli/connection/test_command_silent_proxy.sh build/debug/dlock
#
# Needs redis-server, redis-cli, openssl and python3; uses only its own servers.
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_silent_proxy.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout "$work/key" \
    -out "$work/cert" -days 2 -subj /CN=proxy -addext subjectAltName=IP:127.0.0.1 2>"$out"
python3 tests/harness/command/forward.py "$socket" 0 "$work/cert" "$work/key" >"$work/proxy" &
proxy=$!
children="$children $proxy"
until_true 60 [ -s "$work/proxy" ]
url="rediss://127.0.0.1:$(head -n 1 "$work/proxy")?tls_ca_file=$work/cert"

# The job would get TERM 5 s after the renewal is due, when the lease still has 4 s.
run 60 "$dlock" -u "$url" --lease 14 silent sh -c "sleep 1; kill -s USR1 $proxy; sleep 10"
check 'a new connection comes before the grace period' is "$status" 0

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
