#!/bin/sh
# For the tests of stress/any, which read it with ".". Their first argument is the program.
set -u

any=$(realpath "${1:?the first argument is the program, such as build/debug/any}")
cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh
workers=stress/any/workers
control=$workers/control.sh
# On a quorum the control waits a fifth of its lease for a reply, which a busy machine must meet.
# shellcheck disable=SC2034 # for the scripts that read this one
roomy=--lease-ms=1500

# judge WORKER OPTION...: a short lease keeps it quick, and it may grow to 51 s on a slow machine.
judge() {
    run 500 "$any" --lease-ms 400 --attempts 8 --lock "$@"
}

# begin NAME WORKER OPTION...
begin() {
    name=$1
    shift
    TMPDIR=$home "$any" --lease-ms 600 --attempts 8 --lock "$@" >"$work/$name.out" 2>&1 &
    echo $! >"$work/$name.pid"
    children="$children $!"
}

collect() {
    wait "$(cat "$work/$1.pid")"
    status=$?
    cp "$work/$1.out" "$out"
}

# ends STATUS TEXT
ends() { is "$status" "$1" && says "$2"; }

# counts STATUS TOTALS: the line after the verdict has these totals, and no others.
counts() {
    is "$status" "$1" && is "$(sed -n '/^verdict: /{ n; s/.*: //p; q; }' "$out")" "$2"
}

# caught SCENARIO VIOLATION
caught() { is "$status" 1 && grep -q "^$1  *violated: .*$2" "$out" && says "JUDGE  $2: "; }

# explains TEXT: the facts below a finding, or its remedy, have this text.
explains() { grep -E '^( {17}|usual remedy: )' "$out" | grep -qF -- "$1"; }

conclude() {
    echo "$passed passed, $failed failed"
    [ "$failed" -eq 0 ]
}
