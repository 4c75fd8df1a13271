#!/bin/sh
# The controls with all stories. They mostly wait, so they run at the same time.
#
#     sh tests/stress/test_any.sh build/debug/any build/debug/any-dlock
dlock=$(realpath "${2:?the second argument is the worker, such as build/debug/any-dlock}")
. "$(dirname "$0")/any.sh"

# with RESULT: the scenarios that had it. What the storm finds is a matter of chance.
with() { sed -n "/^storm/d; s/^\([a-z-]*\)  *$1.*/\1/p" "$out" | paste -s -d ' ' -; }

fresh_home
begin trusting "$control trusting" --scenario stories
begin flock "$workers/flock.sh"
begin dlock "'$dlock' waiting" --scenario stories
begin redlock "$control none" --quorum 3 "$roomy"
shared_home=$home

while read -r defect scenario violation cause; do
    judge "$control $defect" --quorum 3 "$roomy" --scenario "$scenario" --patience-ms 200
    check "$defect: $scenario finds $violation" caught "$scenario" "$violation"
    check "$defect: the report explains it" explains "$cause"
done <<END
unanimous dead-minority starved
patient slow-minority starved
trusting late-minority expired Read the clock
unanimous cut-minority starved
all-busy dead-majority false-busy Report failures
reachable split-brain overlap 1 of 3 servers
reachable live-minority overlap 1 of 3 servers
forgetful restart-bare empty-vote its uptime
one-vote clock-one overlap 1 of 3 servers
absolute clock-skew overlap
untidy partial-fail starved while acquiring
END

# If B is killed in the middle of an attempt, its keys stay too. Then even D cannot get the lock.
judge "$control endless" --quorum 3 "$roomy" --scenario partial-kill --patience-ms 200
is_blocked() { caught partial-kill starved || caught partial-kill stuck; }
check 'endless: partial-kill finds starved or stuck' is_blocked

judge "'$dlock'" --quorum 3 --scenario dead-minority,restart-bare,partial-fail
check 'dlock passes on a quorum' counts 0 '3 passed'
leaves_nothing 'a quorum'
home=$shared_home

collect trusting
check 'trust in a late reply is caught' caught late-reply expired
check 'and nothing else is blamed on that lock' is "$(with violated)" 'late-reply stop-acquire'
check 'each way to lose a lease takes effect, and is counted separately' \
    is "$(with unavoidable)" 'lose-server eviction clock-forward lossy-failover'
check 'a lock without a fence skips the test of fences' is "$(with skipped)" lose-fence

collect flock
check 'flock passes' counts 0 '9 passed, 48 skipped'
check 'the verdict says what it covers' grep -q '^verdict: good.*did not use REDIS_URL' "$out"
check 'the sweep is part of the default run' says 'sweep-release   skipped: the lock does not use'
check 'a lock without a lease is not blamed' says 'stop-holder     skipped: the lock did not expire'

collect dlock
check 'dlock passes' ends 0 'verdict: good: no violation in 47 runs'
check 'and skips nothing' is "$(grep -cE 'skipped|not proven' "$out")" 0
check 'a call that outlasts an outage is named' says 'outage          passed: A still waited after'
check 'its own channels are no keyspace notifications' eval '! says notifications'

collect redlock
check 'a sound Redlock passes' counts 0 '57 passed, 3 unavoidable, 1 skipped'
check 'the report says that the sweep was left out' says 'that needs --scenario sweep'
check 'and a restart excuses nothing on a quorum' \
    is "$(with unavoidable)" 'eviction clock-forward clock-bare'

children=
leaves_nothing 'all runs'
conclude
