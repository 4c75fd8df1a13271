#!/bin/sh
# A fleet that mixes the last release with the current sources is no less safe under faults than
# one that has only that release. test_releases.sh reads this file with ".".
#
# A mix is HOLDER-RIVAL, each "old" or "new". All mixes meet the same fault on the same server. Each
# has its own key and its own journal, which are named after it.
# shellcheck disable=SC2016,SC2046,SC2086,SC2154 # for awk and eval; words; the caller sets them

. tests/harness/command/restarts.sh
mixes='old-old old-new new-old new-new'

# --- the clients

new_fault_scene() {
    [ -z "${clients-}" ] || kill_own $clients
    clients='' holders=''
    ask "$master" flushall >/dev/null
    for name in $mixes witness; do : >"$work/$name.journal"; done
    : >"$gate"
}

# acts PROGRAM KEY NAME ACTION
acts() {
    "$work/$1" "$fleet_url" "$2" "$3" "$4" "$gate" >>"$work/$2.journal" 2>&1 &
    clients="$clients $!"
    children="$server_pid $clients"
}
has_noted() { cp "$work/$1.journal" "$out" && grep -qE "^$2" "$out"; }
all_note() { for mix in $mixes; do until_true 20 has_noted $mix "$1" || return; done; }

holders_enter() {
    for mix in $mixes; do acts ${mix%-*} $mix holder renew && holders="$holders $!"; done
    all_note 'holder enters'
}
rivals() { for mix in $mixes; do acts ${mix#*-} $mix rival "$1"; done; }

has_waiter() { is "$(ask "$1" zcard "{$2}:queue")" 1; }
# rivals_wait SERVER: that server has their tickets.
rivals_wait() {
    rivals renew
    for mix in $mixes; do until_true 20 has_waiter "$1" $mix || return; done
}

is_paused() { ! grep -h '^State:' /proc/$1/task/*/status | grep -qv 'T (stopped)'; }
pause() { for paused; do kill -STOP $paused && until_true 20 is_paused $paused || return; done; }

# A holder that misses its loss is for the judge to report.
holders_return() {
    kill -CONT $holders
    all_note 'holder loses' || true
}

# --- the judge

# harms MIX: prints what has gone wrong, one word on each line.
harms() {
    awk '$1 == "holder" && $2 == "enters" { fence = $3; holds = 1 }
        $1 == "rival" && $2 == "breaks" { is_ousted = 1 }
        $1 == "rival" && $2 ~ /^(enters|[0-9]+)$/ {
            if (holds) { is_ousted = 1; print "overlap" }
            if ($NF <= fence) print "stale-fence"
        }
        $1 == "holder" && $2 == "keeps" && is_ousted { print "unnoticed-loss" }
        $1 == "holder" && $2 == "loses" && may_keep { print "lost-lock" }
        $1 == "holder" && $2 ~ /^(keeps|loses)$/ { holds = 0 }
        $1 == "rival" && $2 == "loses" { print "replaced-grant" }' \
        may_keep="${may_keep-}" "$work/$1.journal"
}

# has_only MIX HARM...
has_only() {
    judged=$1
    shift
    harms "$judged" | grep -vxF "$(printf '%s\n' none "$@")" >"$out" || return 0
    cat "$work/$judged.journal" >>"$out"
    return 1
}

# judge WHAT [HARM]: the release itself does at most this harm, and no mix does more than it.
judge() {
    check "$version, $1: that release alone has ${2:+only an }${2:-no harm}" has_only old-old ${2-}
    for mix in ${mixes#* }; do
        check "$version, $1: $mix is no worse" has_only $mix $(harms old-old) ${racy-}
    done
}

# --- a crash without persistence
#
# A lock is put back only in the server's first seconds, which a slow machine can miss. So a holder
# without a rival, the witness, returns last. The scene is repeated until it has kept its lock.

crash() { restart "$master" KILL; }

has_inboxes() { is "$(ask "$master" pubsub channels | grep -c .)" "$1"; }

witness_enters() {
    until_true 20 has_inboxes 0 || return
    acts new witness holder renew
    witness=$!
    until_true 20 has_noted witness 'holder enters' && until_true 20 has_inboxes 1 && pause $witness
}
witness_returns() {
    kill -CONT $witness
    until_true 20 eval 'has_noted witness "holder loses" || replies $master 1 exists witness'
}

with_witness() {
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        new_fault_scene
        witness_enters && holders_enter && "$1" && witness_returns && all_finish || return
        has_noted witness 'holder keeps' && return
        for mix in $mixes; do has_only $mix overlap || return 0; done
    done
    echo 'the witness has never put its lock back' >"$out"
    return 1
}

rival_stays() {
    pause $holders && crash && rivals renew && all_note 'rival enters' && holders_return
}

# Only the fence shows that the rival was there.
rival_leaves() {
    pause $holders && crash && rivals try && all_note 'rival [0-9]' &&
        for mix in $mixes; do until_true 20 replies "$master" 0 exists $mix || return; done &&
        holders_return
}

rival_races() {
    rivals_wait "$master" && crash || return
    for mix in $mixes; do
        until_true 20 eval 'has_noted $mix "holder loses" || has_waiter $master $mix' || return
    done
}

# The break's message is in the holder's socket, and the crash erases the break itself.
rival_breaks() {
    until_true 20 has_inboxes 5 && pause $holders && rivals break && all_note 'rival breaks' &&
        crash && holders_return
}

check_crashes() {
    check "$version: a server starts" serve "save ''"
    master=$url fleet_url=$url

    check "$version: after a crash, the rival is first, and stays" with_witness rival_stays
    judge 'a rival that stays' overlap
    check "$version: after a crash, the rival is first, and leaves" with_witness rival_leaves
    judge 'a rival that leaves' overlap
    check "$version: a break is followed by a crash" with_witness rival_breaks
    judge 'a break'

    # Whether a waiter enters before the holder has noticed its loss is chance, in every version.
    check "$version: after a crash, a waiter races with the holder" with_witness rival_races
    racy=overlap
    judge 'a waiter' overlap
    racy=

    halt "$master"
}

# --- Sentinel

# The sentinel fails over only when it is told to.
start_sentinel() {
    serve "save ''" '--repl-diskless-sync no' && master=$url &&
        serve "replicaof 127.0.0.1 ${master##*:}" && replica=$url &&
        until_true 60 replies "$replica" master_link_status:up info &&
        serve "sentinel monitor main 127.0.0.1 ${master##*:} 1
            sentinel down-after-milliseconds main 600000" --sentinel && sentinel=$url &&
        until_true 60 replies "$sentinel" slaves=1 info
}

master_dies() {
    new_fault_scene
    holders_enter && rivals_wait "$replica" && halt "$master" KILL &&
        until_true 60 replies "$sentinel" ^OK sentinel failover main &&
        until_true 60 replies "$sentinel" "address=127.0.0.1:${replica##*:}," info && all_finish
}

check_sentinel() {
    check "$version: a sentinel watches a master and its replica" start_sentinel
    fleet_url=redis+sentinel://${sentinel#redis://}/main

    url=$fleet_url socket=$(home_of "$master")/socket
    check_fleet "$version under Sentinel" old

    check "$version: the master dies, and its replica takes over" master_dies
    may_keep=1
    judge 'a failover'
    may_keep=

    halt "$sentinel" && halt "$replica"
}

check_faults() {
    own_url=$url own_socket=$socket
    check_crashes
    check_sentinel
    url=$own_url socket=$own_socket
}
