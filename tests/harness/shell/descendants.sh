#!/bin/sh
# Finds and ends the processes below a script, which reads this file with ".".

# Prints the processes that this script has started, and those that they have started.
descendants() {
    grep -s '^PPid:' /proc/[0-9]*/status | awk -F '[/ \t]+' -v script=$$ '
        { parent[$3] = $5 }
        END {
            for (process in parent) {
                for (above = parent[process]; above != script && above in parent;) {
                    above = parent[above]
                }
                if (above == script) print process
            }
        }'
}

# kill_descendants SIGNAL: they are all stopped first, because one that is still running may start
# another.
kill_descendants() {
    stopped=' ' is_new=yes
    while [ "$is_new" ]; do
        is_new=
        for process in $(descendants); do
            case $stopped in *" $process "*) continue ;; esac
            ! kill -s STOP "$process" 2>/dev/null || stopped="$stopped$process " is_new=yes
        done
    done
    # shellcheck disable=SC2086 # words
    kill -s "$1" $stopped 2>/dev/null
    # shellcheck disable=SC2086 # words
    [ "$1" = KILL ] || kill -s CONT $stopped 2>/dev/null
}
