#!/bin/sh
# The command during a planned failover, and the rights that it needs on the sentinels.
#
#     sh tests/cli/sentinel/test_command_failover.sh build/debug/dlock
#
# shellcheck disable=SC2016,SC2034,SC2154 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/sentinel/test_command_failover.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh

# The replica refuses its promotion, so each failover is stuck, and each pause has its full length.
# The sentinel watches the master under several names, which fail over separately.
serve 'repl-diskless-sync no'
master=$url
serve "replicaof 127.0.0.1 ${master##*:}
user default on nopass ~* &* +@all -slaveof -replicaof -failover"
until_true 60 replies "$url" master_link_status:up info replication
serve "$(for name in calm stuck granted silent release keep; do
    echo "sentinel monitor $name 127.0.0.1 ${master##*:} 1"
    echo "sentinel failover-timeout $name 900000"
done)" --sentinel
sentinel=$url
address=${sentinel#redis://}

login='sentinel_username=finder&sentinel_password=password'
url_of() { echo "redis+sentinel://$address/$1?$login"; }
# grant COMMAND: the words must not be expanded as file names.
# shellcheck disable=SC2086 # words
grant() { is "$(set -f && ask "$sentinel" $1)" OK; }
finder=$(sed -n '/^    ACL SETUSER finder/,/^$/p' docs/operations.md | xargs)
doctor() { run 60 "$dlock" doctor -u "$(url_of calm)"; }
advice() { sed -n 's/^warning  *sentinel .*: run \(ACL SETUSER [^,]*\),.*/\1/p' "$out"; }

# -------------------------------------------------------------------------------------- rights

grant "$finder resetchannels &+switch-master &+promoted-slave"
run 60 "$dlock" -u "$(url_of calm)" -w 30 job true
check 'without the channel: locks work' eval 'is "$status" 0 && says_nothing'
doctor
check 'without the channel: doctor names it' is "$(advice)" 'ACL SETUSER finder &+try-failover'
check 'without the channel: doctor names the sentinel' finds warning "sentinel  *$address:"
grant 'ACL SETUSER finder -sentinel|master'
doctor
check 'without both rights: doctor names them' \
    is "$(advice)" 'ACL SETUSER finder +sentinel|master &+try-failover'
check "doctor's command works" grant "$(advice)"
doctor
check "doctor's command is enough" eval 'finds ok sentinel && ! finds warning sentinel'

serve 'appendonly yes
tcp-keepalive 10'
ask "$sentinel" sentinel monitor alone 127.0.0.1 "${url##*:}" 1 >/dev/null
until_true 60 replies "$url" '^1$' pubsub numsub __sentinel__:hello
grant 'ACL SETUSER finder resetchannels &+switch-master &+promoted-slave'
run 60 "$dlock" doctor -u "$(url_of alone)"
# On a loaded machine the warning that a lock is slow is correct.
slow=$(grep -c '^warning  *lock  *acquired and released' "$out")
check 'the warning does not raise the status' eval 'finds warning sentinel && is "$status" "$slow"'

grant "$finder"
ask "$sentinel" sentinel flushconfig >/dev/null
restart "$sentinel"
doctor
check 'the documented user: lasts, and has all rights' finds ok sentinel
check 'the documented user: is denied nothing' is "$(ask "$sentinel" acl log)" ''

# ------------------------------------------------------------------------------------ the pause

is_ready() {
    ask "$sentinel" sentinel replicas "$1" | xargs | grep -q 'flags slave .*master-link-status ok'
}
for name in stuck granted silent release keep; do until_true 60 is_ready $name; done
check 'a failover begins' until_true 60 replies "$sentinel" OK sentinel failover stuck
# With this limit, one call ends before the pause does.
brief=connect_timeout_ms=600
DLOCK_URL="$(url_of stuck)&$brief"

for options in '' '-n' '--keep 300'; do
    key=acquire$(printf %s "$options" | tr -d ' ')
    # shellcheck disable=SC2086 # words
    client "$key" -v $options
done
for key in acquire acquire-n acquire--keep300; do
    check "$key: outlasts the pause" eval 'holds "$key" && leaves "$key"'
    check "$key: -v says why it waits" says 'planned failover'
done
run 60 "$dlock" -u "$(url_of stuck)" -n -v default true
check 'default limits: -v says why it waits' eval 'is "$status" 0 && says "planned failover"'
run 60 sh -c 'python3 -c "import pty, sys; pty.spawn(sys.argv[1:])" "$@" </dev/null' sh \
    "$dlock" -n shown true
check 'a terminal shows why it waits' says 'planned failover'
run 60 "$dlock" -n quiet true
check 'without -v it says nothing' eval 'is "$status" 0 && says_nothing'
run 60 "$dlock" -w 0.9 limited true
check '-w still limits the wait' is "$status" 69
run 60 "$dlock" -u "$(url_of stuck)" -w 1.9 limited true
check '-w that ends in the pause names it' eval 'is "$status" 69 && says "planned failover"'

# After a quarter of this lease, the time left until TERM is shorter than a pause.
renews_early() {
    previous=$expires expires=$(ask "$master" pexpiretime "$key")
    [ $((expires - previous)) -gt 100 ] && [ $((expires - previous)) -lt 800 ]
}
key=short expires=0
client "$key" -u "$(url_of calm)" -w 30 --lease 4
check 'a short lease is renewed early enough for a pause' until_true 20 renews_early
leaves "$key"

# A new master rejects writes until a replica has joined it.
key=few-replicas
ask "$master" config set min-replicas-to-write 5 >/dev/null
client "$key" -n
until_true 30 replies "$master" NOREPLICAS info errorstats
ask "$master" config set min-replicas-to-write 0 >/dev/null
check '-n also outlasts a master that is not ready after the pause' \
    eval 'holds "$key" && leaves "$key"'

# The grant arrives in the pause, and cannot be confirmed or undone at first.
key=granted
ask "$master" config resetstat >/dev/null
ask "$master" client pause 60000 write >/dev/null
client "$key" -n -v -u "$(url_of granted)&command_timeout_ms=20000"
until_true 30 replies "$master" 'flags=b.*cmd=eval' client list
until_true 60 replies "$sentinel" OK sentinel failover granted
until_true 30 grep -q 'planned failover' "$work/client.$key.out"
ask "$master" client unpause >/dev/null
until_true 30 replies "$master" '^1$' exists "$key"
ask "$master" config set min-replicas-to-write 5 >/dev/null
# The extend, and the release ahead of several attempts.
until_true 8 replies "$master" 'NOREPLICAS:count=\([6-9]\|[0-9][0-9]\)' info errorstats
ask "$master" config set min-replicas-to-write 0 >/dev/null
check '-n does not take its own earlier grant for another holder' \
    eval 'until_true 30 grep -q "acquired\|does not wait" "$work/client.$key.out"; leaves "$key"'
run 60 "$dlock" --keep 300 held true
run 60 "$dlock" -n held true
check '-n still skips a lock that another client holds' is "$status" 1

# CLIENT PAUSE comes ahead of the failover, so the acquire is sent, and gets no reply.
key=silent
ask "$master" client pause 600000 write >/dev/null
client "$key" -n -v -u "$(url_of silent)&command_timeout_ms=4000"
until_true 30 replies "$master" 'flags=b.*cmd=eval' client list
until_true 60 replies "$sentinel" OK sentinel failover silent
until_true 30 grep -q 'did not reply' "$work/client.$key.out"
ask "$master" client unpause >/dev/null
check '-n outlasts CLIENT PAUSE in a planned failover' leaves "$key"

# ends_in_pause NAME OPTION...: the job starts a failover, and ends when that has been announced.
# The master then rejects two writes, so dlock must try again after the 2 s in which it stays quiet.
ends_in_pause() {
    key=$1
    shift
    ask "$master" config resetstat >/dev/null
    {
        until_true 60 replies "$master" 'NOREPLICAS:count=\([2-9]\|[0-9][0-9]\)' info errorstats
        ask "$master" config set min-replicas-to-write 0 >/dev/null
    } &
    children="$children $!"
    run 60 "$dlock" -u "$(url_of "$key")&$brief" --lease 200 -w 30 "$@" "$key" sh -c '
        until redis-cli -s "$0" sentinel failover "$DLOCK_KEY" | grep -q OK; do sleep 0.1; done
        redis-cli -s "$1" config set min-replicas-to-write 5 >/dev/null
        sleep 0.1' "$(home_of "$sentinel")/socket" "$(home_of "$master")/socket"
    check "$key in the pause: succeeds, and says nothing" eval 'is "$status" 0 && says_nothing'
}
ends_in_pause release
check 'release in the pause: the lock is free' is "$(ask "$master" exists release)" 0
ends_in_pause keep --keep 3000
check 'keep in the pause: the lock is kept' [ "$(ask "$master" pttl keep)" -gt 2000000 ]

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
