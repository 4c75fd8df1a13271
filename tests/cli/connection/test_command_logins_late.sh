#!/bin/sh
# Passwords that change: the old token expires before the file has the new one.
#
#     sh tests/cli/connection/test_command_logins_late.sh build/debug/dlock
#
# Needs redis-server and redis-cli; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_logins_late.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/tokens.sh

servers=own
# begin KEY: the servers and the file agree on the first token.
begin() {
    key=$1
    for each in $servers; do accept "$each" one; done
    put "$token" one
}
expire() { for each in $servers; do accept "$each" two && disconnect "$each"; done; }
deliver() { refuses "${servers%% *}" && put "$token" two; }
with_file() { client "$@" -u "$url" --password-file "$token"; }
# has_said NAME TEXT
has_said() { until_true 30 grep -qs "$2" "$work/client.$1.out"; }
# ends_with TEXT: dlock has said only that it tries again, and then this.
ends_with() { is "$(wc -l <"$out")" 2 && tail -n 1 "$out" | grep -q "$1"; }
finish_job() { : >"$work/client.$1.end"; }
waits() { until_true 30 eval 'on "${servers%% *}" keys "*$key*queue*" | grep -q .'; }
is_gone() { for each in $servers; do is "$(on "$each" exists "$key")" 0 || return; done; }

# check_set_up NAME: with $url for the user app, and $DLOCK_URL for a rival.
check_set_up() {
    begin "$1.renews"
    with_file "$key" --lease "$(stretched 9)" --grace 0.1
    holds "$key" && expire && deliver
    check "$1: a holder keeps trying to renew" \
        eval 'until_true 15 is_connected "${servers%% *}" && leaves "$key"'

    begin "$1.releases"
    with_file "$key" --lease 3000
    holds "$key" && expire && finish_job "$key"
    check "$1: a repeated release says so" has_said "$key" 'trying again to release.*rejects'
    deliver
    check "$1: a finished job keeps trying to release" \
        eval 'exits "$key" 0 && ends_with released && is_gone'

    begin "$1.waits"
    client "$key.rival" --lease 3000 && holds "$key.rival"
    with_file "$key"
    waits && expire && deliver && leaves "$key.rival"
    check "$1: a waiter keeps trying" eval 'holds "$key" && leaves "$key"'
}

# --- one server

url=$app
check_set_up server

begin keeps
with_file keeps --lease 300 --keep 3000
holds keeps && expire && finish_job keeps && deliver
check '--keep keeps trying' eval 'exits keeps 0 && [ "$(redis ttl keeps)" -gt 300 ]'

begin once
with_file once --lease 3000 --once job
holds once && expire && finish_job once && has_said once 'trying again' && deliver
check '--once keeps trying to record the job' eval 'exits once 0 && ends_with "is done" && free'

begin interrupted
redis config set min-replicas-to-write 1 >/dev/null
with_file interrupted -v
until_true 30 grep -qs 'waiting up to' "$work/client.interrupted.out" && expire && deliver
redis config set min-replicas-to-write 0 >/dev/null
check 'a client that waits for the server keeps trying' eval 'holds "$key" && leaves "$key"'

begin guarded
tick : -u "$url" --password-file "$token" --lease 3000 --grace 0.2
expire && end KILL && refuses own && put "$token" two
check 'the guard of a killed dlock keeps trying to release' until_true 30 free

# --- where trying ends

begin ends
put "$token" wrong
run 20 "$dlock" -u "$url" --password-file "$token" "$key" true
check 'a first login that is refused: status 77' is "$status" 77

begin signalled
with_file signalled --lease 3000
holds signalled && expire && finish_job signalled && refuses own && kill "$(pid_of signalled)"
check "a signal ends the release, and the job's status stays" \
    eval 'exits signalled 0 && says rejects'

begin expires
with_file expires --lease "$lease"
holds expires && expire && finish_job expires
check 'the release ends with the lease' eval 'exits expires 0 && says rejects'

begin ends
client rival --lease 3000 && holds rival
with_file limited -w "$(stretched 6)"
waits && expire
check 'the wait ends with -w: status 77' eval 'exits limited 77 && says rejects'

# starts_waiting NAME OPTION...: returns when the server has replied that the lock is held.
starts_waiting() {
    begin ends
    client "$@" -v
    until_true 30 grep -qs 'waiting for' "$work/client.$1.out"
}
starts_waiting ended -u "$url" --password-file "$token"
expire && refuses own && kill "$(pid_of ended)"
check 'a signal ends the wait' exits ended 143
starts_waiting fixed -u "unix://app:one@$socket" && expire
check 'a password that cannot change: the waiter gives up' exits fixed 77
starts_waiting denied -u "$url" --password-file "$token" && redis acl setuser app -@all >/dev/null
check 'missing rights: the waiter gives up' exits denied 77

# --- a server that begins to require a password

another open
on open config set requirepass '' >/dev/null
put "$file" "unix://$work/open.sock"
client open --url-file "$file" --lease "$(stretched 9)" --grace 0.1
holds open && on open config set requirepass admin >/dev/null 2>&1 && accept open one
on open config resetstat >/dev/null && on open client kill type normal >/dev/null
# Redis 7 calls a long command without a login a protocol error.
until_true 30 eval 'on open info errorstats | grep -qE "_(NOAUTH|ERR):"'
put "$file" "unix://app:one@$work/open.sock"
check 'a connection without a login is replaced' \
    eval 'until_true 15 is_connected open && leaves open'

# --- a quorum

url='' DLOCK_URL='' servers='first second third'
for name in $servers; do
    another "$name"
    url="$url unix://app@$work/$name.sock?abstain_ms=0"
    DLOCK_URL="$DLOCK_URL unix://:admin@$work/$name.sock?abstain_ms=0"
done
check_set_up quorum

# --- Sentinel and a cluster

# serve NAME SETTINGS [ARGUMENT]: starts a server on a free port, and sets port.
serve() {
    for _ in 1 2 3 4 5 6 7 8; do
        port=$((12000 + $(od -An -N2 -tu2 /dev/urandom) % 10000))
        printf '%s\n' "port $port" 'bind 127.0.0.1' 'requirepass admin' "$2" >"$work/$1.conf"
        launch_server "$1" "$work/$1.conf" ${3:+"$3"} && break
    done
    children="$children $server_pid"
}

serve node 'cluster-enabled yes
cluster-announce-ip 127.0.0.1'
seq 0 16383 | xargs redis-cli -s "$work/node.sock" cluster addslots >/dev/null
until_true 60 eval 'on node cluster info | grep -q cluster_state:ok'
servers=node url=redis+cluster://app@127.0.0.1:$port
DLOCK_URL=redis+cluster://:admin@127.0.0.1:$port
check_set_up cluster

serve master 'save ""'
serve sentinel "sentinel monitor m 127.0.0.1 $port 2
sentinel auth-pass m admin" --sentinel
place=127.0.0.1:$port/m
servers=master url="redis+sentinel://app@$place?sentinel_password=admin"
DLOCK_URL="redis+sentinel://:admin@$place?sentinel_password=admin"
until_true 60 eval 'on master pubsub numsub __sentinel__:hello | grep -qx 1'
check_set_up sentinel
check "a sentinel does not get the file's password" eval '! on sentinel acl log | grep -q .'

put_url() { put "$file" "redis+sentinel://app:$1@$place?sentinel_user=app&sentinel_password=$2"; }
key=both
accept master one && accept sentinel uno && put_url one uno
client both --url-file "$file" --lease 3000
holds both && accept sentinel dos && disconnect sentinel && expire && finish_job both
refuses sentinel && has_said both 'trying again' && put_url two dos
check "--url-file: the sentinels' login changes too" \
    eval 'exits both 0 && ends_with released && is_gone'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
