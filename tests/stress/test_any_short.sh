#!/bin/sh
# Each defective lock is caught by the scenario that is meant for it, and correct locks pass.
#
#     sh tests/stress/test_any_short.sh build/debug/any build/debug/any-dlock
dlock=$(realpath "${2:?the second argument is the worker, such as build/debug/any-dlock}")
. "$(dirname "$0")/any.sh"

while read -r defect scenario violation; do
    judge "$control $defect" --scenario "$scenario" --patience-ms 200
    check "$defect: $scenario finds $violation" caught "$scenario" "$violation"
    check "$defect: the remedy is the page's" advises "$violation"
done <<END
no-lock calm overlap
short full-lease overlap
any-owner stop-holder foreign-release
two-step late-release foreign-release
endless kill-holder stuck
sleepy calm starved
all-busy cut-request false-busy
all-errors calm false-error
trusting late-reply expired
END
for line in 'A      > acquire' 'server runs "SET"' 'proxy  delays that reply' 'A      < acquired'
do
    check "the timeline has: $line" says "$line"
done

judge "$workers/flock.sh" --scenario calm,kill-holder,late-reply
check 'flock passes' counts 0 '2 passed, 1 skipped'
check 'a skipped scenario is named' says 'late-reply      skipped: the lock does not use REDIS_URL'

judge "'$dlock' waiting" --scenario calm,stop-holder,late-reply
check 'dlock passes' ends 0 '3 passed'
leaves_nothing dlock

conclude
