#!/bin/sh
# The command waits until a free lock is confirmed, whatever -n or -w say. The other hosts have
# found that lock busy meanwhile, so no host would run the job otherwise.
#
#     sh tests/cli/sentinel/test_command_confirmation.sh build/debug/dlock
#
# shellcheck disable=SC2016,SC2034,SC2154 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/sentinel/test_command_confirmation.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh

serve 'repl-diskless-sync no'
master=$url
serve "replicaof 127.0.0.1 ${master##*:}"
replica=$url
until_true 60 replies "$replica" master_link_status:up info replication

# The first sentinel cannot vouch for the master alone.
for name in first second third; do
    serve "sentinel monitor m 127.0.0.1 ${master##*:} 2" --sentinel
    eval "$name=\$url"
done
until_true 60 replies "$first" 'slaves=1,sentinels=3' info sentinel
DLOCK_URL="redis+sentinel://${first#redis://}/m"
export DLOCK_URL

pid_at() { ask "$1" info server | tr -d '\r' | sed -n 's/^process_id://p'; }
others="$(pid_at "$second") $(pid_at "$third")"
has_lost_the_others() {
    ask "$first" sentinel sentinels m | grep -A 1 last-ok-ping-reply |
        awk '$0 + 0 > 2000 { lost++ } END { exit lost < 2 }'
}
# Each attempt has its own owner.
is_granted() { owner=$(ask "$master" get "$1") && [ -n "$owner" ] && [ "$owner" != "${2-}" ]; }

ask "$replica" shutdown nosave >/dev/null 2>&1
# shellcheck disable=SC2086 # words
kill -STOP $others
until_true 60 has_lost_the_others

# After a late grant, the call's time ends before that for the confirmation.
ask "$master" client pause 2500 write >/dev/null
key=late && client late -n -v -u "$DLOCK_URL?connect_timeout_ms=1000&command_timeout_ms=3000"
until_true 30 is_granted late

run 60 "$dlock" -n refused true
check 'without a confirmation: the job does not run' is "$status" 69
check 'without a confirmation: the error names the replica' says 'a replica does not confirm'
check 'a late grant: the command tries again too' eval 'exits late 69 && says "waiting up to 10"'

key=once && client once -n
key=brief && client brief -w 0.5
for key in once brief; do
    until_true 30 is_granted $key
    check "$key: asks again" until_true 30 is_granted $key "$owner"
done
# shellcheck disable=SC2086 # words
kill -CONT $others
for key in once brief; do
    check "$key: runs when the sentinels vouch" eval 'holds "$key" && leaves "$key"'
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
