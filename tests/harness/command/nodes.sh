#!/bin/sh
# A cluster or several servers for a test, which reads this file with "." after command.sh.
# shellcheck disable=SC2016,SC2034,SC2154
. tests/harness/command/nesting.sh

# start_nodes ARGUMENT...: runs tests/harness/servers/programs/nodes.c, and sets DLOCK_URL.
start_nodes() {
    mkfifo "$work/orders" "$work/replies"
    TMPDIR=$work "$(dirname "$dlock")/nodes" --password hunter2 "$@" \
        <"$work/orders" >"$work/replies" &
    children="$children $!"
    exec 7>"$work/orders" 8<"$work/replies"
    read -r DLOCK_URL <&8 || exit 1
    while read -r line <&8 && [ "$line" != ok ]; do echo "$line"; done >"$work/nodes"
}
# order WORD...: sets reply.
order() { echo "$*" >&7 && read -r reply <&8 && is "$reply" "${reply#error}"; }
address_of() { awk -v node="$1" '$1 == node { print "127.0.0.1:" $2 }' "$work/nodes"; }
socket_of() { awk -v node="$1" '$1 == node { print $4 }' "$work/nodes"; }
# ask NODE COMMAND...
ask() {
    asked=$(socket_of "$1")
    shift
    REDISCLI_AUTH=hunter2 redis-cli -s "$asked" "$@"
}
# finds_at NODE LEVEL CHECK [TEXT]: doctor printed such a line about this node.
finds_at() { grep -qE "^($2) +$3 +$(address_of "$1"): .*${4-}" "$out"; }
# The lock is slow, and so a warning, on a loaded machine.
was_examined() { finds_at "$1" 'ok|warning' lock acquired && finds_at "$1" ok role; }
has_no_test_keys() { [ -z "$(ask "$1" keys '*doctor*')" ]; }

# The command's basic actions on $key.
check_actions() {
    client first
    check 'a command runs under the lock' holds first
    run 60 "$dlock" -n "$key" true
    check '-n: the lock is busy' is "$status" 1
    client second
    check 'status: shows the holder and the waiter' until_true 30 \
        eval 'run 60 "$dlock" status "$key"; says ":$(pid_of first) sh" && says "waiting  1"'
    check 'the waiter is next' eval 'leaves first && holds second'
    check 'its fence is larger' [ "$(fence_of second)" -gt "$(fence_of first)" ]
    until_true 30 eval 'run 60 "$dlock" status "$key"; says ":$(pid_of second) sh"'
    run 60 "$dlock" break "$key"
    check 'break: names the holder' says ":$(pid_of second) sh, owner dl1-"
    check 'break: ends its command' exits second 75
    check_killed_dlock
    check_nesting
}

# check_prefix URL: the command under the prefix "app:", which this URL has.
check_prefix() {
    client prefixed -u "$1" --lease 3000
    check 'a prefix: a command runs under the lock' holds prefixed
    run 60 "$dlock" -n "app:$key" true
    check 'a prefix: a program without it shares the lock' is "$status" 1
    run 60 "$dlock" -u "$1" status --prometheus
    check 'a prefix: a listing leaves it out' eval 'says "{key=\"$key\"" && ! says app:'
    kill -s KILL "$(pid_of prefixed)"
    run 60 "$dlock" -u "$1" "$key" true
    check 'a prefix: the guard releases the lock of a killed dlock' is "$status" 0
    run 60 "$dlock" "app:$key" "$dlock" -u "$1" --reenter "$key" printenv DLOCK_KEY DLOCK_REDIS_KEY
    check 'a prefix: --reenter finds the lock by its stored key' \
        is "$(xargs <"$out")" "$key app:$key"
    run 120 "$dlock" -u "$1" doctor
    for node in 0 1 2; do
        check "a prefix: doctor examines node $node, and leaves no key there" \
            eval "was_examined $node && has_no_test_keys $node"
    done
}
