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
echo 'A acquires; B must wait' >"$work/decides"

# Each line: the correct lock, the lock with the bug, the scenario that catches it, the violation,
# and a part of the explanation.
classics="Renewing RenewsAnyOwner stop-holder stale-hold renew in one script
Renewing RenewsByOverwriting stop-holder overlap renew in one script
Renewing RenewsInTwoSteps late-renewal stale-hold renew in one script
Renewing RenewsByAcquiring stop-renewal stale-hold after that grant
Renewing RenewsTooLittle long-hold stale-hold had expired
Renewing IgnoresRefusal stop-renewal stale-hold had expired
Renewing IgnoresErrors cut-off stale-hold Trust the lock
Renewing TrustsLateRenewal late-renewal stale-hold had expired
Renewing RenewsAfterFailedRelease lost-release starved End the renewals
Plain ReleasesAnotherKey release starved A sent that
Plain SharesItsOwner stop-holder foreign-release new owner
Plain ReleasesAfterBusy calm overlap B sent that
Plain RoundsDown odd-lease overlap rounded up
Plain Stamped client-ahead client-clock B sent that
Plain TakesDisconnectForDeath cut-holder overlap was overwritten
Plain StaysBusy calm starved A keeps answering
Waiting GrantsAfterLongWait $work/decides overlap stored nothing
Waiting WaitsOnlyForRelease kill-holder starved B hangs
Waiting TakesTimeoutForGrant calm overlap stored nothing
Waiting CountsLeaseFromCall $work/waited overlap Store the whole lease
Waiting ProlongsWhileWaiting kill-holder stuck only if the acquire
Waiting ChecksAndThenSets race overlap one atomic command
Waiting SetsExpiryLater cut-reply stuck Set the expiry in"

scenarios_of() { echo "$classics" | awk -v twin="$1" '$1 == twin { print $3 }' | sort -u; }

# The runs mostly wait, so those of one family run at the same time. A bug shows only if the
# watchdog gets its turn within a part of the lease, so that lease is long.
for twin in Renewing Plain Waiting; do
    fresh_home
    echo "$classics" | sed -n "s/^$twin //p" >"$work/family"
    begin "$twin" "$lock $twin" --scenario "$(scenarios_of "$twin" | paste -s -d , -)"
    while read -r bug scenario violation cause; do
        begin "$bug" "$lock $bug" --lease-ms 3000 --scenario "$scenario" --patience-ms 200
    done <"$work/family"

    while read -r bug scenario violation cause; do
        collect "$bug"
        check "$bug: ${scenario##*/} finds $violation" caught "$scenario" "$violation"
        check "$bug: the report explains it" explains "$cause"
    done <"$work/family"
    collect "$twin"
    check "$twin passes these scenarios" counts 0 "$(scenarios_of "$twin" | wc -l) passed"
    children=
    leaves_nothing "$twin"
done

conclude
