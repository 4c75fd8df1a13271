#!/bin/sh
# When a server fails, the message quotes what the user typed, and names the option that helps.
#
#     sh tests/cli/test_command_hints.sh build/debug/dlock
#
# Needs redis-server, redis-cli and openssl; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/test_command_hints.sh PROGRAM}")
cd "$(dirname "$0")/../.." || exit 1
. tests/cli/command.sh

# --- the time of -w

redis set busy other px 600000 >/dev/null
run 20 "$dlock" -v --wait 0.02m busy true
check 'a lock that is held: no other time is named' not says 'that the call may'

# Under load, a single reply may time out first. That error names no time.
kill -s STOP "$server_pid"
run 20 "$dlock" -w 2.5 job true
check 'a server that hangs: -w is quoted' \
    grep -qE 'within the time of -w 2\.5\.|did not reply in time' "$out"
kill -s CONT "$server_pid"

# --- a quorum

run 60 "$dlock" doctor -u "$DLOCK_URL?abstain_ms=0 unix://$work/none:hunter2"
check 'doctor: hides a password in a path' eval 'says "not shown" && ! says hunter2'

# --- sentinels

: >"$work/sentinel.conf"
serve_on_port sentinel --port "$work/sentinel.conf" --sentinel --requirepass hunter2
url=redis+sentinel://:hunter2@127.0.0.1:$port
run 20 "$dlock" -u "$url/main" job true
check 'a sentinel wants a password' says sentinel_password
run 20 "$dlock" -u "$url/main?sentinel_password=wrong" job true
check 'a sentinel rejects the password' says sentinel_password
run 20 "$dlock" -u "$url/main:hunter2?sentinel_password=hunter2" job true
check 'a password in the name of the master' eval 'says "not shown" && ! says hunter2'

# --- TLS

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout "$work/key" \
    -out "$work/cert" -days 2 -subj /CN=name 2>/dev/null
serve_on_port full --tls-port --save '' --tls-cert-file "$work/cert" \
    --tls-key-file "$work/key" --tls-auth-clients no
printf 'config set maxclients 1\nblpop never 0\n' | redis-cli -s "$work/full.sock" >"$work/set" &
children="$children $!"
until_true 20 grep -qs OK "$work/set"
run 20 "$dlock" --insecure -u "rediss://127.0.0.1:$port" job true
check 'a TLS server at its client limit' says 'client limit'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
