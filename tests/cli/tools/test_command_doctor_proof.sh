#!/bin/sh
# doctor says "ok" or "yes" only of what it has read or tried, on every server that can come to
# grant a lock.
#
#     sh tests/cli/tools/test_command_doctor_proof.sh build/debug/dlock
#
# Needs redis-server 7 with TLS, redis-cli, openssl, python3 and a C compiler; uses only its own
# servers.
# shellcheck disable=SC2016,SC2034 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_doctor_proof.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh

sound='save ""
appendonly yes
tcp-keepalive 10
repl-diskless-sync no'
patience='connect_timeout_ms=30000&command_timeout_ms=30000'
all_yes='exclusion: yes, fence: yes, queue: yes, several holders: yes'
none_checked='exclusion: not checked, fence: not checked, queue: not checked'
only_master='exclusion: on the master, fence: on the master, queue: on the master'

# doctor URL [PREFIX]
doctor() {
    target=$1
    shift
    case $target in *\?*) joint='&' ;; *) joint='?' ;; esac
    run 120 "$dlock" doctor -u "$target$joint$patience" "$@"
}
# On a loaded machine the warnings that a lock or a replica is slow are correct.
is_slow() { grep -qE '^warning +(lock .*and released|replica cost each)' "$out"; }
keeps_status_0() { is "$status" 0 || { is "$status" 1 && is_slow; }; }
# user SERVER RULE...: has the documented rights, and then these rules.
user() {
    server=$1
    shift
    documented_user "$@" | ask "$server" >/dev/null
}
login_at() { echo "redis://locker:password@${1#redis://}"; }

# --- one server

serve "$sound" && master=$url
locker=$(login_at "$master")

user "$master" -info
doctor "$locker" orders:
check 'an unread policy: exclusion is not checked' \
    eval 'finds warning "works here *exclusion: not checked, fence: yes," && is "$status" 1'

doctor "$locker"
check 'no prefix: doctor asks for it, and blames no right' \
    eval 'says "Pass the prefix" && ! says "lock needs" && is "$status" 77'
doctor "$locker?$patience unix://$work/none"
check 'no prefix in a quorum: nothing is checked' eval 'says "the prefix" && says "$none_checked"'
user "$master" -pttl
doctor "$locker" orders:
check 'a missing command: the prefix is not blamed' eval 'is "$status" 77 && ! says prefix'

user "$master" -del
doctor "$locker" orders:
check 'releases fail: a problem' eval 'finds problem lock && ! says "and released"'

user "$master" '+info +config|get -zincrby'
doctor "$locker" orders:
check 'a right that no test lock uses: a warning' \
    eval 'finds warning rights && says "allow +zincrby" && says "fence: not checked"'
check 'a right that no test lock uses: the status stays' keeps_status_0

scripts() { ask "$master" info memory | grep number_of_cached_scripts; }
before=$(scripts)
doctor "$locker" orders:
check 'a second run leaves no further script on the server' is "$(scripts)" "${before:-no count}"

user "$master" +info
doctor "$locker" orders:
check 'unread fsync: persistence is not ok' finds warning 'persistence  *not checked:'

# --- proxies

# front SERVER: sets `front` to a TCP address that follows the rules of `refuses`.
front() {
    rm -f "$work/front.sock" "$work/front.port"
    python3 tests/cli/connection/front.py "$work/front.sock" "$(home_of "$1")/socket" \
        "$work/rules" &
    children="$children $!"
    python3 tests/harness/command/forward.py "$work/front.sock" 0 >"$work/front.port" &
    children="$children $!"
    until_true 60 eval '[ -S "$work/front.sock" ] && [ -s "$work/front.port" ]'
    front=redis://127.0.0.1:$(head -n 1 "$work/front.port")
}
refuses() { printf '%s -%s\r\n' "$1" "$2" >"$work/rules"; }

# This proxy lets a test lock expire as soon as a second connection asks for it.
cat >"$work/expire.py" <<'END'
import re, socket, socketserver, sys, threading

def connect():
    server = socket.socket(socket.AF_UNIX)
    server.connect(sys.argv[1])
    return server

def expire(key):
    with connect() as server:
        server.sendall(b"PEXPIRE %s 0\r\n" % key)
        server.recv(64)

class Client(socketserver.BaseRequestHandler):
    first_user = {}

    def reply(self, server):
        while data := server.recv(65536):
            self.request.sendall(data)

    def handle(self):
        server = connect()
        threading.Thread(target=self.reply, args=(server,), daemon=True).start()
        while data := self.request.recv(65536):
            key = re.search(rb"\n(dlock-doctor-\S+)", data)
            if key and self.first_user.setdefault(key[1], self) is not self:
                expire(key[1])
            server.sendall(data)

proxy = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Client)
print(proxy.server_address[1], flush=True)
proxy.serve_forever()
END
python3 "$work/expire.py" "$(home_of "$master")/socket" >"$work/expire.port" 2>/dev/null &
children="$children $!"
until_true 60 [ -s "$work/expire.port" ]
doctor "redis://127.0.0.1:$(cat "$work/expire.port")"
check 'the test lock expires before a rival asks: no second master' \
    eval 'finds warning "lock  *not checked: whether a second" && ! says "several servers"'

front "$master"
refuses KEYLESS "ERR wrong number of arguments for 'eval' command"
doctor "$front"
check 'a proxy that routes by key: no right is missing' eval 'finds ok rights && keeps_status_0'
user "$master" -eval
doctor "$(login_at "$front")" orders:
check 'a proxy that routes by key: EVAL is still tried' finds problem 'rights .*allow'

serve "$sound
cluster-enabled yes
cluster-announce-ip 127.0.0.1" && node=$url
ask "$node" cluster addslotsrange 0 16383 >/dev/null
until_true 60 replies "$node" cluster_state:ok cluster info
front "$node"
refuses SUBSCRIBE,ASKING "ERR unsupported command"
doctor "$front"
check 'a proxy before a cluster: its waiters poll' says 'fence: yes, queue: no,'
check 'a proxy before a cluster: a command that it lacks is no missing right' not says +asking

serve "$sound
cluster-enabled yes" && lone=$url
ask "$lone" cluster addslotsrange 0 16383 >/dev/null
until_true 60 replies "$lone" cluster_state:ok cluster info
doctor "redis+cluster://${lone#redis://}"
check 'a master lists no address for itself: all works' says "$all_yes"

# The node listens only on 127.0.0.1.
ask "$node" config set cluster-announce-ip 127.0.0.2 >/dev/null
doctor "$front"
check 'a proxy before a hidden cluster: its nodes are not checked' \
    eval 'says "exclusion: not checked" && is "$status" 1'
halt "$node"

# --- replicas

serve "$sound
replicaof 127.0.0.1 ${master##*:}" && replica=$url
until_true 60 replies "$master" state=online info replication
until_true 60 replies "$replica" link_status:up info replication
# on_replica LEVEL CHECK [TEXT]
on_replica() { grep -q "^$1  *$2  *replica ${replica#redis://}: .*${3-}" "$out"; }
sets() { ask "$replica" config set "$@" >/dev/null; }

doctor "$master"
check 'a sound replica: all works' \
    eval 'on_replica ok eviction && says "$all_yes" && keeps_status_0'
check 'a plain URL: no partition is named' not says partition

sets maxmemory 1gb maxmemory-policy allkeys-lru appendonly no
doctor "$master"
check 'a replica evicts: a problem' \
    eval 'on_replica problem eviction && says "exclusion: at risk" && is "$status" 2'
check 'a replica has no persistence: a warning' on_replica warning persistence 'can free'
doctor "$master" --json
check 'JSON names that replica' grep -q "\"eviction\", .*\"server\": \"${replica#redis://}\"" "$out"
sets replica-priority 0
doctor "$master"
check 'a replica that is never promoted may evict' eval 'says "$all_yes" && keeps_status_0'
sets replica-priority 100 maxmemory 1 maxmemory-policy noeviction
doctor "$master"
check 'a full replica: locks work until a failover' says 'exclusion: until a failover'
sets maxmemory 0 min-replicas-to-write 1
doctor "$master"
check 'a replica needs a replica: locks work until a failover' says 'exclusion: until a failover'
sets min-replicas-to-write 0

# info_without PATTERN: the proxy answers INFO as the master does, but without these parts.
info_without() {
    ask "$master" info | sed "s/$1//" >"$work/info"
    { printf 'INFO $%d\r\n' "$(wc -c <"$work/info")" && cat "$work/info" && printf '\r\n'; } \
        >"$work/rules"
}
front "$master"
info_without '^slave0:.*' && doctor "$front"
check "INFO hides a replica's line: locks work on the master" \
    eval 'finds warning "works here *$only_master," && keeps_status_0'
info_without 'ip=[0-9.]*,port=[0-9]*,' && doctor "$front"
check "INFO hides a replica's address: locks work on the master" \
    eval 'finds warning "works here *$only_master," && is "$status" 1'
info_without '^connected_slaves:.*\|^slave0:.*' && doctor "$front"
check 'INFO hides all replicas: exclusion on the master' says 'exclusion: on the master, fence: yes'

serve "$sound
replicaof 127.0.0.1 ${replica##*:}"
until_true 60 replies "$replica" connected_slaves:1 info replication
doctor "$master"
check "a replica's own replica: not checked" says "$only_master"
halt "$url" KILL
until_true 60 replies "$replica" connected_slaves:0 info replication

user "$master" +info +wait
doctor "$locker" orders:
check "a plain URL, the replica's address refuses the user: not checked" \
    eval 'on_replica warning rights "not checked" && says "$only_master" && is "$status" 1'
user "$replica" +info +wait
doctor "$locker" orders:
check 'a replica has the same user: its rights are ok' \
    eval 'on_replica ok rights && says "exclusion: yes" && is "$status" 1'
for rules in -del -eval 'resetkeys ~orders:*'; do
    user "$replica" +info +wait "$rules"
    doctor "$locker" orders:
    check "a replica's user has $rules: a problem" on_replica problem rights
done
user "$replica" +info +wait resetchannels
doctor "$locker" orders:
check "a replica's user has no channels: the queue ends with a failover" \
    eval 'says "fence: yes, queue: until a failover" && is "$status" 1'
user "$replica"
doctor "$locker" orders:
check 'a replica cannot be read: not checked' eval 'says "$only_master" && is "$status" 1'

# --- a name with several addresses

cat >"$work/name.c" <<'END'
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                struct addrinfo **list)
{
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (strcmp(host, "redis.test") != 0) {
        return real(host, service, hints, list);
    }
    return real(getenv("FIRST"), service, hints, list) ||
           real(getenv("SECOND"), service, hints, &(*list)->ai_next);
}
END
${CC:-cc} -shared -fPIC -o "$work/name.so" "$work/name.c" -ldl
# named FIRST SECOND [SCHEME [OPTIONS]]: runs doctor on a name with these two addresses.
named() {
    run 120 env LD_PRELOAD="$work/name.so" FIRST="$1" SECOND="$2" \
        ASAN_OPTIONS="${ASAN_OPTIONS-}:verify_asan_link_order=0" \
        "$dlock" doctor -u "${3-redis}://redis.test:$port?$patience${4-}"
}
# at NAME ADDRESSES ARGUMENT...: starts a sound server that listens on these addresses.
at() {
    printf '%s\n' "$sound" "bind $2" "appenddirname $1" "dbfilename $1.rdb" >"$work/$1.conf"
    conf=$1
    shift 2
    launch_server "$conf" "$work/$conf.conf" "$@"
    children="$children $server_pid"
}

# The master holds this port on 127.0.0.1, so no other test uses it.
port=${master##*:}
at first '127.0.0.2 127.0.0.3' --port "$port"
at second 127.0.0.4 --port "$port"
named 127.0.0.2 127.0.0.3
check 'two addresses of one server: all works' eval 'says "$all_yes" && keeps_status_0'
named 127.0.0.2 127.0.0.4
check 'two masters: a problem' \
    eval 'finds problem "lock  *127.0.0.4:$port granted" && says "exclusion: no," && is "$status" 2'
check 'two masters: no key stays' is "$(redis-cli -s "$work/second.sock" dbsize)" 0

redis-cli -s "$work/second.sock" replicaof 127.0.0.2 "$port" >/dev/null
until_true 60 eval 'redis-cli -s "$work/second.sock" info | grep -q link_status:up'
named 127.0.0.4 127.0.0.2
check 'a master and its replica: no second master' not grep -E 'granted|second master' "$out"
redis-cli -s "$work/second.sock" config resetstat >/dev/null
named 127.0.0.2 127.0.0.4
check 'a master and its replica: the replica gets no test lock' \
    eval '! redis-cli -s "$work/second.sock" info commandstats | grep -q cmdstat_evalsha'
redis-cli -s "$work/second.sock" shutdown nosave

at third '127.0.0.5' --port "$port"
named 127.0.0.5 127.0.0.4
check 'an address is down: not checked' finds warning 'works here *exclusion: not checked,'
check 'an address is down: the status stays' keeps_status_0

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout "$work/key" \
    -out "$work/cert" -days 2 -subj /CN=test -addext subjectAltName=DNS:redis.test 2>"$out"
at secure '127.0.0.6 127.0.0.7' --port 0 --tls-port "$port" --tls-cert-file "$work/cert" \
    --tls-key-file "$work/key" --tls-auth-clients no
named 127.0.0.6 127.0.0.7 rediss "&tls_ca_file=$work/cert"
check "TLS: each address needs only the name's certificate" says "$all_yes"

serve "$sound" && port=${url##*:}
named 127.0.0.1 ::1
check 'localhost with one listener: all works' says "$all_yes"

for i in 8 9; do
    at "cluster$i" "127.0.0.$i" --port "$port" --cluster-enabled yes \
        --cluster-config-file "nodes$i" --cluster-announce-ip "127.0.0.$i"
    redis-cli -s "$work/cluster$i.sock" cluster addslotsrange 0 16383 >/dev/null
done
for i in 8 9; do
    until_true 60 eval 'redis-cli -s "$work/cluster$i.sock" cluster info | grep -q state:ok'
done
named 127.0.0.8 127.0.0.9 redis+cluster
check 'two clusters: a problem' eval 'finds problem "lock .*granted" && says "exclusion: no,"'

# The name leads to a node without slots, and the master's certificate does not have that name.
openssl req -x509 -key "$work/key" -out "$work/far-cert" -days 2 -subj /CN=far \
    -addext subjectAltName=IP:127.0.0.12 2>"$out"
cat "$work/cert" "$work/far-cert" >"$work/trusted"
# secure_node NAME ADDRESSES CERTIFICATE
secure_node() {
    at "$1" "$2" --port 0 --tls-port "$port" --tls-cert-file "$work/$3" --tls-key-file "$work/key" \
        --tls-ca-cert-file "$work/trusted" --tls-auth-clients no --tls-cluster yes \
        --cluster-enabled yes --cluster-config-file "nodes-$1" --cluster-announce-ip "${2%% *}"
}
secure_node seed '127.0.0.10 127.0.0.11' cert
secure_node far 127.0.0.12 far-cert
redis-cli -s "$work/far.sock" cluster addslotsrange 0 16383 >/dev/null
redis-cli -s "$work/seed.sock" cluster meet 127.0.0.12 "$port" >/dev/null
for each in seed far; do
    until_true 60 eval 'redis-cli -s "$work/$each.sock" cluster info | grep -q state:ok'
done
named 127.0.0.10 127.0.0.11 rediss+cluster "&tls_ca_file=$work/trusted"
check 'TLS: an address of a cluster redirects to another certificate' says "$all_yes"

# --- Sentinel

serve "sentinel monitor m 127.0.0.1 ${master##*:} 1
user blind on >word ~* &* +@all -sentinel|master
user former on >word ~* &* +@all -sentinel|replicas" --sentinel && sentinel=$url
until_true 60 replies "$sentinel" slaves=1 info sentinel
watched=redis+sentinel://${sentinel#redis://}/m

doctor "$watched?replicas=0"
check 'Sentinel: the warning names the partition' finds warning 'replicas .*partition'
doctor "$watched?replicas=1&replicas_timeout_ms=30000"
check 'Sentinel with replicas=1: it does not' eval 'finds warning replicas && ! says partition'

# This user of the sentinel may not read the replicas' priorities.
unranked="redis+sentinel://locker:password@${sentinel#redis://}/m"
unranked="$unranked?sentinel_username=former&sentinel_password=word"
ask "$replica" acl deluser locker >/dev/null
doctor "$unranked" orders:
check 'a replica lacks the user: a problem' \
    eval 'finds problem rights && says "exclusion: until a failover" && is "$status" 2'
check 'a replica lacks the user: it is named' on_replica warning rights

serve "$sound
replicaof 127.0.0.1 ${master##*:}
$(documented_user +info | sed 's/^ACL SETUSER/user/')" && second=$url
until_true 60 replies "$second" link_status:up info replication
doctor "$unranked" orders:
check 'one of two replicas lacks the user: it may be a backup' \
    eval 'on_replica warning rights && says "$only_master" && is "$status" 1'
ask "$second" config set replica-priority 0 >/dev/null
doctor "$unranked" orders:
check 'only a backup has the user: a problem' eval 'finds problem rights && is "$status" 2'

until_true 60 replies "$sentinel" slaves=2 info sentinel
halt "$second" KILL
until_true 60 replies "$master" connected_slaves:1 info replication
doctor "$unranked" orders:
check 'the replica that has the user is down: a problem' is "$status" 2
ask "$sentinel" sentinel reset m >/dev/null
until_true 60 replies "$sentinel" slaves=1 info sentinel

# watcher SERVER: starts another sentinel, and adds it to `listed`.
watcher() {
    serve "sentinel monitor m 127.0.0.1 ${1##*:} 1
user blind on >word ~* &* +@all -sentinel|master" --sentinel
    until_true 60 eval 'ask "$url" sentinel master m | grep -qxE "[0-9a-f]{40}"'
    listed=${listed:+$listed,}${url#redis://}
}
serve "$sound" && usual=$url
serve "$sound" && stranger=$url
watcher "$usual" && watcher "$usual" && watcher "$stranger"
both=redis+sentinel://$listed/m
doctor "$both?sentinel_username=blind&sentinel_password=word"
check 'sentinels name two addresses, and hide the run ids: not checked' \
    eval 'finds warning "sentinels  *not checked:" && ! says "at risk"'
doctor "$both"
check 'sentinels name two masters: exclusion is at risk' \
    eval 'finds warning "sentinels .*different" && says "exclusion: at risk" && is "$status" 1'

halt "$replica"
until_true 60 replies "$master" connected_slaves:0 info replication
doctor "$watched"
check 'Sentinel, the replica is down: a warning, status 1' \
    eval 'finds warning "replicas .*1 of 1 not" && is "$status" 1'
check 'Sentinel, the replica is down: only the master is vouched for' says "$only_master"
doctor "$watched?sentinel_username=blind&sentinel_password=word"
check 'Sentinel does not tell: not checked' finds warning 'replicas  *not checked: only the'
doctor "$master"
check 'a plain URL, the replica is down: not checked' \
    eval 'finds warning "replicas  *not checked:" && keeps_status_0'

ask "$sentinel" sentinel reset m >/dev/null
doctor "$watched"
check 'Sentinel without replicas: a warning, and the status stays' \
    eval 'finds warning "replicas  *none," && keeps_status_0'

for _ in 1 2; do
    serve "$sound
replicaof 127.0.0.1 ${master##*:}"
done
until_true 60 replies "$master" 'slave1:.*state=online' info replication
doctor "$watched?replicas=1&replicas_timeout_ms=30000"
check 'replicas=1 of two: the partition is named' finds warning 'replicas .*partition'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
