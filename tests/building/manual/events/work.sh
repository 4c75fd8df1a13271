#!/bin/sh
# Stands for the user's program. It works until the test opens the gate ../work. After TERM it
# cleans up until the test opens ../cleanup, and exits with CUT_STATUS. The file lock on ../resource
# is a witness that knows nothing of dlock.

note() { echo "$1" >>notes; }
clean_up() {
    trap '' TERM
    note 'cleans up'
    flock -s ../cleanup true 8>&-
    exit "$CUT_STATUS"
}
trap clean_up TERM

exec 8>>../resource
flock -n 8 || note overlaps
flock -s ../work true 8>&- &
note 'begins as a command'
wait $! || clean_up
note finishes
