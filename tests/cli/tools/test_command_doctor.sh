#!/bin/sh
# dlock doctor with replicas, Sentinel and TLS. test_command.sh has its checks of a single server.
#
#     sh tests/cli/tools/test_command_doctor.sh build/debug/dlock
#
# Needs redis-server with TLS, redis-cli, openssl and a C compiler; uses only servers of its own.
# shellcheck disable=SC2016,SC2034 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_doctor.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

ask() {
    asked=$1
    shift
    REDISCLI_AUTH=hunter2 redis-cli -s "$work/$asked.sock" "$@" 2>/dev/null
}
# serve NAME PORT-SETTING SETTINGS [ARGUMENT]: starts a server on a free port; sets port and pid.
serve() {
    name=$1
    for _ in 1 2 3 4 5 6 7 8; do
        port=$((12000 + $(od -An -N2 -tu2 /dev/urandom) % 18000))
        printf '%s\n' 'port 0' "$2 $port" 'bind 127.0.0.1' "dbfilename $name.rdb" "$3" \
            >"$work/$name.conf"
        launch_server "$name" "$work/$name.conf" ${4:+"$4"} && break
    done
    pid=$server_pid
    children="$children $pid"
}
online() { is "$(ask "$1" info replication | grep -c state=online)" "$2"; }
doctor() { run 60 "$dlock" doctor -u "$url" "$@"; }
common='requirepass hunter2
masterauth hunter2
repl-diskless-sync no'

# ------------------------------------------------------------------------------------ Sentinel

serve master port "$common"
master=$port
serve sentinel port "sentinel monitor m 127.0.0.1 $master 2
sentinel auth-pass m hunter2" --sentinel
# An AUTH is an error for this sentinel, and so it is counted.
errors() { redis-cli -s "$work/sentinel.sock" info stats | grep total_error_replies; }
before=$(errors)
url=redis+sentinel://:hunter2@127.0.0.1:$port/m
doctor
check 'Sentinel: examines the master' eval 'finds ok role && finds ok eviction'
check "Sentinel: does not get the master's password" is "$(errors)" "${before:-no count}"
kill -s KILL "$pid"

url=redis://:hunter2@127.0.0.1:$master/3
doctor
check 'another database: leaves no key behind' is "$(ask master -n 3 dbsize)" 0
check 'no replicas: no advice about them' not says min-replicas

# ------------------------------------------------------------------------------------ replicas

cat >"$work/shift.c" <<'END'
#include <time.h>
int gettimeofday(struct timespec *now, void *zone)
{
    (void)zone;
    clock_gettime(CLOCK_REALTIME, now);
    now->tv_sec += SHIFT;
    now->tv_nsec /= 1000;
    return 0;
}
END
${CC:-cc} -shared -fPIC -DSHIFT=600 -o "$work/ahead.so" "$work/shift.c"
${CC:-cc} -shared -fPIC -DSHIFT=-600 -o "$work/behind.so" "$work/shift.c"
follows="$common
replicaof 127.0.0.1 $master"
preload=$work/behind.so
serve behind port "$follows"
preload=
until_true 60 online master 1
doctor
check "a replica's clock is behind" \
    finds warning "replica time .*:$port: .* -[56][0-9][0-9]\.[0-9]*"
kill -s KILL "$pid"
until_true 60 online master 0

preload=$work/ahead.so
serve ahead port "$follows"
preload=
ahead=127.0.0.1:$port
serve replica port "$follows"
replica=127.0.0.1:$port
until_true 60 online master 2
doctor
check 'recommends min-replicas-to-write' finds warning 'min replicas .*min-replicas-to-write'
check "a replica's clock agrees" finds ok "replica time $replica:"
check "a replica's clock is ahead" finds warning "replica time $ahead: .* +[56][0-9][0-9]\.[0-9]*"
check 'a replica keeps up' until_true 2 eval 'doctor; finds ok "replica lag  $replica:"'
ask master config set min-replicas-to-write 1 >/dev/null
for lag in 10:ok 600:warning 0:warning; do
    ask master config set min-replicas-max-lag "${lag%:*}" >/dev/null
    doctor
    check "min-replicas-max-lag ${lag%:*}: ${lag#*:}" finds "${lag#*:}" 'min replicas'
done

ask master acl setuser guest on '>secret' '~*' '&*' +@all -config >/dev/null
doctor -u "redis://guest:secret@127.0.0.1:$master"
check 'settings that cannot be read: not checked' finds warning 'min replicas not checked:'
check 'a replica refuses the login: not checked' says "$replica: clock not checked: "
doctor -u "unix://:hunter2@$work/master.sock"
check 'the password of a unix socket is not sent to replicas' says "$replica: clock not checked: "

# announces SETTING VALUE: the replica connects again, and gives the master a wrong address.
announces() {
    announced="$1=$2,"
    ask ahead config set "replica-announce-$1" "$2" >/dev/null
    ask ahead client kill type master >/dev/null
    until_true 60 eval 'ask master info replication | grep -aqF "$announced"'
}
announces port "$master"
doctor
check 'an address that leads to another server: not checked' says ":$master: clock not checked: "
announces ip "$(printf '\033[2J\233%%n')"
for json in '' --json; do
    doctor $json
    check "doctor $json: prints no control character of a server's" \
        eval 'says "?[2J?%n:$master: clock not checked: " && ! LC_ALL=C grep -q "[^ -~]" "$out"'
done
kill -s STOP "$pid"
until_true 60 eval 'ask master info replication | grep -aqE "port=$port,.*lag=([3-9]|[0-9]{2})"'
doctor
check 'a stopped replica: lags' finds warning "replica lag  $replica:"
check 'a stopped replica: its clock is not checked' says "$replica: clock not checked: "

# ------------------------------------------------------------------------- the clocks of a quorum

ask ahead replicaof no one >/dev/null
quorum="unix://$socket redis://:hunter2@$ahead"
doctor -u "$quorum"
check 'clocks differ by more than abstain_ms' finds problem 'clock .*differ by [56]..\....'
for abstain_ms in 0 700000; do
    doctor -u "$quorum?abstain_ms=$abstain_ms"
    check "abstain_ms=$abstain_ms: a warning" eval 'finds warning clock && ! finds problem clock'
done

# ----------------------------------------------------------------------------------------- TLS

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout "$work/key" \
    -out "$work/cert" -days 2 -subj /CN=test -addext subjectAltName=IP:127.0.0.1 2>"$out"
tls="$common
tls-cert-file $work/cert
tls-key-file $work/key
tls-ca-cert-file $work/cert
tls-auth-clients no
tls-replication yes
loglevel verbose"
serve tls_master tls-port "$tls"
url="rediss://:hunter2@127.0.0.1:$port?ssl_ca_certs=$work/cert"
serve tls_replica tls-port "$tls
replicaof 127.0.0.1 $port"
until_true 60 online tls_master 1
doctor
check 'TLS: examines master and replica' eval 'finds ok role && finds ok "replica time"'
check 'TLS: no server gets plain text' not grep 'wrong version number' "$work"/tls_*.log

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
