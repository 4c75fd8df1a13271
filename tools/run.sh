#!/bin/sh
# Runs test suites and counts their results. Most suites spend their time waiting, so three run at a
# time for each processor.
#
#     run.sh [-s title] directory [step] suite... [step suite...]...
#
# A suite is one argument: a program or a script, followed by its own arguments. It reports as
# cmocka does, or in a line "N passed, N failed". A suite fails if it exits with an error, reports
# nothing, or skips a test. A suite "NAME: command" has that name, and if it reports nothing, its
# exit status counts as one test. For a test that cannot run here, a suite prints
# "left out: TEST: reason". These lines are shown and counted, and that test may be skipped.
#
# A step is an option and 'NAME VARIABLE=value...'. The suites after it get these variables, and
# their logs are in directory/NAME. A table at the end shows the times of each step.
#
#     --waiting     the suites mostly wait; they start in the order in which they are given
#     --computing   they run beside those, at a low priority, one for each processor
#     --before      no suites: 'NAME START PID' adds a row for the work that the process PID
#                   has waited for since START, in seconds since 1970
#
# Its output is kept in directory/NAME.log; the failures in it are shown. The last line is
# "N passed, N failed", and the line before it names the suites that failed, if any. With -s there
# is only one line for all suites that pass, which begins with the title.
#
# TEST_JOBS is the number of suites that run at a time. TEST_LIMIT is the time limit of each, in
# seconds: by default 600, or 3600 at a low priority, and more on a loaded machine.

# shellcheck source=tests/harness/shell/load.sh
. "$(dirname "$0")/../tests/harness/shell/load.sh"
# shellcheck source=tests/harness/shell/leaks.sh
. "$(dirname "$0")/../tests/harness/shell/leaks.sh"
# shellcheck source=tests/harness/shell/numbers.sh
. "$(dirname "$0")/../tests/harness/shell/numbers.sh"

title=
if [ "$1" = -s ]; then
    title=$2
    shift 2
fi
directory=$1
shift
mkdir -p "$directory" || exit 1
jobs=$(whole_number TEST_JOBS "${TEST_JOBS:-$((3 * processors))}" 1) || exit 2
[ -z "$TEST_LIMIT" ] || TEST_LIMIT=$(whole_seconds TEST_LIMIT "$TEST_LIMIT" 1) || exit 2
# The suites read these two, and would take an empty one for 0.
[ -n "$DLOCK_SEED" ] || unset DLOCK_SEED
[ -n "$DLOCK_SEEDS" ] || unset DLOCK_SEEDS
[ -z "$DLOCK_SEED" ] || DLOCK_SEED=$(whole_seed DLOCK_SEED "$DLOCK_SEED") || exit 2
[ -z "$DLOCK_SEEDS" ] || DLOCK_SEEDS=$(whole_number DLOCK_SEEDS "$DLOCK_SEEDS" 0) || exit 2
work=$(mktemp -d) || exit 1
: >"$work/counts" # for each suite: passed, failed, step, start, end, processor seconds
: >"$work/steps"
: >"$work/left-out"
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
         /^left out: / { excused = $3 }
         /\[  SKIPPED \]/ && $NF ":" == excused { failed--; excused = "" }
         /^[0-9]+ passed, [0-9]+ failed$/ { passed += $1; failed += $3 }
         END { print passed + 0, failed < 0 ? 1 : failed + 0 }' "$1"
}

# The log without what passed: lines of scripts, also of a script that a failed check has run; of
# cmocka whole tests, and what it counts.
without_passes() {
    awk '/\[ RUN / { printf "%s", held; held = "" }
         /\[       OK \]/ { held = ""; next }
         !/^((    \| )?ok |\[==========\]|\[  PASSED  \])/ { held = held $0 "\n" }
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
    printf %s "${variables:+$variables }"
}

# The processor time between the two reports of `times` in this file, for child processes.
processor_seconds() {
    awk -F '[ms]' 'NR % 2 == 0 { used = 60 * ($1 + $3) + $2 + $4 - used }
        END { printf "%.1f", used }' "$1"
}

# report STATUS SECONDS: of the suite $program.
report() {
    # shellcheck disable=SC2046 # two words
    set -- "$1" "$2" $(count "$log")
    [ -z "$is_command" ] || [ $(($1 + $3 + $4)) -ne 0 ] || set -- "$1" "$2" 1 0
    used=$(processor_seconds "$work/$number/times")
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
    echo "$3 $failed ${step:--} $began $((began + $2)) $used" >>"$work/counts"
    [ -n "$title" ] || printf "%-$((${#step} ? 36 : 23))s %s passed, %s failed, %s s%s\n" \
        "$name" "$3" "$failed" "$2" "${step:+, processor $used s}$why"
    grep -aE '^([^ :][^:]*: )?left out: [^:]*: ' "$log" | tee -a "$work/left-out"
    if [ "$failed" -ne 0 ]; then
        echo "$name" >>"$work/failed"
        [ -z "$title" ] || echo "$title: $name: $failed failed$why"
        without_passes "$log" | sed 's/^/    /'
        ! leak_check_has_failed <"$log" ||
            echo '    the check for leaks needs ptrace; to skip it, set LSAN_OPTIONS=detect_leaks=0'
        echo "    the whole log: $log"
        echo "    the load of the machine: $(load) on $processors processors"
        echo "    to repeat it alone: $(settings)$program"
    fi
}

# perform SUITE: runs it as a suite of $step, and reports.
perform() {
    program=$1
    name=$(basename "${program%% *}" .sh)
    is_command=
    case $name in *:) is_command=yes name=${name%:} program=${program#*: } ;; esac
    case ${program%% *} in *.sh) program="sh $program" ;; esac
    name=${step:+$step/}$name
    log=$directory/$name.log
    limit=${TEST_LIMIT:-$(stretched "$patience")}
    began=$(date +%s)
    times >"$work/$number/times"
    # shellcheck disable=SC2086 # words
    env $variables $priority timeout -k 30 "$limit" $program >"$log" 2>&1 </dev/null &
    running=$!
    wait "$running"
    status=$?
    running=
    times >>"$work/$number/times"
    show "$(report "$status" $(($(date +%s) - began)))"
}

# labour KIND ARGUMENT...: takes one suite of that kind after the other that nobody has taken yet.
labour() {
    trap end INT TERM HUP
    trap - EXIT
    running='' number=0 kind=--waiting step='' variables='' priority='' patience=600 wanted=$1
    [ "$wanted" != --computing ] || priority='nice -n 15' patience=3600
    shift
    while [ $# -gt 0 ]; do
        number=$((number + 1))
        case $1 in
        --*)
            kind=$1 step=${2%% *} variables=${2#"${2%% *}"} variables=${variables# }
            shift
            ;;
        *) [ "$kind" != "$wanted" ] || ! mkdir "$work/$number" 2>/dev/null || perform "$1" ;;
        esac
        shift
    done
}

# hire COUNT KIND ARGUMENT...: starts workers.
hire() {
    workers=$1
    shift
    while [ "$workers" -gt 0 ]; do
        labour "$@" &
        running="$running $!"
        workers=$((workers - 1))
    done
}

# work_before NAME START PID: a line like those of the counts.
work_before() {
    awk -v step="$1 $2 $(date +%s)" -v ticks="$(getconf CLK_TCK)" \
        '{ sub(/.*\) /, ""); print 0, 0, step, ($14 + $15) / ticks }' "/proc/$3/stat"
}

total=0
while_reading= # the option whose value comes next
for argument; do
    # shellcheck disable=SC2086 # three words
    case $while_reading$argument in
    --waiting | --computing | --before) while_reading="$argument " && continue ;;
    '--before '*) work_before $argument >>"$work/steps" ;;
    '--'*' '*) mkdir -p "$directory/${argument%% *}" || exit 1 ;;
    --*) echo "run.sh: unknown option $argument" >&2 && exit 2 ;;
    *) total=$((total + 1)) ;;
    esac
    while_reading=
done

show ''
hire "$jobs" --waiting "$@"
hire "$processors" --computing "$@"
wait
running=
printf %s "$erase"
sort -s -n -k 4,4 "$work/steps" "$work/counts" | awk -f "$(dirname "$0")/make/steps.awk"

counted=$(awk '{ passed += $1; failed += $2 }
    END { print passed + 0, failed + 0, NR }' "$work/counts")
# shellcheck disable=SC2086 # three words
set -- "$total" $counted
[ "$4" -eq "$1" ] || set -- "$1" "$2" $(($3 + $1 - $4))
[ ! -s "$work/left-out" ] || echo "${title:+$title: }$(grep -c . "$work/left-out") left out"
[ -n "$title" ] || [ ! -f "$work/failed" ] ||
    echo "failed: $(paste -s -d ' ' "$work/failed"); the logs are in $directory"
echo "${title:+$title: }$2 passed, $3 failed"
[ "$3" -eq 0 ] && [ "$2" -gt 0 ]
