#!/bin/sh
# Measures the power of `make stress`: how often does a default run of 20 s catch a broken lock?
# Builds the stress test with each bug of stress/mutex/power.txt, and prints a table.
#
#     power.sh [option...] OBJECT...
#         --runs N        runs for each bug (default: 10); twice as many for the unchanged library
#         --jobs N        runs at a time (default: three for each processor, as they mostly wait)
#         --only LIST     only these bugs, comma-separated; "none" is the unchanged library
#         --set-ups LIST  only these set-ups
#         --check         one run with the first bug of each set-up, and one without, which must
#                         exercise every situation. A run that proves too little is repeated, longer
#         --help          show this text
#
# The objects are those of build/release/mutex without link.o, which contains the library.
# If none is given, they are read from $POWER_OBJECTS.
# It fails if a bug is caught in less than 90 % of its runs, or if the unchanged library fails.

cd "$(dirname "$0")/.." || exit 2
. tests/harness/shell/load.sh
. tests/harness/shell/numbers.sh
runs=10
jobs=$((3 * processors))
only=
set_ups=
check=

die() {
    echo "power.sh: $*" >&2
    exit 2
}

while [ $# -gt 0 ]; do
    case $1 in
    --*=*)
        option=$1
        shift
        set -- "${option%%=*}" "${option#*=}" "$@"
        continue
        ;;
    --runs) runs=${2-} ;;
    --jobs) jobs=${2-} ;;
    --only) only=${2-} ;;
    --set-ups) set_ups=${2-} ;;
    --check) check=yes && shift && continue ;;
    --help) exec sed -n '2,/^$/s/^# \{0,1\}//p' tools/power.sh ;;
    -*) die "unknown option $1; see --help" ;;
    *) break ;;
    esac
    [ $# -gt 1 ] || die "$1 needs a value"
    shift 2
done
# shellcheck disable=SC2086 # words
[ $# -gt 0 ] || set -- ${POWER_OBJECTS-}
runs=$(whole_number --runs "$runs" 1) || exit 2
jobs=$(whole_number --jobs "$jobs" 1) || exit 2

work=$(mktemp -d) || exit 2
running=
# shellcheck disable=SC2086 # words
trap '[ -z "$running" ] || kill $running 2>/dev/null; wait; exit 130' INT TERM HUP
trap 'trap "" INT TERM HUP; rm -rf "$work"' EXIT # TERM may come twice

# mutants DIRECTORY MODE NAMES: see lists.awk.
mutants() (
    cd "$1" || exit 1
    # shellcheck disable=SC2046 # the names have no blanks
    LC_ALL=C awk -v mode="$2" -v only="$3" -f tools/mutants/lists.awk \
        $(find src -name '*.h' -o -name '*.lua') tests/mutants/*.txt stress/mutex/bugs.txt
)

# Prints "set-up bug flag..." for each row of the table.
rows() {
    awk -v only="$only" -v set_ups="$set_ups" -v check="$check" '
        function has(list, word) { return list == "" || index("," list ",", "," word ",") }
        function row(bug) { if (has(set_ups, name) && has(only, bug)) print name, bug flags }
        /^[a-z]/ { name = $1; flags = substr($0, length(name) + 1); count = 0; row("none") }
        /^ / { for (i = 1; i <= NF; i++) if (!check || count++ == 0) row($i) }
    ' stress/mutex/power.txt
}

# build BUG OBJECT...: makes $work/BUG/mutex from a copy of the sources that has this bug.
# Optimizing would take longer than it saves.
build() {
    copy=$work/$1
    mkdir -p "$copy/tests" "$copy/stress/mutex" && cp build/release/any-clock.so "$copy" || return
    if [ "$1" = none ]; then
        cp build/release/mutex "$copy"
        return
    fi

    cp -R src tools LICENSE "$copy" && cp -R tests/mutants "$copy/tests" &&
        cp stress/mutex/bugs.txt "$copy/stress/mutex" && mutants "$copy" apply "$1" &&
        sh "$copy/tools/header.sh" || return
    shift
    # shellcheck disable=SC2086 # flags are words
    ${CC:-cc} -std=gnu2x -w "-I$copy" -I. $HIREDIS_CFLAGS $CFLAGS -o "$copy/mutex" \
        stress/shared/servers/link.c "$@" ${HIREDIS_LIBS:--lhiredis} ${TLS_LIBS:--lssl -lcrypto} \
        -lpthread
}

# run FILE BUG FLAG...: writes "caught", "alarm", "good" or "trouble" to FILE.result. A bug is
# caught if exclusion, a fence, a lease or a call's rule was broken. A crash or an unfair queue is
# only an alarm.
# The run lasts $seconds, unless a bug makes it hang.
run() {
    file=$1
    program=$work/$2/mutex
    shift 2
    timeout -k 20 $((seconds + 200)) "$program" --seconds "$seconds" --junit "$file.xml" "$@" \
        >"$file.log" 2>&1 </dev/null &
    wait $!

    case $? in
    0) result=good ;;
    1) result=alarm ;;
    *) result=trouble ;;
    esac
    rules='holders|fences|no protected|a lock|cancels,'
    if grep -qE "name=\"($rules) [^>]*><failure" "$file.xml"; then
        result=caught
    fi
    echo $result >"$file.result"
}

# trial FILE BUG FLAG...: on a busy machine, a check may need a longer run. It never repeats an
# alarm about the unchanged library.
trial() {
    trap 'kill $! 2>/dev/null; wait; exit 130' TERM
    for seconds in 20 ${check:+40 80}; do
        if [ "$2" = none ]; then
            run "$@" ${check:+--require-exercised}
            [ "$result" = trouble ] || break
        else
            run "$@" --fail-fast
            [ "$result" != caught ] || break
        fi
    done
}

await_room() {
    while :; do
        set --
        for pid in $running; do
            if kill -0 "$pid" 2>/dev/null; then set -- "$@" "$pid"; fi
        done
        running=$*
        [ $# -ge "$jobs" ] || break
        sleep 0.2
    done
}

runs_of() {
    if [ -n "$check" ]; then
        echo 1
    elif [ "$1" = none ]; then
        echo $((2 * runs))
    else
        echo "$runs"
    fi
}

# report SET-UP BUG: prints its row. If it misses the goal, shows the runs that did, and fails.
report() {
    total=$(runs_of "$2")
    if [ "$2" = none ]; then
        wanted=good
        rule='The library is unchanged.'
        failures=$((total - $(cat "$work/$2/$1".*.result | grep -c $wanted)))
        is_met=$((failures == 0))
    else
        wanted=caught
        rule=$(mutants . list "$2" | sed 's/^[^ ]* *[^ ]* *//')
        failures=$(cat "$work/$2/$1".*.result | grep -c $wanted)
        is_met=$((10 * failures >= 9 * total))
    fi
    echo "| $1 | $2 | $rule | $failures of $total |"

    [ $is_met -eq 0 ] || return 0
    for file in "$work/$2/$1".*.result; do
        grep -q $wanted "$file" || cat "${file%.result}.log" >&2
    done
    return 1
}

# All bugs must still fit the sources, also those that this call does not plant.
bugs=$(sed -n 's/^  *//p' stress/mutex/power.txt | tr ' \n' ',,')
mutants . check "${bugs%,}" >"$work/known" || die 'a bug no longer fits the sources'
for name in $(echo "$bugs" | tr , ' '); do
    grep -q "^$name " "$work/known" || die "there is no mutant $name"
done
rows >"$work/rows"
for name in $(echo "$only,$set_ups" | tr , ' '); do
    grep -qE "(^| )$name( |\$)" "$work/rows" || die "no row has $name; see stress/mutex/power.txt"
done

while read -r set_up bug flags; do
    echo "$set_up: $bug" >&2
    if [ ! -d "$work/$bug" ] && ! build "$bug" "$@" </dev/null; then
        wait
        die "$bug cannot be built"
    fi
    for nth in $(seq "$(runs_of "$bug")"); do
        await_room
        # shellcheck disable=SC2086 # flags are words
        trial "$work/$bug/$set_up.$nth" "$bug" $flags &
        running="$running $!"
    done
done <"$work/rows"
wait
running=

missed=
echo '| set-up | bug | the rule that it breaks | runs that fail |'
echo '| --- | --- | --- | --- |'
while read -r set_up bug flags; do
    report "$set_up" "$bug" || missed="$missed $set_up:$bug"
done <"$work/rows"
[ -z "$missed" ] || { echo "power.sh: the goal was missed for:$missed" >&2 && exit 1; }
