#!/bin/sh
# The steps of docs/maintenance.md stop without harm if a server is not prepared, and the complete
# user of docs/operations.md can do everything.
#
#     sh tests/cli/tools/test_command_procedures.sh build/debug/dlock
# shellcheck disable=SC2016,SC2154 # strings for other shells; variables of the harness
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_procedures.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh

plain='save ""
repl-diskless-sync no'
lasting="$plain
appendonly yes"

# steps HEADING VARIABLE=VALUE...: the operator's own commands only say that they have run.
steps() {
    script="restart() { echo restarted; }; move_name() { echo moved; }; stop() { :; }
$(documented Maintenance)
$(documented "$1")"
    shift
    run 200 env "$@" sh -c "$script"
}
stops_with() { is "$status" 1 && says "stopped: $1" && ! says restarted && ! says moved; }
grants() { "$dlock" -u "$1" -w 20 orders:1 true; }

# ------------------------------------------------------------------------------------- upgrades

serve "$plain"
steps 'One server' SERVER="$url"
check 'one server without appendonly is not restarted' stops_with 'info does not show aof_enabled:1'

steps 'A cluster' MASTER="$url" REPLICA="$url"
check 'a node outside a working cluster is not restarted' stops_with 'cluster info does not show'

steps 'A Sentinel set-up' SENTINELS="$url" NAME=main REPLICAS= MASTER="$url"
check 'a sentinel without a quorum is not restarted' stops_with 'sentinel ckquorum main does not'

# A replica for backups that Sentinel cannot reconfigure stays with the old master.
serve "$plain" && new_master=$url
serve "$plain
replicaof 127.0.0.1 ${new_master##*:}" && old_master=$url
serve "$plain
replicaof 127.0.0.1 ${old_master##*:}"
until_true 60 replies "$old_master" connected_slaves:1 info replication
run 60 env MASTER="$old_master" sh -c "restart() { echo restarted; }
$(documented Maintenance)
$(documented 'A Sentinel set-up' | sed '1,/no failover/d')"
check 'an old master that keeps a replica is still restarted' says restarted

# watch_master SETTINGS: starts a sentinel for $old_master.
watch_master() {
    serve "sentinel monitor main 127.0.0.1 ${old_master##*:} 1
$1" --sentinel && sentinel=$url
}

# Sentinel itself would send SLAVEOF, after jobs with replicas=1 have lost their locks.
as_admin() { redis-cli -u "redis://default:secret@${1#redis://}" "$2" "$3" 2>&1; }
serve '' '--repl-diskless-sync no' && old_master=$url
serve '' "--replicaof 127.0.0.1 ${old_master##*:}" && new_master=$url
for url in "$old_master" "$new_master"; do
    printf 'config set %s secret\n' masterauth requirepass | ask "$url" >/dev/null
done
until_true 60 eval 'as_admin "$new_master" info replication | grep -q master_link_status:up'
watch_master 'sentinel auth-pass main secret'
steps 'A Sentinel set-up' SENTINELS="$sentinel" NAME=main REPLICAS= \
    MASTER="redis://default:secret@${old_master#redis://}"
check 'the steps attach an old master that has a password and no configuration file' \
    eval 'is "$status" 0 && as_admin "$old_master" info commandstats | grep -q cmdstat_replicaof'

# Sentinel has begun a failover, and gives it up because the replica has died.
serve "$plain" && old_master=$url
watch_master ''
run 60 env MASTER="$old_master" SENTINELS="$sentinel" NAME=main sh -c "restart() { :; }
sleep() { :; }
$(documented Maintenance)
$(documented 'A Sentinel set-up' | sed '/^tries .* promote/d')"
check 'a master that was not replaced does not become its own replica' \
    eval 'stops_with "the master has not changed" && replies "$old_master" role:master info'

running_server=$url
serve "$plain" && halt "$url"
steps 'A quorum' SERVERS="$running_server $url" ABSTAIN_S=0
check 'a quorum that lacks a server loses no second one' stops_with 'ping does not show'

# ---------------------------------------------------------------------------------------- moves

# pair SETTINGS: starts the old and the new server. The new one gets these settings too.
pair() {
    serve "$lasting" && old=$url && serve "$lasting
$1" && new=$url
}
# move [LOGIN [VARIABLE=VALUE]]
move() {
    steps 'Moving it to another machine' OLD_HOST=127.0.0.1 OLD_PORT="${old##*:}" \
        SERVER="redis://${1-}${old#redis://}" NEW="redis://${1-}${new#redis://}" ${2:+"$2"}
}
has_sent_failover() { replies "$old" cmdstat_failover info commandstats; }

pair 'user stranger on'
ask "$new" set data 1 >/dev/null
move
check 'a move stops if the servers are swapped' stops_with 'the new server is not empty'
ask "$new" del data >/dev/null
move
check 'a move stops if the users still differ' stops_with 'the users differ'
check 'replication has not begun then' replies "$new" role:master info

mkdir "$work/no-bash"
for tool in sh timeout sed grep sleep redis-cli; do
    ln -s "$(which "$tool")" "$work/no-bash"
done
pair ''
ask "$old" acl setuser app on >/dev/null
move '' PATH="$work/no-bash"
check 'a move stops if bash is missing' stops_with 'bash is missing'
check 'the new server is unchanged then' \
    eval 'replies "$new" role:master info && not replies "$new" app acl users'

# redis-cli cannot read the line for this user, and still exits with 0.
pair 'user app on >revoked'
ask "$old" acl setuser app on '>current' "~it's:*" >/dev/null
move
check 'a move stops if a user that exists cannot be replaced' stops_with 'a user was not copied'

# The port of a server that has stopped is free.
serve "$plain" && halt "$url"
pair "replica-announce-port ${url##*:}"
move
check 'a move stops if the old server cannot connect' stops_with 'the old server cannot connect'
check 'that blocks no write' eval 'not has_sent_failover && grants "$old"'

# A stopped process accepts connections, and never replies.
serve "$plain"
frozen=$(cat "$(home_of "$url")/pid")
kill -s STOP "$frozen"
pair "replica-announce-port ${url##*:}"
move
check 'a failover that hangs is aborted' eval 'stops_with "no failover" && has_sent_failover'
check 'the old server then grants locks' grants "$old"
kill -s CONT "$frozen"

pair 'masterauth secret
user locker on >revoked'
documented_user +info | ask "$old" >/dev/null
ask "$new" config set requirepass secret >/dev/null
ask "$old" config set requirepass secret >/dev/null
move default:secret@
check 'a move stops if the old server cannot log in' stops_with 'masterauth is missing'
REDISCLI_AUTH=secret ask "$old" config set masterauth secret >/dev/null
move default:secret@
check 'with masterauth, the move works' eval 'is "$status" 0 && says moved'
check 'the ACL user has moved too' grants "redis://locker:password@${new#redis://}"
check 'that user has no password that the old server had revoked' \
    replies "$new" WRONGPASS auth locker revoked
REDISCLI_AUTH=secret until_true 60 replies "$new" state=online info
REDISCLI_AUTH=secret ask "$new" failover >/dev/null
check 'FAILOVER on the new server undoes it' grants "redis://:secret@${old#redis://}"

# ---------------------------------------------------------------------------- the complete user

serve "$plain"
run 20 env SERVER="$url" sh -c "$(documented Rights)"
check 'no user is created without a password' not replies "$url" app acl users
run 20 env SERVER="$url" PASSWORD=secret sh -c "$(documented Rights)"
check 'the command for the complete user can be pasted' says_only OK

export DLOCK_URL="redis://app:secret@${url#redis://}?prefix=orders:"
run 60 "$dlock" --once 1 job "$dlock" --holders 2 pool "$dlock" status
check 'that user runs a job once, takes a seat, and lists both' \
    eval 'is "$status" 0 && says job && says pool'
check 'the server has refused that user no command' not replies "$url" '^command$' acl log
run 60 "$dlock" doctor
check 'doctor can read the eviction policy' finds ok eviction
check 'the server has refused doctor only CONFIG GET' \
    is "$(ask "$url" acl log | sed -n '/^object$/{n;p}' | sort -u)" 'config|get'
run 20 redis-cli -u "redis://app:secret@${url#redis://}" config get requirepass
check "that user cannot read the administrator's password" says NOPERM

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
