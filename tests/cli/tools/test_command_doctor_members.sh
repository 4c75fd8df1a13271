#!/bin/sh
# doctor visits the replicas of a cluster at the addresses that clients would use.
#
#     sh tests/cli/tools/test_command_doctor_members.sh build/debug/dlock
#
# Needs redis-server 7 and redis-cli; uses only its own servers.
# shellcheck disable=SC2016,SC2034 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_doctor_members.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh
. tests/harness/shell/closed.sh

# Without pings a replica's offset stays 0, so CLUSTER SLOTS omits it until the first write.
sound='save ""
appendonly yes
tcp-keepalive 10
repl-diskless-sync no
repl-ping-replica-period 3600
repl-timeout 7200
user app on >secret ~* &* +@all'
clustered="$sound
cluster-enabled yes
cluster-announce-ip 127.0.0.1"
all_yes='exclusion: yes, fence: yes, queue: yes, several holders: yes'
only_master='exclusion: on the master, fence: on the master, queue: on the master'
patience='connect_timeout_ms=30000&command_timeout_ms=30000'

# doctor [URL]: begins at that node, or at the master.
doctor() {
    first=${1:-$master}
    run 120 "$dlock" doctor -u "redis+cluster://app:secret@${first#redis://}?$patience"
}
sets() { target=$1 && shift && ask "$target" config set "$@" >/dev/null; }
# on_replica ADDRESS LEVEL CHECK
on_replica() { grep -q "^$2  *$3  *replica ${1#redis://}: " "$out"; }
# master_lists URL PATTERN: that node's line in the master's CLUSTER NODES matches.
master_lists() {
    until_true 60 replies "$master" "^$(cat "$(home_of "$1")/id") .*$2" cluster nodes
}
# join SETTINGS: starts a replica that is a member, and sets url.
join() {
    serve "$clustered
$1"
    ask "$url" cluster myid >"$(home_of "$url")/id"
    ask "$url" cluster meet 127.0.0.1 "${master##*:}" >/dev/null
    until_true 60 replies "$url" ^OK cluster replicate "$(ask "$master" cluster myid)"
    until_true 60 replies "$url" link_status:up info replication
    master_lists "$url" slave
}

serve "$clustered
cluster-node-timeout 2000
cluster-announce-hostname localhost
cluster-preferred-endpoint-type hostname" && master=$url
ask "$master" cluster addslotsrange 0 16383 >/dev/null
until_true 60 replies "$master" cluster_state:ok cluster info

# --- addresses

# The master's INFO has the port of another server for this member.
serve "$sound" && bystander=$url
join "replica-announce-port ${bystander##*:}
cluster-announce-hostname localhost
maxmemory 1gb
maxmemory-policy allkeys-lru" && member=$url
master_lists "$member" ,localhost
ask "$bystander" config resetstat >/dev/null

check 'CLUSTER SLOTS omits the new member' not replies "$master" "^${member##*:}\$" cluster slots
doctor
check 'a new member is checked, under the name that clients will get' \
    eval 'on_replica "localhost:${member##*:}" problem eviction && is "$status" 2'

sets "$master" cluster-preferred-endpoint-type ip
sets "$member" maxmemory 0 maxmemory-policy noeviction
doctor
check 'INFO has another address: all works' eval 'says "$all_yes" && is "$status" 1'

run 120 "$dlock" doctor -u "unix://$(home_of "$master")/socket"
check "a node's unix socket: its replicas are not checked" finds warning 'replicas  *not checked:'
ask "$master" acl setuser app '-cluster|nodes' >/dev/null
doctor
check 'no CLUSTER NODES: the replicas are not checked' finds warning 'replicas  *not checked:'
ask "$master" acl setuser app +@all >/dev/null
check 'the server at the address of INFO gets no login' \
    not replies "$bystander" 'cmdstat_\(auth\|hello\)' info commandstats

sets "$member" cluster-announce-port "$closed_port"
master_lists "$member" ":$closed_port@"
doctor
check 'a member announces a dead port: only the master is vouched for' \
    eval 'says "$only_master" && is "$status" 1'
sets "$member" cluster-announce-port 0
master_lists "$member" ":${member##*:}@"

# --- logins

ask "$member" acl deluser app >/dev/null
join 'cluster-replica-no-failover yes' && spare=$url
master_lists "$spare" nofailover
doctor
check 'a member that can take over lacks the user: a problem' \
    eval 'on_replica "$member" problem rights && says "until a failover" && is "$status" 2'

ask "$member" acl setuser app on '>secret' '~*' '&*' +@all >/dev/null
ask "$spare" acl deluser app >/dev/null
doctor
check 'a member that never takes over lacks the user: a warning' \
    eval 'on_replica "$spare" warning rights && is "$status" 1'

ask "$member" acl deluser app >/dev/null
sets "$member" cluster-replica-no-failover yes
master_lists "$member" nofailover
doctor
check 'each member lacks the user: a problem' eval 'finds problem rights && is "$status" 2'

ask "$member" acl setuser app on '>secret' '~*' '&*' +@all >/dev/null
halt "$spare" KILL
ask "$master" cluster forget "$(cat "$(home_of "$spare")/id")" >/dev/null
until_true 60 replies "$master" connected_slaves:1 info replication

# --- a plain replica, as for backups

serve "$sound
replicaof 127.0.0.1 ${master##*:}
maxmemory 1gb
maxmemory-policy allkeys-lru"
until_true 60 replies "$url" link_status:up info replication
ask "$url" acl deluser app >/dev/null
doctor
check "a cluster's backup may evict, and lack the user" eval 'says "$all_yes" && is "$status" 1'

ask "$member" cluster forget "$(cat "$(home_of "$spare")/id")" >/dev/null
doctor "$member"
check 'that also holds if the URL names the member' says "$all_yes"

# The master may know a new node before the URL's node does. No node passes a handshake on.
sets "$master" cluster-node-timeout 600000
ask "$master" cluster meet 127.0.0.1 "$closed_port" "$closed_port" >/dev/null
doctor "$member"
check 'only its master knows a new node: only the master is vouched for' says "$only_master"
sets "$master" cluster-node-timeout 2000
until_true 60 not replies "$master" handshake cluster nodes

# For some seconds, a cluster lists a new replica as a master without slots.
serve "$clustered" && newcomer=$url
ask "$newcomer" cluster myid >"$(home_of "$newcomer")/id"
ask "$newcomer" cluster meet 127.0.0.1 "${master##*:}" >/dev/null
master_lists "$newcomer" master
doctor
check 'that backup may be a new member: only the master is vouched for' says "$only_master"
halt "$newcomer" KILL
ask "$master" cluster forget "$(cat "$(home_of "$newcomer")/id")" >/dev/null

sets "$member" masteruser nobody masterauth wrong
ask "$member" client kill type master >/dev/null
until_true 60 replies "$master" connected_slaves:1 info replication
doctor
check 'that backup does not hide a member without a link' finds warning 'replicas .*1 of 1 not'

# Without its data, the member does not even have its master's history.
halt "$member" KILL
rm -r "$(home_of "$member")/appendonlydir" "$(home_of "$member")/dump.rdb"
printf '%s\n' 'masteruser nobody' 'masterauth wrong' >>"$(home_of "$member")/conf"
boot "$member"
master_lists "$member" 'slave '
doctor
check 'that backup does not hide an empty member' finds warning 'replicas .*1 of 1 not'

halt "$member" KILL
doctor
check 'a member has just died: only the master is vouched for' says "$only_master"
master_lists "$member" slave,fail
doctor
check 'that backup does not hide a member that is down' finds warning 'replicas .*1 of 1 not'
check 'the address of a failed member is not tried' not on_replica "$member" warning settings

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
