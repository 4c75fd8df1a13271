#!/bin/sh
# What doctor advises about min-replicas-to-write: it needs a spare replica, and Redis 6.2.7.
#
#     sh tests/cli/tools/test_command_doctor_replicas.sh build/debug/dlock
#
# Needs redis-server, redis-cli and python3; uses only its own servers.
# shellcheck disable=SC2016,SC2034 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_doctor_replicas.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh

plain='save ""
repl-diskless-sync no'
doctor() { run 60 "$dlock" doctor -u "$master"; }
wants() { ask "$master" config set min-replicas-to-write "$1" >/dev/null; }
# add_replica COUNT: returns when the master has that number of them.
add_replica() {
    count=$1
    serve "$plain
replicaof 127.0.0.1 ${master##*:}" &&
        until_true 60 eval 'is "$(ask "$master" info replication | grep -c state=online)" "$count"'
}

# --- a spare replica

serve "$plain" && master=$url && add_replica 1
doctor
check 'one replica: the advice is a second one' \
    finds warning 'min replicas .*add a second replica, and only then'
wants 1 && doctor
check 'one replica, which is required: a warning' \
    finds warning 'min replicas .*add another replica, or set min-replicas-to-write 0'
add_replica 2 && doctor
check 'two replicas, and one is required: ok' finds ok 'min replicas'
wants 2 && doctor
check 'two replicas, and both are required: a warning' \
    finds warning 'min replicas .*add another replica, or set min-replicas-to-write 1'
wants 0 && doctor
check 'two replicas: the advice is the setting' finds warning 'min replicas .*locks: set'

# --- versions

# claims VERSION: starts a master that is today's server, with another version in its program.
claims() {
    mkdir "$work/$1"
    python3 - "$(redis info server | sed -n 's/^redis_version:\([0-9.]*\).*/\1/p')" "$1" \
        "/proc/$(redis info server | sed -n 's/^process_id:\([0-9]*\).*/\1/p')/exe" \
        "$work/$1/redis-server" <<'END'
import sys
real, claimed = (version.encode() + b"\0" for version in sys.argv[1:3])
program = open(sys.argv[3], "rb").read()
open(sys.argv[4], "wb").write(program.replace(real, claimed.ljust(len(real), b"\0")))
END
    chmod +x "$work/$1/redis-server"
    named=${DLOCK_TEST_SERVER-}
    export DLOCK_TEST_SERVER="$work/$1/redis-server"
    serve "$plain" && master=$url
    DLOCK_TEST_SERVER=$named
}

claims 6.2.6 && doctor
check '6.2.6 alone: ok, and names 6.2.7' finds ok 'version .*6\.2\.7'
add_replica 1 && add_replica 2 && wants 1 && doctor
check '6.2.6 with replicas: a warning names 6.2.7' finds warning 'version .*6\.2\.7'
check '6.2.6: the setting is not ok' finds warning 'min replicas .*6\.2\.7'
claims 6.2.7 && doctor
check '6.2.7: no advice' eval 'grep -qE "^ok +version +Redis 6.2.7$" "$out"'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
