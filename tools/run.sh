#!/bin/sh
# Runs test suites and counts their results. Most suites spend their time waiting, so three run at a
# time for each processor.
#
#     run.sh [-s title] directory suite...
#
# A suite is one argument: a program or a script, followed by its own arguments. It reports as
# cmocka does, or in a line "N passed, N failed". A suite fails if it exits with an error, reports
# nothing, or skips a test.
#
# Its output is kept in directory/NAME.log; the failures in it are shown. The last line is
# "N passed, N failed", and the line before it names the suites that failed, if any. With -s there
# is only one line for all suites that pass, which begins with the title.
#
# TEST_JOBS is the number of suites that run at a time. TEST_LIMIT is the time limit of each, in
# seconds: by default 600, and more on a loaded machine.

. "$(dirname "$0")/../tests/support/load.sh"

title=
if [ "$1" = -s ]; then
    title=$2
    shift 2
fi
directory=$1
shift
mkdir -p "$directory" || exit 1
jobs=${TEST_JOBS:-$((3 * processors))}
for number in "$jobs" "${TEST_LIMIT:-600}"; do
    case $number in
    *[!0-9]* | 0*)
        echo "run.sh: TEST_JOBS and TEST_LIMIT must be positive numbers, not '$number'" >&2
        exit 2
        ;;
    esac
done
total=$#
work=$(mktemp -d) || exit 1
: >"$work/counts"
erase= # in a terminal: what removes the progress line
[ ! -t 1 ] || [ "$TERM" = dumb ] || erase=$(printf '\r\033[K')
running= # whom this shell waits for: its workers, or a worker's program

# Whoever is told to end passes it on and waits: the programs stop their servers, and tidy up.
end() {
    trap '' INT TERM HUP
    # shellcheck disable=SC2086 # words
    [ -z "$running" ] || kill $running 2>/dev/null
    wait
    exit 130
}
trap end INT TERM HUP
trap 'rm -rf "$work"' EXIT

# The log in, what passed and what failed out. Of the tests that cmocka announced, those have passed
# that it calls OK; the others have failed, never ran because of a crash, or were skipped. It may
# name the group before it announces. Tests that nobody announced are a failure: there may be more.
count() {
    awk '/^\[==========\] (.*: )?Running [0-9]+ test\(s\)/ {
             sub(/ test\(s\).*/, ""); failed += $NF }
         /\[       OK \]/ { passed++; failed-- }
         /^[0-9]+ passed, [0-9]+ failed$/ { passed += $1; failed += $3 }
         END { print passed + 0, failed < 0 ? 1 : failed + 0 }' "$1"
}

# The log without what passed: lines of scripts; of cmocka whole tests, and what it counts.
without_passes() {
    awk '/\[ RUN / { printf "%s", held; held = "" }
         /\[       OK \]/ { held = ""; next }
         !/^(ok |\[==========\]|\[  PASSED  \])/ { held = held $0 "\n" }
         END { printf "%s", held }' "$1"
}

# show TEXT: in one write, because other workers print too. In a terminal the progress follows.
show() {
    printf '%s' "$erase${1:+$1
}${erase:+$(grep -c . "$work/counts") of $total suites }"
}

# The settings that a suite needs to run alone as it ran here.
settings() {
    env | grep -E '^(DLOCK_SEEDS|DLOCK_TEST_SERVER|LD_LIBRARY_PATH|[A-Z]*SAN_OPTIONS)=' |
        tr '\n' ' '
}

# report NAME STATUS SECONDS: of the suite $program.
report() {
    name=$1
    log=$directory/$name.log
    # shellcheck disable=SC2046 # two words
    set -- "$2" "$3" $(count "$log")
    why=
    if [ "$1" -eq 124 ] || { [ "$1" -eq 137 ] && [ "$2" -ge "$limit" ]; }; then
        why=", stopped by its time limit of $limit s (TEST_LIMIT)"
    elif [ "$1" -eq 142 ]; then
        why=', stopped by its own time limit'
    elif [ "$1" -gt 128 ]; then
        why=", ended by signal $(($1 - 128))"
    elif [ "$1" -ne 0 ] && [ "$4" -eq 0 ]; then
        why=", exit status $1"
    elif [ $(($3 + $4)) -eq 0 ]; then
        why=', no test ran'
    fi
    failed=$4
    [ -z "$why" ] || failed=$((failed + 1))
    repeated=$(grep -c 'the test is repeated$' "$log") &&
        why="$why, $repeated repeated after a stall"
    echo "$3 $failed" >>"$work/counts"
    [ -n "$title" ] ||
        printf '%-23s %s passed, %s failed, %s s%s\n' "$name" "$3" "$failed" "$2" "$why"
    if [ "$failed" -ne 0 ]; then
        echo "$name" >>"$work/failed"
        [ -z "$title" ] || echo "$title: $name: $failed failed$why"
        without_passes "$log" | sed 's/^/    /'
        echo "    the whole log: $log"
        echo "    the load of the machine: $(load) on $processors processors"
        echo "    to repeat it alone: $(settings)$program"
    fi
}

# Takes one program after the other that nobody has taken yet.
labour() {
    trap end INT TERM HUP
    trap - EXIT
    running=
    number=0
    for program; do
        number=$((number + 1))
        mkdir "$work/$number" 2>/dev/null || continue
        name=$(basename "${program%% *}" .sh)
        case ${program%% *} in *.sh) program="sh $program" ;; esac
        limit=${TEST_LIMIT:-$(stretched 600)}
        began=$(date +%s)
        # shellcheck disable=SC2086 # words
        timeout -k 30 "$limit" $program >"$directory/$name.log" 2>&1 </dev/null &
        running=$!
        wait "$running"
        status=$?
        running=
        show "$(report "$name" "$status" $(($(date +%s) - began)))"
    done
}

show ''
while [ "$jobs" -gt 0 ]; do
    labour "$@" &
    running="$running $!"
    jobs=$((jobs - 1))
done
wait
printf %s "$erase"

counted=$(awk '{ passed += $1; failed += $2 }
    END { print passed + 0, failed + 0, NR }' "$work/counts")
# shellcheck disable=SC2086 # three words
set -- "$#" $counted
[ "$4" -eq "$1" ] || set -- "$1" "$2" $(($3 + $1 - $4))
[ -n "$title" ] || [ ! -f "$work/failed" ] ||
    echo "failed: $(paste -s -d ' ' "$work/failed"); the logs are in $directory"
echo "${title:+$title: }$2 passed, $3 failed"
[ "$3" -eq 0 ] && [ "$2" -gt 0 ]
