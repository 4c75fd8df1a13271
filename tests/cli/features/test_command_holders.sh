#!/bin/sh
# Locks with several holders: -s, -x, --holders, DLOCK_SEAT, and what status and doctor say of them.
#
#     sh tests/cli/features/test_command_holders.sh build/debug/dlock
#
# Needs redis-server and redis-cli; uses only its own server.
# shellcheck disable=SC2016 # many strings are for eval, or for other shells
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/features/test_command_holders.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

waiting() { is "$(redis zcard "{$key}:queue")" "$1"; }
is_busy() { run 20 "$dlock" -n "$@" "$key" true && is "$status" 1; }

# ------------------------------------------------------------------------- readers and a writer

key=config
client reader1 -s
client reader2 --shared
check '-s: two readers hold the lock together' eval 'holds reader1 && holds reader2'
check '-s: they have the same fence' is "$(fence_of reader1)" "$(fence_of reader2)"
for options in '' -x -e --exclusive '-s -x' '--holders 1' '--holders 2'; do
    # shellcheck disable=SC2086 # words
    check "two readers exclude dlock $options" is_busy $options
done
run 20 env DLOCK_SEAT=3 "$dlock" -n -x -s "$key" sh -c 'echo "${DLOCK_SEAT-unset}"'
check '-s: an inherited DLOCK_SEAT is unset' says_only unset
run 20 "$dlock" status "$key"
check 'status: counts the readers' eval 'is "$status" 0 && says "  readers  2" && ! says seat'
client writer -x
check '-x: a writer waits' until_true 20 waiting 1
check '-s: a new reader does not overtake the writer' is_busy -s
check '-x: the writer waits for the last reader' eval 'leaves reader1 && waiting 1'
check '-x: then it runs, with seat 0' eval 'leaves reader2 && holds writer 0'
check '-x: its fence is larger' [ "$(fence_of writer)" -gt "$(fence_of reader1)" ]
check '-x: it excludes readers' is_busy -s
run 20 "$dlock" status --json "$key"
check 'status --json: a writer has seat 0' says '"holders": 1, "readers": 0, "seats": [{"seat": 0,'
leaves writer
run 20 "$dlock" status --json "$key"
check 'status --json: a free lock has no holders' says '"holders": 0, "readers": 0, "seats": [],'

# ---------------------------------------------------------------------------------------- seats

key=gpus
for seat in 0 1 2; do
    client "job$seat" --holders 3
    check "--holders 3: the next job gets seat $seat" holds "job$seat" "$seat"
done
check '--holders 3: there is no fourth seat' is_busy --holders 3
run 20 sh -c 'echo | "$dlock" -v --holders 4 hold gpus'
check 'hold --holders: prints the fence and the seat' grep -qx "$(fence_of job0) 3" "$out"
check '-v: names the seat' says ', seat 3'
client next --holders 3
check 'a waiter gets the seat that is released' \
    eval 'until_true 20 waiting 1 && leaves job1 && holds next 1 && leaves next'
client reader -s
holds reader
run 20 "$dlock" status "$key"
check 'status: lists the seats that are taken, and counts the reader' is \
    "$(sed -n 's/^  seat \([0-9]\)  .*:\([0-9]*\) sh, for [0-9.]* s more$/\1 \2/p
        /readers/p' "$out" |
        xargs)" "0 $(pid_of job0) 2 $(pid_of job2) readers 1"
run 20 "$dlock" status --json "$key"
holder='"owner": "dl1-[0-9a-fA-F]{32}", "label": "[^"]* sh", "remaining_ms": [0-9]+'
holder=$holder', "finished": false'
seats='\[\{"seat": 0, '$holder'\}, \{"seat": 2, '$holder'\}\]'
check 'status --json: lists them, too' \
    grep -qE '"holders": 3, "readers": 1, "seats": '"$seats"', ' "$out"
run 20 "$dlock" break "$key"
for name in job0 job2 reader; do
    check "break: ends $name" exits "$name" 75
done

key=kept
for seat in 0 1; do
    run 20 "$dlock" --holders 2 --keep 600 "$key" printenv DLOCK_SEAT
    check "--keep: the next run gets seat $seat" says_only "$seat"
done
check '--keep: both seats stay taken' is_busy --holders 2

# --------------------------------------------------------------------------------------- rights

user() { documented_user "$@" | redis >/dev/null; }
sharing=$(sed -n 's/^    ACL SETUSER locker +/+/p' docs/operations.md)
DLOCK_URL=unix://locker:password@$socket
user
run 20 "$dlock" orders:1 "$dlock" status orders:1
check 'an exclusive lock and its status need no rights for sharing' is "$status" 0
run 20 "$dlock" -s orders:1 true
check '-s without those rights: status 77' is "$status" 77
run 20 "$dlock" -u "unix://$socket" -s orders:2 "$dlock" status orders:2
check 'status without those rights: still reports a shared lock as held' \
    eval 'is "$status" 0 && says "orders:2: held" && says "cannot list the holders"'
run 60 "$dlock" doctor orders:
check 'doctor: names those rights, without a warning' finds ok "sharing .*$sharing"
for right in $sharing; do
    user "$sharing -${right#+}"
    run 60 "$dlock" doctor -s orders:
    check "doctor -s without $right: a problem" eval 'finds problem sharing && is "$status" 2'
done
user "$sharing"
run 60 "$dlock" doctor --holders 4 orders:
check 'doctor: the documented rights are enough' finds ok 'sharing  *several clients can'
check 'doctor: leaves nothing behind' [ -z "$(redis keys '*doctor*')" ]

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
