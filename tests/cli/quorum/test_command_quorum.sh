#!/bin/sh
# The command and its doctor on a quorum of five servers with TLS.
#
#     sh tests/cli/quorum/test_command_quorum.sh build/debug/dlock
#
# Needs redis-server, redis-cli, openssl, python3, and the program nodes next to dlock; uses only
# its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/quorum/test_command_quorum.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/nodes.sh

start_nodes --servers 5 --tls
servers=$DLOCK_URL   # only the last URL names the certificate authority
DLOCK_URL="$servers&abstain_ms=0"
abstaining="$servers&abstain_ms=86400000"
key=orders
check_actions
check_prefix "$DLOCK_URL&prefix=app:"

for options in -s '--holders 2'; do
    # shellcheck disable=SC2086 # words
    run 60 "$dlock" $options "$key" true
    check "$options: status 64" eval 'is "$status" 64 && says quorum'
done
run 60 env DLOCK_IF_HELD=inherited "$dlock" "$key" sh -c 'echo "${DLOCK_IF_HELD-unset}"'
check 'DLOCK_IF_HELD: is unset, even if it was inherited' says_only unset
run 60 "$dlock" -u "$servers" --lease 31 "$key" echo it ran
check '--lease beyond abstain_ms: refused before the command runs' \
    eval 'is "$status" 64 && says abstain_ms && ! says "it ran"'
run 60 sh -c '"$dlock" --keep 600 kept true && ! "$dlock" -n kept true'
check '--keep: the lock stays held' eval 'is "$status" 0 && says_nothing'
run 60 "$dlock" -v -n kept true
check '-v -n: no advice for C programs' eval 'says "does not wait" && ! says retry_count'
for node in 0 1 2 3 4; do ask "$node" acl setuser default -time >/dev/null; done
run 60 "$dlock" "$key" true
check 'no TIME: is named, with advice' eval 'says "allow TIME" && says "try --no-scripts"'
for node in 0 1 2 3 4; do ask "$node" acl setuser default +time >/dev/null; done
run 60 "$dlock" -u "$abstaining" "$key" true
check 'servers that have just started: status 69' eval 'is "$status" 69 && says abstain'
# shellcheck disable=SC2086 # words
run 60 "$dlock" -u $servers "$key" true
check 'URLs without quotes: status 64' eval 'is "$status" 64 && says quotes && ! says hunter2'

# --------------------------------------------------------------------------------------- doctor

ask 0 config set appendonly yes >/dev/null
run 120 "$dlock" doctor
check 'doctor: all servers count' finds ok 'quorum  *5 of 5'
check 'doctor: tries a lock on the whole quorum' grep -qE '^(ok|warning) +lock +acquired' "$out"
check 'doctor: prints no password' not says hunter2
for node in 0 1 2 3 4; do
    check "doctor: examines server $node" was_examined $node
    check 'doctor: abstain_ms=0 needs appendfsync always there' finds_at $node problem persistence
    check 'doctor: leaves no key there' has_no_test_keys $node
done
ask 2 config set appendonly yes no-appendfsync-on-rewrite yes >/dev/null
for node in 0 2; do
    ask $node config set appendfsync always >/dev/null
    ask $node config rewrite >/dev/null
done
run 120 "$dlock" doctor -s
check 'doctor: a server that keeps its data' finds_at 0 ok persistence
check 'doctor: a server that skips fsync while it saves' \
    finds_at 2 problem persistence no-appendfsync-on-rewrite
check 'doctor -s: a problem' finds problem sharing
ask 0 config set appendonly no >/dev/null
run 120 "$dlock" doctor -u "$abstaining"
check 'doctor: servers that abstain need no persistence' finds_at 1 ok persistence
check 'doctor: they do not count yet' eval 'finds_at 1 warning vote && finds problem quorum'
run 120 "$dlock" doctor -u "$DLOCK_URL unix://:hunter2@$(socket_of 1)"
check 'doctor: one server twice' finds problem 'vote .*URLs 2 and 6'
check 'doctor: an even number' finds warning 'quorum  *6 servers'

info=$(printf 'run_id:%040d\r\nuptime_in_seconds:-7200' 0)
printf 'INFO $%d\r\n%s\r\n' "${#info}" "$info" >"$work/rules"
python3 tests/cli/connection/front.py "$work/front" "$socket" "$work/rules" &
children="$children $!"
until_true 30 [ -S "$work/front" ]
run 120 "$dlock" doctor -u "$work/front?abstain_ms=30000 $work/none"
check 'doctor: a clock that was set back' finds warning 'vote .*clock was set back.* -7200'
run 120 "$dlock" doctor -u "$work/front?abstain_ms=0 $work/none"
check 'doctor: that server counts with abstain_ms=0' finds problem 'quorum  *1 of 2'

ask 0 acl setuser default -info >/dev/null
order kill 1
run 120 "$dlock" doctor
check 'doctor: a server that denies INFO' finds_at 0 problem vote
check 'doctor: a dead server' finds_at 1 warning server
check 'doctor: does not vouch for a dead server' says 'fence: not checked'
check 'doctor: counts the other three' finds warning 'quorum  *3 of 5'
run 60 "$dlock" "$key" true
check 'three of five servers grant a lock' is "$status" 0
keeps() { run 60 "$dlock" -u "$servers&abstain_ms=3000" --lease 3 --grace 0 --keep 600 long true; }
check '--keep may exceed abstain_ms' until_true 30 \
    eval 'keeps; [ "$(ask 4 pttl long)" -gt 300000 ]'
order kill 2
run 60 "$dlock" "$key" true
check 'two of five: status 69' is "$status" 69
run 120 "$dlock" doctor
check 'doctor: two of five are a problem' eval 'finds problem "quorum  *2 of 5" && is "$status" 2'
run 120 "$dlock" doctor -u "$work/none1 $work/none2 $work/none3"
check 'doctor: no server replies: status 69' is "$status" 69

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
