#!/bin/sh
# status says when it cannot see all locks, and follows a lock to its adopter.
#
#     sh tests/cli/tools/test_command_list_truth.sh build/debug/dlock
#
# Needs redis-server, redis-cli and python3; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_list_truth.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/listing.sh

giver=aaaaaaaaaaaaaaaa
owner=dl1-${giver}0123456789abcdef
for key in orders:1 other:1; do redis set "$key" "$owner" ex 600 >/dev/null; done
documented_user +scan | redis >/dev/null

# --------------------------------------------------------------------------------------- rights

limited=unix://locker:password@$socket
status -u "$limited?prefix=other:" --prometheus
check 'a denied prefix: no metrics' eval 'is "$status" 77 && says ACL && ! says dlock_locks'
"$dlock" -u "$limited?prefix=o" status --json >"$out" 2>"$work/errors"
check 'a partly denied prefix: status 0' is $? 0
check 'a partly denied prefix: the other locks' json 'len(j["locks"]) == 1'
check 'a partly denied prefix: a warning' grep -q ACL "$work/errors"
watch_lines -u "$limited?prefix=o"
check 'a partly denied prefix: --watch warns' eval 'reports "rders:1: held" && says ACL'
watch_ends

# --------------------------------------------------------------------------------------- shards

launch_server second --port 0 --save ''
children="$children $server_pid"
documented_user +scan | redis-cli -s "$work/second.sock" >/dev/null
python3 tests/cli/tools/shards.py "$work/one" "$socket" &
children="$children $!"
python3 tests/cli/tools/shards.py "$work/two" "$socket" "$work/second.sock" &
children="$children $!"
proxy_replies() { redis-cli -s "$work/$1" ping >/dev/null 2>&1; }
until_true 60 eval 'proxy_replies one && proxy_replies two'

finds_shards() { status -u "$1" && is "$status" 77 && says shard; }
check 'two shards: the listing fails' finds_shards "unix://$work/two"
check 'two shards: also if the first has no lock' finds_shards "unix://$work/two?prefix=none:"
check 'two shards: also with the documented rights' finds_shards "unix://locker:password@$work/two"
check 'two shards: also for a hash tag of the second' finds_shards "unix://$work/two?prefix={a}"
status -u "unix://$work/two?prefix={b}"
check 'two shards: a hash tag of the first is listed' is "$status" 0
status -u "unix://locker:password@$work/one"
check 'one shard: the listing works' is "$status $(keys_listed)" '0 orders:1 '
check 'no denial was logged' is "$(redis acl log)$(redis-cli -s "$work/second.sock" acl log)" ''

# ------------------------------------------------------------------------------------- adoption

# connect ID NAME: a connection as that of a factory.
connect() {
    printf 'client setname dlock:%s:host:7:%s\nblpop nothing 0\n' "$1" "$2" >"$work/$2"
    redis-cli -s "$socket" <"$work/$2" >/dev/null 2>&1 &
    children="$children $!"
    until_true 60 eval "redis client list | grep -q :7:$2"
}
adopter=bbbbbbbbbbbbbbbb
connect "$giver" giver
connect "$adopter" adopter

watch_lines --match 'orders:*'
reports 'held by host:7 giver'
redis zadd '{orders:1}:fence' 0 "$owner $adopter" >/dev/null
run 20 "$dlock" -v -n orders:1 true
check 'an adopted lock: -v names the adopter' says 'host:7 adopter'
redis set orders:2 "$owner" ex 600 >/dev/null
reports 'orders:2: held'   # so it has read the adopted lock again
check 'an adopted lock: --watch reports the adopter' says 'held by host:7 adopter'
watch_ends

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
