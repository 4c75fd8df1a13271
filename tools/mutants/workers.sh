#!/bin/sh
# For tools/mutants.sh, which reads it with ".": work that several processes share.
# shellcheck disable=SC2154 # mutants.sh sets `work` and `jobs`

program= # the test that this process waits for
workers=

# Ends what this process started, and only that. `timeout` passes the signal on to its own.
end() {
    trap '' INT TERM HUP
    [ -z "$program" ] || kill "$program" 2>/dev/null
    for worker in $workers; do
        kill "$worker" 2>/dev/null
    done
    wait
}

# claim FILE: creates the file. Of several processes that try, only one succeeds.
claim() {
    set -C
    true 2>/dev/null >"$1"
    set -- $?
    set +C
    return "$1"
}

# once FUNCTION WORD: only the first worker runs this command. All get its result.
once() {
    set -- "$1" "$2" "$work/claims/$1-$2"
    if claim "$3"; then
        if "$1" "$2"; then : >"$3.good"; else : >"$3.bad"; fi
    fi
    until [ -e "$3.good" ] || [ -e "$3.bad" ]; do
        sleep 0.1
    done
    [ -e "$3.good" ]
}

work_through() {
    workers=
    trap 'end; exit 1' INT TERM HUP
    trap - EXIT
    queue=$1
    shift
    nth=0
    while read -r line; do
        nth=$((nth + 1))
        # shellcheck disable=SC2086 # words
        ! claim "$queue.taken/$nth" || "$@" $line </dev/null
    done <"$queue"
}

# for_each FILE COMMAND...: runs the command with the words of each line, `jobs` at a time.
for_each() {
    mkdir "$1.taken"
    started=0
    while [ $((started += 1)) -le "$jobs" ]; do
        work_through "$@" &
        workers="$workers $!"
    done
    wait
    workers=
}
