#!/bin/sh
# For the tests of status, which read this file with "." after command.sh.
# shellcheck disable=SC2016,SC2034,SC2119,SC2120,SC2154

# status ARGUMENT...: the same as `run`, also while a program from `start` is running.
status() { run_beside "$dlock" status "$@"; }
matches() { grep -qE -- "$1" "$out"; }
# row KEY MODE HOLDER WAITERS: the table has this line.
row() { matches "^$1  +$2  +$3  +[0-9][0-9.dhms]+  +[0-9][0-9.dhms]+  +$4\$"; }
keys_listed() { sed '1d; s/  .*//' "$out" | tr '\n' ' '; }
# json EXPRESSION: the output is strict JSON, and the Python expression about `j` is true.
json() {
    python3 -c 'import json, sys
j = json.loads(open(sys.argv[1], "rb").read().decode("utf-8"))
sys.exit(not eval("(" + sys.argv[2] + ")"))' "$out" "$1"
}
are_metrics() { promtool check metrics <"$out" >>"$work/promtool" 2>&1; }
waiting() { until_true 30 eval 'status "$key"; says "waiting  '"$1"'"'; }

# watch_lines ARGUMENT...: starts status --watch, which writes to $lines.
lines=$work/lines
watch_lines() {
    : >"$lines"
    "$dlock" status --watch "$@" >"$lines" 2>&1 7>&- &
    watcher=$!
    children="$children $!"
}
# reports PATTERN: such a line comes.
reports() {
    wanted=$1
    until_true 60 eval 'cp "$lines" "$out" && matches "$wanted"'
}
watch_ends() { kill "$watcher" && { wait "$watcher"; is $? 143; } 2>/dev/null; }

# check_listing WHERE: the table, the details and the watch, for keys in several slots.
check_listing() {
    for key in a b c d e f; do "$dlock" --keep 600 --lease 600 "job:$key" true; done
    key=orders
    client first
    holds first
    client second
    waiting 1
    status
    check "$1: lists each lock once, in order" \
        is "$status $(keys_listed)" '0 job:a job:b job:c job:d job:e job:f orders '
    check "$1: with holder and waiters" row orders exclusive ".*:$(pid_of first) sh" 1
    check "$1: marks a finished job" row job:a exclusive '.* true \(finished\)' 0
    status --match 'job:[ab]'
    check "$1: --match" is "$(keys_listed)" 'job:a job:b '
    check "$1: names the waiter" until_true 30 \
        eval 'status orders; matches "^ +1\.  .*:$(pid_of second) sh, waits .*, alive$"'
    status --prometheus
    check "$1: metrics" eval 'are_metrics && matches "^dlock_locks 7$"'
    watch_lines
    check "$1: --watch begins with the held locks" reports "orders: held by .*, 1 waiting$"
    leaves first
    check "$1: --watch reports the next holder" reports "orders: held by .*:$(pid_of second) sh"
    leaves second
    check "$1: --watch reports a free lock" reports ' orders: free$'
}
