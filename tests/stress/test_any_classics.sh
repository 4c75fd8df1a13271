#!/bin/sh
# Each classic bug of any_locks.py is caught, and the correct lock that it comes from passes.
#
#     sh tests/stress/test_any_classics.sh build/debug/any
# shellcheck source=tests/stress/any.sh
. "$(dirname "$0")/any.sh"

lock="/usr/bin/python3 -S tests/stress/any_locks.py"

# long-wait finds a waiter's short lease too, but can miss it on a slow machine.
echo 'A acquires; B starts to acquire; 0.6 leases pass; A releases; B acquires
0.5 leases pass; C must wait' >"$work/waited"

# Each line: the correct lock, the lock with the bug, the scenario that catches it, the violation.
classics="Renewing RenewsAnyOwner stop-holder stale-hold
Renewing RenewsByOverwriting stop-holder foreign-release
Renewing RenewsInTwoSteps late-renewal stale-hold
Renewing RenewsByAcquiring stop-renewal stale-hold
Renewing RenewsTooLittle long-hold stale-hold
Renewing IgnoresRefusal stop-renewal stale-hold
Renewing IgnoresErrors cut-off stale-hold
Renewing TrustsLateRenewal late-renewal stale-hold
Renewing RenewsAfterFailedRelease lost-release starved
Plain ReleasesAnotherKey release starved
Plain SharesItsOwner stop-holder foreign-release
Plain ReleasesAfterBusy calm overlap
Waiting WaitsOnlyForRelease kill-holder starved
Waiting TakesTimeoutForGrant calm overlap
Waiting CountsLeaseFromCall $work/waited overlap
Waiting ProlongsWhileWaiting kill-holder stuck
Waiting ChecksAndThenSets race overlap
Waiting SetsExpiryLater cut-reply stuck"

scenarios_of() { echo "$classics" | awk -v twin="$1" '$1 == twin { print $3 }' | sort -u; }

# The runs mostly wait, so those of one family run at the same time. A bug shows only if the
# watchdog gets its turn within a part of the lease, so that lease is long.
for twin in Renewing Plain Waiting; do
    fresh_home
    echo "$classics" | sed -n "s/^$twin //p" >"$work/family"
    begin "$twin" "$lock $twin" --scenario "$(scenarios_of "$twin" | paste -s -d , -)"
    while read -r bug scenario violation; do
        begin "$bug" "$lock $bug" --lease-ms 3000 --scenario "$scenario" --patience-ms 200
    done <"$work/family"

    while read -r bug scenario violation; do
        collect "$bug"
        check "$bug: ${scenario##*/} finds $violation" caught "$scenario" "$violation"
        check "$bug: the remedy is the page's" advises "$violation"
    done <"$work/family"
    collect "$twin"
    check "$twin passes these scenarios" counts 0 "$(scenarios_of "$twin" | wc -l) passed"
    children=
    leaves_nothing "$twin"
done

conclude
