#!/bin/sh
# The README's table of faults, played with the README's C program on real servers. The lease and
# the servers' timers keep their defaults, so the scenes run side by side, for under a minute.
# docs/contributing/testing.md names the tests of the other rows.
# shellcheck disable=SC2016,SC2034,SC2154 # backticks; strings and variables for eval

cd "$(dirname "$0")/../../.." || exit 1
. tests/building/manual/samples.sh
. tests/harness/command/restarts.sh

# ------------------------------------------------------------------------------------ the program

# The work lasts as long as the file $NAME exists, and ignores a loss. It looks for the rival before
# it checks its own lock, so a slow machine cannot cause a false report of two holders.
cat >"$work/work.h" <<'END'
#include <stdlib.h>
#include <unistd.h>

static void work(dlock_lock *lock)
{
    setvbuf(stdout, NULL, _IOLBF, 0);
    printf("fence %llu\n", (unsigned long long)dlock_fence(lock));
    fclose(fopen(getenv("NAME"), "w"));
    while (access(getenv("NAME"), F_OK) == 0) {
        bool has_rival = access("rival", F_OK) == 0;
        puts(!dlock_is_acquired(lock) ? "works without the lock"
             : has_rival              ? "holds beside the rival"
                                      : "holds");
        usleep(100000);
    }
}
END
sed -n '/^```c$/,/^```$/{/^```$/q; /^```/!p;}' README.md |
    sed 's/"redis:[^"]*"/getenv("DLOCK_URL")/; s/wait_ms = [0-9]*/wait_ms = DLOCK_FOREVER/
        s/puts(".*")/work(\&lock)/; s/^#include <stdio.h>/&\n#include "work.h"/' >"$work/default.c"
sed 's/DLOCK_FOREVER/&, .expiry_ms = 30000, .auto_renew = true/' "$work/default.c" >"$work/named.c"
compiles "the README's program" "$work/default.c"
compiles 'the same with a named lease' "$work/named.c"

# ----------------------------------------------------------------------------------------- scenes

# A scene has a folder, in which the processes `holder` and `rival` compete for the key.
key=lock:orders:42

# enter SCENE NAME URL [PROGRAM]
enter() {
    mkdir -p "$work/$1"
    env -C "$work/$1" NAME="$2" DLOCK_URL="$3" "$work/${4:-default}.c.program" \
        >"$work/$1/$2.said" 2>&1 </dev/null &
    echo $! >"$work/$1/$2.pid"
    children="$children $!"
}
pid_of() { cat "$work/$1/$2.pid"; }
signal_holder() { kill -s "$2" "$(pid_of "$1" holder)"; }
fence_of() { sed -n 's/^fence //p' "$work/$1/$2.said"; }
begins() { until_true 120 [ -e "$work/$1/$2" ]; }
holder_said() { grep -q "$2" "$work/$1/holder.said"; }

# holder_ends SCENE STATUS: its work ends, and it releases the lock.
holder_ends() {
    rm "$work/$1/holder"
    until_true 60 has_exited "$(pid_of "$1" holder)" || return
    uniq "$work/$1/holder.said" >"$out"
    wait "$(pid_of "$1" holder)"
    is $? "$2"
}
has_kept() { holder_ends "$1" 0; }
has_lost() { holder_ends "$1" 1 && grep -qE 'no longer held|lease expired' "$out"; }
rival_follows() { begins "$1" rival && [ "$(fence_of "$1" rival)" -gt "$(fence_of "$1" holder)" ]; }

# open SCENE URL [PROGRAM]
open() { enter "$1" holder "$2" "${3-}" && begins "$1" holder; }
# open_on_server SCENE [SETTINGS]: sets url.
open_on_server() { serve "${2-}" && open "$1" "$url"; }

# Sets master and replica.
serve_pair() {
    serve 'repl-diskless-sync no' && master=$url
    serve "replicaof 127.0.0.1 ${master##*:}" && replica=$url
    until_true 60 replies "$replica" master_link_status:up info replication
}

# -------------------------------------------------------------- faults that take a lease to unfold

# One sentinel, because a split vote would delay the failover by minutes.
serve_pair
serve "sentinel monitor main 127.0.0.1 ${master##*:} 1" --sentinel
until_true 60 replies "$url" slaves=1 info sentinel
sentinel="redis+sentinel://${url#redis://}/main"
open failover "$sentinel"
open named "$sentinel?prefix=named:" named
halt "$master" KILL
enter failover rival "$sentinel"
enter named rival "$sentinel?prefix=named:"

# A link stands for a service's address. It leads nowhere until the sentinel's failover is over.
serve_pair
ln -s "$(home_of "$master")/socket" "$work/service"
open address "unix://$work/service"
until_true 60 eval '[ "$(ask "$replica" pttl $key)" -gt 30000 ]'
sleep 1   # for the reply to WAIT
halt "$master" KILL
heir=$replica

open_on_server work
enter work rival "$url"
work_began=$(date +%s)

open_on_server crash
enter crash rival "$url"
signal_holder crash KILL
left=$(ask "$url" pttl $key)
check 'a crash: the lock stays for up to 30 s' eval "[ $left -gt 0 ] && [ $left -le 30000 ]"

open_on_server pause
enter pause rival "$url"
signal_holder pause STOP

open_on_server outage
halt "$url" KILL

# ---------------------------------------------------------------------------------- quicker faults

open_on_server restart
owner=$(ask "$url" get $key)
restart "$url" KILL
check 'a restart: the holder puts its lock back' \
    eval 'until_true 60 replies "$url" "^$owner\$" get $key && has_kept restart'

# overtake SCENE: the holder is stopped, so that a new process certainly asks the new server first.
overtake() {
    open_on_server "$1"
    signal_holder "$1" STOP
    restart "$url" KILL
    entered_ms=$(date +%s%3N)
    enter "$1" rival "$url"
}
second_has_passed() { [ $(($(date +%s%3N) - entered_ms)) -ge 990 ]; }

# On a slow machine, the holder can be over a second late here too.
overtake newcomer
until_true 60 replies "$url" cmdstat_eval: info commandstats
signal_holder newcomer CONT
until_true 60 replies "$url" dl1- get $key
check 'a restart: a new process waits for the holder' \
    eval 'second_has_passed || { has_kept newcomer && rival_follows newcomer; }'

overtake late
check 'a restart: after a second, a new process gets the lock of a late holder' \
    eval 'rival_follows late && second_has_passed'
signal_holder late CONT
check 'a restart: the holder then learns of its loss' has_lost late

open_on_server appendonly 'appendonly yes'
owner=$(ask "$url" get $key)
signal_holder appendonly STOP
restart "$url" KILL
check 'a restart: appendonly keeps the lock' replies "$url" "^$owner\$" get $key

# The replica is promoted before the lock has reached it, and the old master stays writable.
serve_pair
ask "$replica" replicaof no one >/dev/null
open plain "$master"
enter plain rival "$replica"
check 'a plain URL: the old and the new master both grant the lock' \
    until_true 60 holder_said plain 'holds beside the rival'

open_on_server eviction 'maxmemory-policy volatile-lru'
ask "$url" config set maxmemory 1 >/dev/null
until_true 60 replies "$url" '^0$' exists $key
ask "$url" config set maxmemory 0 >/dev/null
enter eviction rival "$url"
check 'an eviction: a second client gets the lock' eval 'begins eviction rival && has_lost eviction'

# ------------------------------------------------------------------------ after a lease has passed

check 'a crash: the waiter gets the lock' rival_follows crash

check 'a pause: the waiter gets the lock, with a larger fence' rival_follows pause
signal_holder pause CONT
check 'a pause: the old holder works on, and its release fails' \
    eval 'until_true 60 holder_said pause "works without" && has_lost pause'

check 'an outage: the holder loses its lock, and works on' \
    eval 'until_true 60 holder_said outage "works without" && has_lost outage'

until_true 60 eval '[ $(($(date +%s) - work_began)) -gt 32 ]'
check 'long work: the holder keeps its lock beyond 30 s' \
    eval '[ ! -e "$work/work/rival" ] && has_kept work && rival_follows work'

check 'a failover: a lease of 30 s is lost' \
    eval 'rival_follows named && has_lost named && ! holder_said named "beside the rival"'
check 'a failover: the holder keeps its lock' \
    eval '[ ! -e "$work/failover/rival" ] && has_kept failover && rival_follows failover'

ask "$heir" replicaof no one >/dev/null
ln -sf "$(home_of "$heir")/socket" "$work/service"
check 'a plain URL: the holder keeps its lock through a failover' has_kept address

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
