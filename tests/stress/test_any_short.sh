#!/bin/sh
# Each defective lock is caught by the scenario that is meant for it, and correct locks pass.
#
#     sh tests/stress/test_any_short.sh build/debug/any build/debug/any-dlock
dlock=$(realpath "${2:?the second argument is the worker, such as build/debug/any-dlock}")
. "$(dirname "$0")/any.sh"

judge "$control no-lock" --scenario calm
check 'no-lock: calm finds overlap' caught calm overlap
check 'no-lock: without evidence there is no remedy' eval '! says remedy'

while read -r defect scenario violation cause; do
    judge "$control $defect" --scenario "$scenario" --patience-ms 200
    check "$defect: $scenario finds $violation" caught "$scenario" "$violation"
    check "$defect: the report explains it" explains "$cause"
done <<END
short full-lease overlap Store the whole lease
any-owner stop-holder foreign-release delete in one script
two-step late-release foreign-release delete in one script
endless kill-holder stuck Set the expiry in
sleepy calm starved B hangs
all-busy cut-request false-busy Report failures
all-errors calm false-error Report it as busy
trusting late-reply expired Read the clock
END
for line in 'A      > acquire' 'server runs for A: "SET"' 'proxy  delays that reply' \
    'A      < acquired'
do
    check "the timeline has: $line" says "$line"
done

judge "$workers/flock.sh" --scenario calm,kill-holder,late-reply
check 'flock passes a short run' counts 0 '2 passed, 1 skipped'
check 'a skipped scenario is named' says 'late-reply      skipped: the lock does not use REDIS_URL'

judge "'$dlock' waiting" --scenario calm,stop-holder,late-reply
check 'dlock passes a short run' ends 0 '3 passed'
leaves_nothing dlock

conclude
