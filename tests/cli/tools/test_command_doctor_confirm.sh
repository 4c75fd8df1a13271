#!/bin/sh
# Locks wait for the replicas. doctor says whether that works, what it costs, and whether the
# replica that Sentinel will choose accepts the user.
#
#     sh tests/cli/tools/test_command_doctor_confirm.sh build/debug/dlock
#
# Needs redis-server 7 with TLS, redis-cli, openssl and python3; uses only its own servers.
# shellcheck disable=SC2016,SC2034,SC2154 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_doctor_confirm.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh
. tests/harness/command/forward.sh

# The users are those of the manual. doctor also needs to read the settings.
locker=$(documented_acl locker | xargs)
finder=$(documented_acl finder | xargs)
sound="save \"\"
appendonly yes
tcp-keepalive 10
repl-diskless-sync no
user ${locker#ACL SETUSER } +config|get"
patience='connect_timeout_ms=30000&command_timeout_ms=30000'

# doctor [OPTIONS]: examines $target.
doctor() { run 120 "$dlock" doctor -u "$target&$patience${1:+&$1}" orders:; }
# On a loaded machine the warnings that a lock or a replica is slow are correct.
is_slow() { grep -qE '^warning +(lock .*and released|replica (cost|lag))' "$out"; }
keeps_status_0() { is "$status" 0 || { is "$status" 1 && is_slow; }; }
warns() { finds warning "$1" && is "$status" 1; }
# allow SERVER USER RULE...
allow() { changed=$1 && shift && ask "$changed" acl setuser "$@" >/dev/null; }
on_replica() { grep -q "^$2  *$3  *replica ${1#redis://}: .*${4-}" "$out"; }
has_online() { is "$(ask "$master" info replication | grep -c state=online)" "$1"; }
# follow ADDRESS [SETTINGS]: starts a replica, and sets url.
follow() {
    serve "$sound
replicaof 127.0.0.1 ${1##*:}
${2-}" && until_true 60 replies "$url" link_status:up info replication
}
# watch QUORUM: starts a sentinel, and sets url.
watch() {
    serve "sentinel monitor m 127.0.0.1 ${master##*:} $1
sentinel down-after-milliseconds m 5000
user ${finder#ACL SETUSER }" --sentinel
}
# through ADDRESSES: sets target.
through() {
    target="redis+sentinel://locker:password@$1/m?sentinel_username=finder"
    target="$target&sentinel_password=password"
}
# rewrite SERVER OLD NEW: sets `rewritten` to an address of a tunnel that replaces this pattern in
# both directions, by a text of the same length.
rewrite() {
    sed "s/^import ssl/import re, ssl/; s/write(data)/write(re.sub(rb'$2', b'$3', data))/" \
        tests/harness/command/forward.py >"$work/rewrite.py"
    : >"$work/rewrite.port"
    python3 "$work/rewrite.py" "$(home_of "$1")/socket" 0 >>"$work/rewrite.port" &
    children="$children $!"
    until_true 60 [ -s "$work/rewrite.port" ]
    rewritten=127.0.0.1:$(head -n 1 "$work/rewrite.port")
}
# doctor_rewriting OLD NEW: reaches the master through such a tunnel.
doctor_rewriting() { rewrite "$master" "$@" && doctor "address_map=${master#redis://}=$rewritten"; }

# --- a sound Sentinel set-up

serve "$sound" && master=$url
follow "$master" && replica=$url
until_true 60 has_online 1
watch 2 && one=${url#redis://}
watch 2 && two=${url#redis://}
watch 2 && three=${url#redis://}
for sentinel in "$one" "$two" "$three"; do
    until_true 60 replies "$sentinel" 'slaves=1,sentinels=3' info sentinel
done
through "$one,$two,$three"

doctor
check 'the documented users: status 0' eval 'finds ok replicas && keeps_status_0'
check 'the documented users: no warning' eval 'is_slow || ! grep -qv "^ok" "$out"'
check 'the documented users: the lag needs no limit' finds ok 'min replicas'
check 'the documented users: the cost is measured' finds '[a-z]*' 'replica cost'
check 'the documented users: a sentinel denies nothing' is "$(ask "$one" acl log)" ''
check 'the documented users: no key stays' is "$(ask "$master" dbsize)" 0

# --- the option replicas

doctor replicas=0
check 'replicas=0: a warning' warns 'replicas .*partition.* because replicas=0'
check 'replicas=0: the lag needs a limit' finds warning 'min replicas'
doctor 'replicas=1&replicas_timeout_ms=30000'
check 'replicas=1 of one: its price is named, and the status stays' \
    eval 'finds warning "replicas .*while one is down; without" && keeps_status_0'

# --- rights on the servers

allow "$master" locker -wait && doctor
check 'no WAIT: a warning names the right' eval 'warns "replicas .*allow" && says "allow +wait"'
check 'no WAIT: no line claims that every right is there' \
    eval '! says "every right that a lock needs"'
check 'no WAIT: the lag needs a limit' finds warning 'min replicas'
allow "$master" locker +wait -info && doctor
check 'no INFO: the warning names the partition' warns 'info .*+info.* partition'
allow "$master" locker +info
allow "$replica" locker -wait && doctor
check 'a replica denies WAIT: a warning' \
    eval 'on_replica "$replica" warning rights "allow +wait" && ! on_replica "$replica" ok rights'
allow "$replica" locker +wait

# --- a server that hides something

doctor_rewriting WAIT GONE
check 'a server lacks WAIT: a warning, and no right is blamed' \
    eval 'warns "replicas .*WAIT fails" && ! says +wait'
doctor_rewriting ,lag= ,any=
check "INFO hides a replica's lag: locks still wait" finds ok replicas
doctor_rewriting slave0: other0:
check 'INFO has no line for a replica: locks still wait' finds ok replicas

# --- a plain URL

target="redis://locker:password@${master#redis://}?db=0" && doctor
check 'a plain URL: locks wait, and the status stays' \
    eval 'finds ok "replicas .*each lock waits" && keeps_status_0'
check 'a plain URL: the cost is measured' finds '[a-z]*' 'replica cost'
check 'a plain URL: only a master that is cut off is a risk' \
    eval 'finds warning "min replicas .*cut off" && ! says "failover can lose"'
doctor replicas=0
check 'a plain URL with replicas=0: a warning' warns 'replicas .*newest locks, because replicas=0'
doctor 'replicas=1&replicas_timeout_ms=30000'
check 'a plain URL with replicas=1: the default is better' \
    finds warning 'replicas .*while one is down; without'

allow "$master" locker -wait && doctor
check 'a plain URL, no WAIT: a warning names the right' \
    eval 'warns "replicas .*may not wait for them: allow" && ! says "every right that a lock needs"'
allow "$master" locker +wait -info && doctor
check 'a plain URL, no INFO: no lock waits' warns 'info .*+info.*no lock waits'
allow "$master" locker +info

# doctor_behind OLD NEW: the tunnel stands for a proxy.
doctor_behind() {
    rewrite "$master" "$@" && target="redis://locker:password@$rewritten?db=0" && doctor
}
doctor_behind '\\nWAIT' '\\nGONE'
check 'a proxy lacks WAIT: a warning' warns 'replicas .*WAIT fails on this server or its proxy,'
doctor_behind '\\nINFO' '\\nGONE'
check 'a proxy lacks only INFO: locks wait' \
    eval 'finds ok "replicas .*each lock waits" && ! says "no lock waits"'
doctor_behind 'pcall\\(.INFO' 'pcall(\\x27GONE'
check 'a script cannot call INFO: a warning' warns 'replicas .*no script can count them,'

# Kvrocks rejects WAIT 0, and its lines have no state.
doctor_behind '(?<=WAIT\\r\\n.1\\r\\n)0' x
check 'a server rejects WAIT 0: locks wait, and the cost is measured' \
    eval 'finds ok replicas && finds "[a-z]*" "replica cost"'
doctor_behind ,state= ,other=
check 'a line has no state: locks wait, and the cost is measured' \
    eval 'finds ok replicas && finds "[a-z]*" "replica cost" && ! says "not synchronized"'
through "$one,$two,$three"

# --- the lease and the timers

for sentinel in "$one" "$two" "$three"; do
    ask "$sentinel" sentinel set m down-after-milliseconds 30000 >/dev/null
done
doctor
check "Sentinel's default timer: the default lease is enough" not finds warning failover
doctor replicas=0
check 'replicas=0 has the short lease, so it needs a longer one' \
    eval 'finds warning "failover .*lease_ms=80000" && not says expiry_ms'
doctor 'replicas=0&lease_ms=80000'
check 'that advice is enough' not finds warning failover
doctor lease_ms=30000
check "a short lease in the URL is not" finds warning 'failover .*lease_ms=80000'
run 60 "$dlock" doctor -u "$DLOCK_URL?lease_ms=2000"
check 'a server without sentinels has no failover to outlast' not finds warning failover
allow "$master" locker -wait && doctor
check 'a user who may not wait needs a longer one too' finds warning 'failover .*lease_ms=80000'
allow "$master" locker +wait
for sentinel in "$one" "$two" "$three"; do
    ask "$sentinel" sentinel set m down-after-milliseconds 5000 >/dev/null
done

# --- the sentinels

allow "$one" finder '-sentinel|master' && doctor
check 'a sentinel denies SENTINEL MASTER: the warning names the partition' \
    warns 'replicas .*partition.*SENTINEL MASTER: allow'
allow "$one" finder '+sentinel|master' '-sentinel|sentinels' && doctor
check 'a sentinel hides its peers, and all are listed: the status stays' \
    eval 'finds warning "rights  *$one: .*finder" && says "+sentinel|sentinels" && keeps_status_0'
through "$one,$two" && doctor
check 'a sentinel hides its peers, and one is not listed: status 1' warns "rights  *$one:"
allow "$one" finder '+sentinel|sentinels' && doctor
check 'two of three are listed: the status stays' \
    eval 'finds warning "sentinels .*2 of 3," && ! says partition && keeps_status_0'
through "$one" && doctor
check 'one of three is listed: status 1' warns 'sentinels .*1 of 3, .*partition'

through "$one,$two,$three"
ask "$two" sentinel set m quorum 1 >/dev/null && doctor
check 'a quorum below a majority: status 1' \
    warns 'sentinels .*quorum is 1 of 3,.*: run SENTINEL SET m quorum 2'
ask "$two" sentinel set m quorum 2 >/dev/null

rewrite "$three" last-ok-ping some-ok-ping
through "$one,$two,$rewritten" && doctor
check 'a sentinel hides its pings: status 1' warns 'replicas .*partition.*last replied'

for sentinel in "$one" "$two" "$three"; do halt "$sentinel"; done

# --- a distant replica

forward "$master" 0.04
follow "$forwarded" 'replica-announce-ip 127.0.0.1' && distant=$url
until_true 60 has_online 2
# ranks REPLICA PRIORITY: waits until the sentinel has read that.
ranks() {
    ask "$sentinel" sentinel replicas m | xargs | sed 's/ name /\n/g' |
        grep -q "port ${1##*:} runid [0-9a-f]\{40\} flags slave .*slave-priority $2 "
}
# prefer FIRST-PRIORITY SECOND-PRIORITY: a new sentinel reads them at once.
prefer() {
    ask "$replica" config set replica-priority "$1" >/dev/null
    ask "$distant" config set replica-priority "$2" >/dev/null
    for server in "$replica" "$distant"; do ask "$server" config rewrite >/dev/null; done
    [ ! -e "$(home_of "$sentinel")/pid" ] || halt "$sentinel"
    watch 1 && sentinel=${url#redis://} && through "$sentinel"
    until_true 60 ranks "$replica" "$1" && until_true 60 ranks "$distant" "$2"
}
prefer 100 100
doctor
check 'a distant replica: its cost is named' \
    warns 'replica cost each .* waits [1-9][0-9][0-9]* ms .* at most [0-9][0-9]* times'
# On a loaded machine, doctor may not see which of the two confirms last.
names_distant() { says "ms for ${distant#redis://},"; }
for _ in 1 2 3 4 5; do names_distant || doctor; done
check 'a distant replica: it is named' names_distant
doctor replicas_timeout_ms=20
check 'a replica beyond replicas_timeout_ms: it counts as missing' \
    finds warning 'replica cost .* within 20 ms'
check 'one sentinel: a warning' finds warning 'replicas .*the only sentinel'

target="redis://locker:password@${master#redis://}?db=0" && doctor
for _ in 1 2 3 4 5; do names_distant || doctor; done
check 'a plain URL: names a distant replica, its cost, and the way out' \
    eval 'names_distant && warns "replica cost each .* waits [0-9]* ms .* with ?replicas=0"'
through "$sentinel"

ask "$distant" replicaof 127.0.0.1 "${master##*:}" >/dev/null
until_true 60 eval 'replies "$distant" link_status:up info replication && has_online 2'

frozen=$(cat "$(home_of "$distant")/pid")
kill -s STOP "$frozen"
doctor replicas_timeout_ms=700
kill -s CONT "$frozen"
check 'a frozen replica: the other one is not blamed' not says "cost ${replica#redis://} "
until_true 60 has_online 2

# --- a replica that refuses the login

allow "$replica" locker off && doctor
check 'one of two equal replicas refuses the user: a problem' \
    eval 'on_replica "$replica" problem rights && says "until a failover" && is "$status" 2'
allow "$sentinel" finder '-sentinel|replicas' && doctor
check 'a sentinel hides the priorities: the warning names the right' \
    eval 'on_replica "$replica" warning rights "+sentinel|replicas" && is "$status" 1'
prefer 10 100 && doctor
check 'the preferred replica refuses the user: a problem' on_replica "$replica" problem rights
prefer 100 10 && doctor
check 'the second choice refuses the user: a warning' \
    eval 'on_replica "$replica" warning rights "preferred replicas" && is "$status" 1'
prefer 0 100 && doctor
check 'a backup refuses the user: all works' \
    eval 'on_replica "$replica" ok role && says "exclusion: yes" && keeps_status_0'

# A sentinel never promotes a replica that it cannot use.
prefer 10 100
allow "$replica" default -ping
until_true 60 replies "$sentinel" s_down sentinel replicas m
doctor
check 'a replica that is down for the sentinel refuses the user: a warning' \
    eval 'on_replica "$replica" warning rights && is "$status" 1'
halt "$sentinel"

# --- a sentinel with TLS

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout "$work/key" \
    -out "$work/cert" -days 2 -subj /CN=test -addext subjectAltName=DNS:localhost 2>"$out"
# secure SERVER: sets `secured` to an address with TLS.
secure() {
    python3 tests/harness/command/forward.py "$(home_of "$1")/socket" 0 "$work/cert" "$work/key" \
        >"$(home_of "$1")/secured" 2>/dev/null &
    children="$children $!"
    until_true 60 [ -s "$(home_of "$1")/secured" ]
    secured=localhost:$(head -n 1 "$(home_of "$1")/secured")
}
watch 1 && sentinel=${url#redis://}
allow "$sentinel" finder '-sentinel|sentinels'
until_true 60 replies "$sentinel" slaves=2 info sentinel
for server in "$replica" "$distant"; do halt "$server"; done
secure "$sentinel" && through "$secured"
secure "$master"
target="rediss${target#redis}&tls_ca_file=$work/cert&tls_server_name=localhost"
doctor "address_map=${master#redis://}=$secured"
check 'TLS: doctor asks the sentinel' says '+sentinel|sentinels'
for server in "$sentinel" "$master"; do halt "$server"; done

# --- a cluster

clustered="$sound
cluster-enabled yes
cluster-announce-ip 127.0.0.1"
serve "$clustered" && master=$url
serve "$clustered" && replica=$url
serve "$clustered" && other=$url
ask "$master" cluster addslotsrange 0 8191 >/dev/null
ask "$other" cluster addslotsrange 8192 16383 >/dev/null
for node in "$replica" "$other"; do
    ask "$node" cluster meet 127.0.0.1 "${master##*:}" >/dev/null
done
until_true 60 replies "$replica" ^OK cluster replicate "$(ask "$master" cluster myid)"
for node in "$master" "$other"; do until_true 60 replies "$node" cluster_state:ok cluster info; done
until_true 60 eval 'has_online 1 && replies "$master" slave cluster nodes'
until_true 60 replies "$replica" link_status:up info replication
target="redis+cluster://locker:password@${master#redis://}?db=0"

doctor
check 'a cluster with the documented user: status 0' \
    eval 'finds ok replicas && finds "[a-z]*" "replica cost" && keeps_status_0'
doctor replicas_timeout_ms=5000
check 'a cluster with replicas_timeout_ms: status 0' keeps_status_0
allow "$replica" locker '-cluster|nodes' && doctor
check "a cluster's replica denies CLUSTER NODES: a warning" \
    eval 'on_replica "$replica" warning rights "allow +cluster|nodes" && is "$status" 1'
allow "$master" locker '-cluster|nodes' && doctor
check 'a cluster denies CLUSTER NODES: the warning names the partition' \
    warns 'replicas .*partition.*cut off: allow'
for node in "$master" "$replica"; do allow "$node" locker '+cluster|nodes'; done

doctor_rewriting ' [0-9]{13}(?= [0-9]+ connected)' ' 0000000000000'
check 'a cluster hides its pongs: the warning names the partition' \
    warns 'replicas .*partition.*when the other masters'

target="redis://locker:password@${master#redis://}?db=0" && doctor
check 'a plain URL for a cluster: the warning names the other scheme' \
    warns 'replicas .*waits for them, but .*partition.*other masters: write'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
