#!/bin/sh
# stress/fleet: its usage, its clean-up, and small fleets that must recover.
#
#     sh tests/stress/test_fleet.sh build/debug/fleet
#
# Takes about 50 s, and mostly sleeps. Needs openssl, and a redis-server with TLS.
set -u

fleet=${1:?usage: sh tests/stress/test_fleet.sh PATH-OF-FLEET}
. tests/harness/shell/checks.sh

# ------------------------------------------------------------------------------------------ usage

run 10 "$fleet" --help
check '--help: status 0' is "$status" 0
check '--help: names the options' says '--handshake-ms N'

# refuses CASE TEXT COMMAND...
refuses() {
    mistake=$1
    text=$2
    shift 2

    run 60 "$@"
    check "$mistake: status 2" is "$status" 2
    check "$mistake: says why" says "$text"
    leaves_nothing "$mistake"
}

refuses 'no clients' '--clients takes a number from 1' "$fleet" --clients 0
refuses 'an unknown kind' 'holders, waiters, callers or busy, not "x"' "$fleet" --kind x
refuses 'an unknown set-up' 'cluster or quorum, not "x"' "$fleet" --setup x
refuses 'an unknown fault' 'restart or stall, not "x"' "$fleet" --fault x
refuses 'too few descriptors' 'the limit is 256; raise it' prlimit --nofile=256 "$fleet"

echo 'echo "Bad directive: tls-port"; exit 1' >"$work/no-tls"
refuses 'a server without TLS' 'a server built with TLS' \
    env DLOCK_TEST_SERVER="sh $work/no-tls" "$fleet" --clients 2
check "a server without TLS: shows the server's log" says 'Bad directive: tls-port'

# --------------------------------------------------------------------------------------- clean-up

in_the_middle() { grep -rqs 'fleet:0' "$home"; }
ends_early "$fleet" --clients 2

# --------------------------------------------------------------------------- a fleet that recovers

# This fleet mostly sleeps too, so it runs beside the next one.
TMPDIR=$work timeout 180 "$fleet" --clients 10 --kind busy --setup replica --fault restart \
    >"$work/busy" 2>&1 &
busy=$!

# One handshake for each client keeps the server busy for 3 s, which is twice the timeout for
# connecting. Clients that give up and connect again never recover. The server sleeps for that
# time, so the machine's speed hardly matters, and the leases leave over 15 s to spare.
run 180 "$fleet" --clients 30 --handshake-ms 100
check 'a small fleet: status 0' is "$status" 0
check 'a small fleet: survives a restart' grep -q ' restart .* met$' "$out"
check 'a small fleet: survives a stall' grep -q ' stall .* met$' "$out"
check 'a small fleet: shows its progress' says ' of 30 holders are '

needed=$(awk '$6 == "restart" { print $13 - $14 }' "$out")
check 'a small fleet: needs two handshakes for each holder' is "$needed" 60

wait "$busy"
status=$?
cp "$work/busy" "$out"
check 'busy clients and a replica: status 0' is "$status" 0
check 'busy clients and a replica: survive a restart' grep -q ' busy .* replica .* met$' "$out"
leaves_nothing 'small fleets'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
