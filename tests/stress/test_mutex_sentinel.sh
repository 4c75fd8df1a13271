#!/bin/sh
# stress/mutex behind sentinels: with servers of its own, which it strikes, and with the user's.
#
#     sh tests/stress/test_mutex_sentinel.sh build/mutex
#
# The program `sentinels` is beside it. A minute and a half, most of it waiting for a former master
# to follow the new one. Needs redis-server, redis-cli, openssl, timeout and /proc.
set -u

mutex=${1:?usage: sh tests/stress/test_mutex_sentinel.sh PATH-OF-MUTEX}
. tests/harness/shell/checks.sh
. tests/stress/events.sh
. tests/harness/shell/closed.sh

# json NAME VALUE, of the last --json
json() { grep -qE "\"$1\": *$2(,|\$)" "$work/json"; }

# ------------------------------------------------------------------------------- what is wrong

closed=127.0.0.1:$closed_port
for arguments in "--sentinel --url redis://$closed" '--sentinel --faults stop-server' \
    '--faults kill-master' '--replicas 1' \
    "--url redis+sentinel://$closed/name" "--url redis+sentinel://$closed"; do
    # shellcheck disable=SC2086 # several words are meant
    run 20 "$mutex" $arguments
    check "$arguments: status 2" is "$status" 2
    check "$arguments: says why" says 'mutex: '
    leaves_nothing "$arguments"
done

# -------------------------------------------------------------------------- servers of its own

# On a slow machine the first run can end before the last server has restarted.
for seconds in 30 120; do
    run 300 "$mutex" --sentinel --seconds $seconds --processes 6 --keys 3 --hold-us 10000 \
        --faults rolling-restart,kill-holder,stop-holder --json "$work/json"
    is "$status" 0 && json rolling-restart 0 || break
done
check 'a rolling restart: status 0' is "$status" 0
check 'a rolling restart: there was one' json rolling-restart '[1-9][0-9]*'
check 'a rolling restart: with a failover' json failover '[1-9][0-9]*'
check 'a rolling restart: the report names it' says ' rolling-restart'
leaves_nothing 'a rolling restart'

# Each killed waiter is replaced by a process that has missed the warning of the leading sentinel.
for seconds in 8 40; do
    run 200 "$mutex" --sentinel --seconds $seconds --hold-us 10000 --faults failover,kill-waiter \
        --json "$work/json"
    is "$status" 0 && json failover 0 || break
done
check 'starts in a failover: status 0' is "$status" 0
check 'starts in a failover: there was one' json failover '[1-9][0-9]*'
leaves_nothing 'starts in a failover'

run 120 "$mutex" --sentinel --replicas 2 --seconds 20 --faults kill-master --json "$work/json"
check 'all replicas know: status 0' is "$status" 0
check 'all replicas know: masters died' json kill-master '[1-9][0-9]*'
check 'all replicas know: nothing was forgotten' json excused 0
leaves_nothing 'all replicas know'

# --------------------------------------------------------------------------------- the user's

mkfifo "$work/orders"
"${mutex%/*}/sentinels" --tls secret <"$work/orders" >"$work/fleet" 2>&1 &
children=$!
exec 9>"$work/orders"
are_up() { [ "$(grep -c port "$work/fleet")" = 6 ]; }
check "the user's: are up" until_true 60 are_up
url=$(sed -n 1p "$work/fleet")
socket=$(sed -n 's/^master .* //p' "$work/fleet")
no_key() { [ "$(redis --no-auth-warning -a secret dbsize)" = 0 ]; }

for seconds in 4 30; do
    run 120 "$mutex" --url "$url" --seconds $seconds --processes 4 --hold-us 10000 \
        --json "$work/json"
    ! json kill-clients '[1-9][0-9]*' && ! json violations '[1-9][0-9]*' || break
done
check "the user's: status 0" is "$status" 0
check "the user's: connections were killed" json kill-clients '[1-9][0-9]*'
check "the user's: leftovers are said to be unchecked" says 'cancelled or failed acquire leaves'
check "the user's: our keys are gone" no_key
leaves_nothing "the user's"

in_the_middle() { grep -q 's: [1-9][0-9]* acquisitions' "$out"; }
has_failed_over() { [ "$(grep -c port "$work/fleet")" = 12 ]; }
start "$mutex" --url "$url" --seconds 20 --processes 4 --hold-us 10000 --faults none \
    --json "$work/json"
until_true 60 in_the_middle
echo >&9
check "the user's failover: happens" until_true 60 has_failed_over
socket=$(sed -n 's/^master .* //p' "$work/fleet" | tail -n 1)
port=$(awk '/^master / { port = $3 } END { print port }' "$work/fleet")
beat() {
    redis --no-auth-warning -a secret eval \
        "return redis.call('GET', redis.call('KEYS', '*:seen')[1])" 0
}
before=$(beat)
until_true 60 eval '! is "$(beat)" "$before"'
end INT
check "the user's failover: no violation that it does not explain" is_explained
check "the user's failover: is named" says "127.0.0.1:$port became the master in a planned failover"
check "the user's failover: our keys are gone" no_key
leaves_nothing "the user's failover"
exec 9>&-
wait "$children"
check 'sentinels: status 0' is "$?" 0
children=

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
