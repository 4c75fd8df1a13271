#!/bin/sh
# The command and its doctor on a server that forbids scripts. A server with DELEX or DELIFEQ must
# work with --no-scripts, and an older one must be refused. make matrix runs this with new servers.
#
#     sh tests/cli/connection/test_command_scriptless.sh build/debug/dlock
#
# Needs redis-server or $DLOCK_TEST_SERVER, and redis-cli; uses only its own server.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_scriptless.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

check_plain_lock() {
    client "first$1" --no-scripts
    check "scripts $1: --no-scripts runs a command" holds "first$1" 0
    check "scripts $1: an inherited DLOCK_FENCE is unset" is "$(fence_of "first$1")" none
    check "scripts $1: there is no key but the lock" is "$(redis keys '*')" "$key"
    run 20 "$dlock" --no-scripts -n "$key" true
    check "scripts $1: the lock is busy" is "$status" 1
    client "second$1" --no-scripts -v
    until_true 20 grep -q waiting "$work/client.second$1.out"
    check "scripts $1: a waiter is next" eval "leaves first$1 && holds second$1 && leaves second$1"
    check_killed_dlock --no-scripts
    run 20 "$dlock" --no-scripts --keep 6000 "$key" true
    check "scripts $1: --keep works" [ "$(redis pttl "$key")" -gt 600000 ]
    redis del "$key" >/dev/null
}

check_new_server() {
    check_plain_lock forbidden
    run 60 "$dlock" doctor
    check 'doctor: warns, and goes on' eval 'finds warning scripts && finds ok role'
    run 60 "$dlock" doctor --no-scripts
    check 'doctor --no-scripts: does not warn' finds ok scripts
    run 60 "$dlock" doctor -s
    check 'doctor -s: a problem' finds problem scripts
    start "$dlock" --no-scripts --lease 2 "$key" sh -c ': >"$work/began"; exec sleep 60'
    until_true 30 [ -e "$work/began" ]
    redis config set maxmemory 1 >/dev/null
    ends
    check 'a full server: the loss names it' eval 'is "$status" 75 && says "is out of memory"'
    redis config set maxmemory 0 >/dev/null
    redis acl setuser default "-$release" >/dev/null
}

key=plain
export DLOCK_FENCE=7
run 20 "$dlock" --no-scripts "$key" true
check 'a young server: --no-scripts leaves a trace' is "$(redis keys '*')" "{$key}:fence"
redis flushall >/dev/null
DLOCK_URL="$DLOCK_URL?abstain_ms=0"
check_plain_lock allowed
DLOCK_URL=${DLOCK_URL%\?*}
redis acl setuser default -@scripting >/dev/null
run 20 "$dlock" "$key" echo it ran
check 'without --no-scripts: refused, with advice' \
    eval 'is "$status" 77 && says "try --no-scripts" && ! says "it ran"'
for option in --once=v1 --reenter; do
    run 20 "$dlock" "$option" "$key" true
    check "$option: no advice for an option that it excludes" \
        eval 'is "$status" 77 && ! says "try --no-scripts"'
done
for action in status break; do
    run 20 "$dlock" $action "$key"
    check "$action: status 77" is "$status" 77
done

for release in $(redis command info delex delifeq | grep -x 'delex\|delifeq'); do
    check_new_server
done
run 20 "$dlock" --no-scripts "$key" echo it ran
check 'neither DELEX nor DELIFEQ: refused' eval 'is "$status" 77 && says DELEX && ! says "it ran"'
run 60 "$dlock" doctor
check 'doctor: says the same' eval 'is "$status" 77 && says DELEX'
check 'no key is left' is "$(redis dbsize)" 0

# Since 9.1, Valkey's Lua is a module that can be left out.
if redis module list | grep -qx lua; then
    launch_server bare --port 0 --save '' --enable-module-command yes
    children="$children $server_pid"
    socket=$work/bare.sock
    DLOCK_URL=unix://$socket
    redis module unload lua >/dev/null
    check 'Lua is gone' until_true 20 eval '! is "$(redis eval "return 1" 0)" 1'
    check_plain_lock missing
    run 20 "$dlock" "$key" true
    check 'without Lua: refused, with advice' eval 'is "$status" 77 && says "try --no-scripts"'
fi

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
