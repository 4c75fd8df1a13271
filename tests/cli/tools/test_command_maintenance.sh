#!/bin/sh
# Runs the steps of docs/operations.md and docs/maintenance.md, word for word, on real servers.
#
#     sh tests/cli/tools/test_command_maintenance.sh build/debug/dlock
#
# The steps upgrade the installed server to conda-forge's Redis, whose RDB format is newer. They
# mostly wait, so the set-ups are upgraded at the same time.
# shellcheck disable=SC2016,SC2034,SC2154,SC2317 # strings, variables and functions for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_maintenance.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh

key=orders:1
plain='save ""
repl-diskless-sync no'
set_up() { SERVER=$1 sh -c "$(documented 'Server settings')" >"$work/set-up.${1##*:}" 2>&1; }
has_written() { until_true 60 replies "$1" aof_rewrite_in_progress:0 info persistence; }
is_synced() { until_true 60 replies "$1" master_link_status:up info replication; }
is_busy() { "$dlock" -u "$1" --keep 1 -w 30 -E 3 --lease 5 "$key" true; is $? 3; }

# ------------------------------------------------------------------------------ the newer server

version_of() { ask "$1" info server | grep -E '^(redis|valkey)_version:'; }
# The file of a server's data begins with REDIS0010, or VALKEY080.
format_of() { ask "$1" save >/dev/null && head -c 9 "$(home_of "$1")/dump.rdb" | tail -c 3; }
serve_newer() { DLOCK_TEST_SERVER=$newer serve "$@"; }
# without_newer REASON: the steps then start the installed server again.
without_newer() {
    echo "left out: upgrades to a newer RDB format: $1"
    newer=${DLOCK_TEST_SERVER-} newer_version=$(version_of "$installed")
}

serve "$plain" && installed=$url || exit 1
if newer=$(sh tools/packages/conda.sh redis-server 8.8.0); then
    serve_newer "$plain" && newer_version=$(version_of "$url") &&
        newer_format=$(format_of "$url") && installed_format=$(format_of "$installed") || exit 1
    [ "$newer_format" -gt "$installed_format" ] || without_newer 'the installed server is too new'
    halt "$url"
elif which micromamba >/dev/null; then
    exit 1
else
    without_newer 'needs micromamba'
fi
# Redis 6.2 allows DEBUG, and does not know this setting.
allow_debug=$(ask "$installed" config get enable-debug-command | sed -n '1s/..*/& yes/p')
halt "$installed"

# ----------------------------------------------------------------------------------- the set-ups

# Each function starts its servers, and sets DLOCK_URL and the variables that the page uses.
one_server() {
    serve "$plain" && set_up "$url" && SERVER=$url DLOCK_URL=$url
}

# The clients' name for the server is a link to its socket.
moving() {
    serve_newer "$plain" && set_up "$url" && NEW=$url && one_server || return
    OLD_HOST=127.0.0.1 OLD_PORT=${SERVER##*:} DLOCK_URL=unix://$work/name
    ln -s "$(home_of "$SERVER")/socket" "$work/name"
}
move_name() {
    "$dlock" -n "late:$key" touch "$work/moving.stolen" || : # the new server would not know of it
    ln -sf "$(home_of "$NEW")/socket" "$work/name"
}
stop() { halt "$1" && echo "$NEW" >>"$work/moving.restarted"; }

# with_sentinels NUMBER-OF-REPLICAS SETTINGS
with_sentinels() {
    NAME=main REPLICAS='' SENTINELS=''
    serve "$2" && set_up "$url" && MASTER=$url || return
    for _ in $(seq "$1"); do
        serve "$2
replicaof 127.0.0.1 ${MASTER##*:}" && set_up "$url" && is_synced "$url" || return
        REPLICAS="$REPLICAS $url"
    done
    for _ in 1 2 3; do
        serve "sentinel monitor $NAME 127.0.0.1 ${MASTER##*:} 2" --sentinel || return
        SENTINELS="${SENTINELS:+$SENTINELS }$url"
    done
    for url in $SENTINELS; do
        until_true 60 replies "$url" "slaves=$1,sentinels=3" info sentinel || return
    done
    DLOCK_URL=redis+sentinel://$(echo "$SENTINELS" | sed 's|redis://||g; s/ /,/g')/$NAME
}
sentinel_one_replica() { with_sentinels 1 "$plain"; }
sentinel_two_replicas() {
    with_sentinels 2 "$(sed -n 's/^    \(min-replicas-\|repl-\)/\1/p' docs/operations.md)" || return
    ln -s "$(home_of "$MASTER")/conf" "$work/old-master.conf"
    "$dlock" doctor >"$work/sentinel.doctor"
    ask "$MASTER" config set repl-diskless-sync-delay 5 >/dev/null
    "$dlock" doctor >"$work/sentinel.delayed"
    ask "$MASTER" config set repl-diskless-sync-delay 0 >/dev/null
}

# One of the three masters has a second replica.
cluster() {
    nodes='' masters=''
    for _ in 1 2 3 4 5 6 7; do
        serve "$plain
cluster-enabled yes
$allow_debug" && set_up "$url" || return
        nodes="$nodes ${url#redis://}"
    done
    # shellcheck disable=SC2086 # words
    redis-cli --cluster create $nodes --cluster-replicas 1 --cluster-yes >/dev/null || return
    for node in $nodes; do
        until_true 60 eval 'is "$(ask "$node" cluster nodes | grep -c slave)" 4' &&
            until_true 60 replies "$node" cluster_state:ok cluster info || return
    done
    for node in $nodes; do
        master=$(ask "$node" info replication | sed -n 's/^master_port:\([0-9]*\).*/\1/p')
        [ -n "$master" ] || { masters="$masters redis://$node" && continue; }
        is_synced "$node" && echo "redis://$node" >>"$(home_of "$master")/replicas" || return
    done
    DLOCK_URL=redis+cluster://$(echo "${nodes# }" | tr ' ' ,)
}

# These servers forget everything when they restart. No lease may be longer than ABSTAIN_S; this one
# survives a stall of 6 s.
quorum() {
    ABSTAIN_S=10 SERVERS=''
    lease=$ABSTAIN_S
    for _ in 1 2 3; do
        serve "$plain" && SERVERS="$SERVERS $url" || return
    done
    DLOCK_URL="${SERVERS# }?abstain_ms=${ABSTAIN_S}000"
    sleep $((ABSTAIN_S + 1))
}

# before_restart URL, after_restart URL: make the worst case certain in the set-up $name.
before_restart() {
    # This operator is slow, so the old master has tried to sync from the new one.
    [ "$name $1" != "sentinel_one_replica ${MASTER-}" ] ||
        { until_true 60 has_tried_to_sync "$1" && has_written "$1"; }
}
has_tried_to_sync() {
    grep -q "Can't handle RDB format" "$(home_of "$1")/log" ||
        replies "$1" master_link_status:up info replication
}
after_restart() {
    # A cluster's old master can usually continue without a full sync, but not with another id.
    [ "$name $1" != "cluster ${REPLICA-}" ] || [ -z "$OTHER_REPLICAS" ] ||
        { is_synced "$1" && replies "$MASTER" OK debug change-repl-id; }
}
# The server is to take seconds for its first AOF, and ignore TERM meanwhile.
begin_slow_aof() {
    printf 'config set %s\n' 'appendonly no' 'rdb-key-save-delay 700000' 'appendonly yes' | ask "$1"
}

# steps HEADING: the page's loops end early if this script has ended.
steps() (
    sleep() { { [ -d "$work" ] && env sleep "$1"; } || exit; }
    eval "$(documented Maintenance)"
    for master in ${masters:-once}; do
        if [ "$master" != once ]; then
            MASTER=$master
            REPLICA=$(sed 1q "$(home_of "$master")/replicas")
            OTHER_REPLICAS=$(sed 1d "$(home_of "$master")/replicas")
        fi
        eval "$(documented "$1")"
    done
)

# upgrade SET-UP HEADING: runs in the background, and leaves a file for each thing that went well.
upgrade() {
    name=$1 lease=300 out=$work/$1.out
    "$name" || return
    client "$name.holder" --lease "$lease" --grace 0.1 -w 600
    holds "$name.holder" || return
    client "$name.rival" --lease "$lease" -w 600
    restart() {
        before_restart "$1"
        halt "$1" && DLOCK_TEST_SERVER=$newer boot "$1" && echo "$1" >>"$work/$name.restarted"
        after_restart "$1"
        "$dlock" -n --lease 5 "$key" touch "$work/$name.stolen" || :
    }
    [ "$name" != one_server ] || begin_slow_aof "$SERVER"
    steps "$2"
    echo $? >"$work/$name.status"
    is_busy "$DLOCK_URL" && [ ! -e "$work/client.$name.rival" ] && [ ! -e "$work/$name.stolen" ] &&
        : >"$work/$name.excluded"
    leaves "$name.holder" && : >"$work/$name.kept"
    holds "$name.rival" && leaves "$name.rival" &&
        [ "$(fence_of "$name.rival")" -gt "$(fence_of "$name.holder")" ] && : >"$work/$name.handed"
}

for set_up in 'one_server:One server' 'sentinel_one_replica:A Sentinel set-up' \
    'sentinel_two_replicas:A Sentinel set-up' 'cluster:A cluster' 'quorum:A quorum' \
    'moving:Moving it to another machine'; do
    upgrade "${set_up%:*}" "${set_up#*:}" >"$work/${set_up%:*}.log" 2>&1 &
    echo $! >"$work/${set_up%:*}.pid"
    children="$children $!"
done

# --------------------------------------------------------------------------- settings that last

doctor() { run 60 "$dlock" doctor -u "$url" "$@"; }
keeps_lock() { run 60 "$dlock" -u "$1" --keep 3000 "$key" true && is "$status" 0; }
setting() { ask "$url" config get "$1" | tail -n 1; }

serve "$plain
maxmemory-policy volatile-lru"
doctor
check 'a configuration file: the advice lasts' \
    is "$(grep -c '^warning .*: set .* with CONFIG SET, then run CONFIG REWRITE$' "$out")" 3
check 'no change: doctor says so' finds ok 'restart  *no setting or user has'
ask "$url" config set appendonly yes >/dev/null
doctor
check 'CONFIG SET alone: doctor warns' \
    eval 'finds warning persistence && finds warning "restart .*: run CONFIG"'
ask "$url" config set appendonly no >/dev/null

check 'a lock is held before the settings are changed' keeps_lock "$url"
set_up "$url"
# shellcheck disable=SC2046 # words
(set -f && ask "$url" $(documented_user '+info' '+config|get') >/dev/null)
ask "$url" config rewrite >/dev/null
doctor
check 'the documented settings: doctor does not warn' \
    eval 'finds ok persistence && finds ok restart && ! finds warning restart'
has_written "$url"
restart "$url" KILL
check 'the documented settings: a second client does not get the lock after a crash' \
    is_busy "redis://locker:password@${url#redis://}"
check 'the documented settings: they last' is \
    "$(setting maxmemory-policy) $(setting appendonly) $(setting tcp-keepalive)" 'noeviction yes 10'

ask "$url" acl setuser locker '-config|get' >/dev/null
doctor
check 'a user that is not saved: doctor warns' finds warning 'restart .*SETUSER .*: run CONFIG'
ask "$url" acl log reset >/dev/null
doctor -u "redis://locker:password@${url#redis://}" orders:
check 'without CONFIG GET: doctor warns too' finds warning 'restart .*ACL SETUSER'
check 'doctor tries no command that changes or saves settings or users' eval \
    '! ask "$url" info commandstats | grep -E "config.(set|rewrite)|acl.save" &&
        ! replies "$url" "^acl\|^info" acl log'
ask "$url" config resetstat >/dev/null
doctor
check 'the counts were reset: doctor does not claim to know' \
    finds warning 'restart  *not checked: unknown'
halt "$url"

: >"$work/users"
serve "$plain
aclfile $work/users"
ask "$url" acl setuser guest on >/dev/null
ask "$url" config rewrite >/dev/null
doctor
check 'an aclfile: CONFIG REWRITE is not enough' finds warning 'restart .*: run ACL'
ask "$url" acl save >/dev/null
doctor
check 'an aclfile: ACL SAVE is' finds ok restart
halt "$url"

# Permissions would not stop root, so a directory takes the file's place.
serve "$plain"
rm "$(home_of "$url")/conf" && mkdir "$(home_of "$url")/conf"
set_up "$url"
doctor
check 'CONFIG REWRITE fails: doctor says so' finds warning 'restart .*CONFIG REWRITE has'
halt "$url" KILL

serve ''
doctor
check 'no configuration file: the advice names the arguments' \
    finds warning "persistence .*CONFIG SET, then in the server's"
keeps_lock "$url"
set_up "$url"
doctor
check 'no configuration file: doctor warns' \
    eval 'is "$status" 1 && finds warning persistence && says "there is no configuration file"'
has_written "$url"
echo '--appendonly yes' >"$(home_of "$url")/arguments"
restart "$url"
check 'no configuration file: the lock lasts with the argument' is_busy "$url"
ask "$url" config set slowlog-max-len 5 >/dev/null
doctor
check 'appendonly was on from the start: doctor trusts it' finds ok persistence
ask "$url" config set tcp-keepalive 10 >/dev/null
ask "$url" acl setuser guest on >/dev/null
doctor
# On a loaded machine the warning that a lock is slow is correct.
slow=$(grep -c '^warning  *lock  *acquired and released' "$out")
check 'other unsaved changes: a warning that does not raise the status' \
    eval 'finds warning restart && is "$status" "$slow"'
halt "$url"

serve 'save 3600 1'
keeps_lock "$url"
halt "$url"
echo 'appendonly yes' >>"$(home_of "$url")/conf"
boot "$url"
check 'the trap is real: appendonly only in the file empties a server' is "$(ask "$url" dbsize)" 0
halt "$url"

# ---------------------------------------------------------------------- the results of the upgrades

count_upgraded() {
    sort -u "$work/$1.restarted" | while read -r server; do
        ! is "$(version_of "$server")" "$newer_version" || echo "$server"
    done | wc -l
}

for set_up in one_server:1 sentinel_one_replica:5 sentinel_two_replicas:6 cluster:7 quorum:3 \
    moving:1; do
    name=${set_up%:*}
    until_true 240 has_exited "$(cat "$work/$name.pid")"
    children="$children $(for pid in "$work/client.$name".*.pid; do
        has_exited "$(cat "$pid")" || cat "$pid"
    done)"
    tail "$work/$name.log" "$work/client.$name".*.out >"$out" 2>&1
    check "$name: the steps succeed" grep -qsx 0 "$work/$name.status"
    check "$name: the steps upgrade each server" is "$(count_upgraded "$name")" "${set_up#*:}"
    check "$name: no rival gets the lock" [ -e "$work/$name.excluded" ]
    check "$name: the holder keeps it" [ -e "$work/$name.kept" ]
    check "$name: the waiter gets it afterwards, with a larger fence" [ -e "$work/$name.handed" ]
done
check 'the old master is a replica after its next restart too' \
    grep -q '^replicaof ' "$work/old-master.conf"
cat "$work/sentinel.doctor" >"$out"
check 'the documented replica settings: a resync begins at once' \
    eval 'finds ok "min replicas" && ! finds warning resync'
cat "$work/sentinel.delayed" >"$out"
check 'doctor warns of a delayed resync' finds warning 'resync .*repl-diskless-sync-delay 0'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
