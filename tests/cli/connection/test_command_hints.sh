#!/bin/sh
# When a server fails, the message quotes what the user typed, and names the option that helps.
#
#     sh tests/cli/connection/test_command_hints.sh build/debug/dlock
#
# Needs redis-server, redis-cli and openssl; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_hints.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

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

run 20 "$dlock" --max-hold 0.175 --grace 0.001 job sh -c 'trap "" TERM; sleep 600'
check '--max-hold is quoted exactly' says 'for the 0.175s of --max-hold'
for time in 61s 3601.5s 61m 25h; do
    start "$dlock" -v -u "unix://$work/none" --keep 30d -w $time job true
    check "-w $time is quoted exactly" until_true 20 says "waiting up to $time for"
    end TERM
done

# --- the source of a refused password

redis acl setuser app on '>hunter2' '~*' '&*' +@all >/dev/null
echo 'hunter2 ' >"$work/blank"
echo "unix://app:hunter2x@$socket" >"$work/url"
names() { is "$status" 77 && says "$1" && not says hunter2; }
for action in 'job true' status 'status job' 'break job' doctor; do
    # shellcheck disable=SC2086 # words
    run 20 "$dlock" -u "unix://app@$socket" --password-file "$work/blank" $action
    check "$action: names a password file" names "$work/blank of --password-file"
done
run 20 env DLOCK_URL="unix://app:hunter2@$socket" DLOCK_PASSWORD_FILE="$work/blank" \
    "$dlock" job true
check 'names the variable that has replaced a password' \
    names 'DLOCK_PASSWORD_FILE, not from the URL'
run 20 "$dlock" --url-file "$work/url" job true
check 'names the file of a URL' names "$work/url of --url-file"
echo hunter2 >"$work/right"
redis acl setuser app -@all >/dev/null
run 20 "$dlock" -u "unix://app@$socket" --password-file "$work/right" job true
check 'a missing right does not lead to the file' eval 'is "$status" 77 && not says file'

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
run 20 "$dlock" -u "$url/main" --password-file "$work/right" job true
check 'a sentinel has not refused the password of a file' not says "$work/right"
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
check 'a proxy without a server looks the same, and is named too' says 'a proxy whose server'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
