#!/bin/bash
# The programs of programs/ send their events to the guest. The checks judge by these events.

EVENTS=/var/events

# Without the default dependencies, the collector runs until the end of a shutdown.
collect_events() {
    touch $EVENTS
    systemd-run --quiet --property DefaultDependencies=no \
        socat -u UDP-RECV:9000 OPEN:$EVENTS,append
}
forget_events() { : >$EVENTS; }
record() { printf '%(%T)T (%s)\n' -1 "$1" >>$EVENTS; }

fail() {
    echo "$*" >&2
    exit 1
}

count() { grep -c "$1\$" $EVENTS || true; }
has_seen() { (($(count "$1") >= $2)); }
# first_to EVENT: the host name of the program that sent it first.
first_to() { grep -m 1 "$1\$" $EVENTS | cut -d ' ' -f 2; }

# within SECONDS WHAT COMMAND...: waits until the command succeeds.
within() {
    local seconds=$1 what=$2 deadline=$((SECONDS + $1))
    shift 2
    until "$@" &>/dev/null; do
        ((SECONDS < deadline)) || fail "expected within $seconds s: $what"
        sleep 2
    done
}

# await SECONDS NUMBER EVENT
await() { within "$1" "$2 x '$3'" has_seen "$3" "$2"; }

# expect NUMBER EVENT
expect() {
    (($(count "$2") == $1)) || fail "expected $1 x '$2', but saw $(count "$2")"
}

has_waiter() { [[ $(dlock status --json "$1") =~ \"waiters\":\ *[1-9] ]]; }

# await_leader_and_standby SECONDS KEY [WORKERS SO FAR]
await_leader_and_standby() {
    await "$1" "${3:-1}" 'worker started'
    within "$1" "a standby that waits for $2" has_waiter "$2"
}

# expect_workers STARTED FINISHED: no two ran at once, and this many have finished their tasks.
expect_workers() {
    expect 0 'worker found another worker'
    expect "$1" 'worker started'
    expect "$2" 'worker finished its task'
}

# A free lock passes at once. If the old leader had not released it, this would take 20 s or more.
await_takeover() { await 10 2 'worker started'; }

# For the controls: the leader has been stopped, and its worker's child has got the signal too.
expect_a_lost_task() {
    await 40 1 'worker lost its task'
    await_takeover
    expect_workers 2 0
}
