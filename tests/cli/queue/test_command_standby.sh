#!/bin/sh
# A waiter says when it waits for its server instead of the lock, and gives up if it is locked out.
#
#     sh tests/cli/queue/test_command_standby.sh build/debug/dlock
#
# Needs cc, redis-server and redis-cli; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/queue/test_command_standby.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/tokens.sh
. tests/harness/command/later.sh
. tests/harness/shell/closed.sh

# said NAME COUNT TEXT: this number of lines has the text.
said() { cat "$work/client.$1.out" >"$out" && is "$(grep -c "$3" "$out")" "$2"; }
will_say() { until_true 40 said "$@"; }
has_waiters() { until_true 30 eval "[ \"\$(on $1 zcard '{$key}:queue')\" = $2 ]"; }
# occupy SERVER: another program holds the lock.
occupy() { on "$1" set "$key" other px 3000000 >/dev/null; }
trouble='still waiting for the server'

# --- all these waiters have their trouble at the same time

key=leader
for name in gone frozen demoted; do
    another "$name" --dbfilename "$name.rdb"
    echo "$server_pid" >"$work/$name.pid"
    occupy "$name"
    client "$name" -u "unix://:admin@$work/$name.sock" --lease 3
    has_waiters "$name" 1
done
accept own one && put "$token" one && occupy own
client refused -u "$app" --password-file "$token"
client busy
has_waiters own 2
client cron -u "unix://:admin@$work/late.sock" --keep 3000 -w 3000

on gone shutdown save
kill -s STOP "$(cat "$work/frozen.pid")"
client patient -u "unix://:admin@$work/frozen.sock?command_timeout_ms=600000" --lease 600
on demoted replicaof 127.0.0.1 "$closed_port" >/dev/null
accept own two && disconnect own

check 'a server that is gone is reported' will_say gone 1 "$trouble.*gone.sock"
check 'so is a frozen one' will_say frozen 1 "$trouble.*in time"
check 'also before a long timeout' will_say patient 1 "$trouble.*has not replied"
check 'so is a read-only one' will_say demoted 1 "$trouble.*is a replica"
check 'so is a refused login' will_say refused 1 "$trouble.*rejects"
check 'the file of that login is named' will_say refused 1 "$token"
check '--keep -w reports it too' will_say cron 1 "$trouble"
check 'a busy lock stays silent' said busy 0 .

another gone --dbfilename gone.rdb
kill -s CONT "$(cat "$work/frozen.pid")"
on demoted replicaof no one >/dev/null
put "$token" two
for name in gone frozen demoted refused; do
    check "$name: one line for the cause, and one for its end" \
        eval 'will_say "$name" 1 "works again" && said "$name" 1 "$trouble"'
done
another late
check 'a free lock ends the trouble too' eval 'holds cron && said cron 1 "works again"'
for name in gone frozen patient demoted refused busy cron; do
    kill "$(pid_of "$name")"
done

# --- the cause changes

dlock=$later key=changed
for name in a b c; do
    another "$name" && occupy "$name"
done
quorum="unix://:admin@$work/a.sock unix://:admin@$work/b.sock unix://:admin@$work/c.sock"
client single -u "unix://:admin@$work/a.sock"
client quorum -u "$quorum?abstain_ms=0" -w 1d
has_waiters a 2
gone="$trouble.*cannot be found"
# says_later NAME COUNT TEXT: as will_say, while the clock runs fast.
says_later() { until_true 20 eval "passes 1 && said $1 $2 '$3'"; }

on a shutdown nosave && on b shutdown nosave
says_later single 1 "$gone" && says_later quorum 1 "$gone"
on c shutdown nosave
another a --replicaof 127.0.0.1 "$closed_port"
check 'a new cause is reported' says_later single 1 "$trouble.*is a replica"
on a shutdown nosave
for _ in 1 2 3 4 5; do passes 11 && sleep 0.2; done
check 'a cause that returns is not reported again' said single 1 "$gone"
check 'nor is the same cause on more servers of a quorum' said quorum 1 "$gone"
kill "$(pid_of single)" "$(pid_of quorum)"

# --- a login that stays refused

key=standby
accept own one && put "$token" one && occupy own
client endless -u "$app" --password-file "$token"
client limited -u "$app" --password-file "$token" -w 1d
has_waiters own 2
# is_refused_for SECONDS: both waiters have tried again after that time.
is_refused_for() { refuses own && passes "$1" && disconnect own && refuses own; }
is_waiting() { not has_exited "$(pid_of "$1")"; }

accept own two && disconnect own && is_refused_for 200
will_say endless 1 "$trouble"
put "$token" two
will_say endless 1 'works again'
accept own three && disconnect own && is_refused_for 200
check 'an accepted login begins the five minutes again' eval 'sleep 1 && is_waiting endless'
check 'a second trouble is reported too' will_say endless 2 "$trouble"

passes 100
check 'five minutes end the wait: status 77' eval 'exits endless 77 && says rejects'
check 'an explicit -w applies in full' eval 'sleep 1 && is_waiting limited'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
