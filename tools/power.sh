#!/bin/sh
# Measures the power of `make stress`: how often does a default run of 10 s catch a broken lock?
# Builds the stress test with each mutant that lists the suite "mutex", and prints a table.
#
#     power.sh [option...] OBJECT...
#         --runs N        runs for each mutant (default: 10)
#         --jobs N        runs at a time (default: the number of processors)
#         --only LIST     only these mutants, comma-separated; "none" is the unchanged library
#         --help          show this text
#
# The objects are those of the stress test without link.o, which contains the library.
# It fails if a mutant is caught in less than 90 % of its runs, or if the unchanged library fails.

cd "$(dirname "$0")/.." || exit 2
. tests/support/load.sh
runs=10
jobs=$processors
only=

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
    --help) exec sed -n '2,/^$/s/^# \{0,1\}//p' tools/power.sh ;;
    -*) die "unknown option $1; see --help" ;;
    *) break ;;
    esac
    [ $# -gt 1 ] || die "$1 needs a value"
    shift 2
done
for number in "$runs" "$jobs"; do
    case $number in '' | *[!0-9]* | 0*) die '--runs and --jobs need a positive number' ;; esac
done

work=$(mktemp -d) || exit 2
running=
# shellcheck disable=SC2086 # words
trap '[ -z "$running" ] || kill $running 2>/dev/null; wait; exit 130' INT TERM HUP
trap 'rm -rf "$work"' EXIT

# mutants DIRECTORY MODE NAMES: see mutants.awk.
mutants() (
    cd "$1" || exit 1
    # shellcheck disable=SC2046 # the names have no blanks
    LC_ALL=C awk -v mode="$2" -v only="$3" -f tools/mutants.awk \
        $(find src -name '*.h' -o -name '*.lua') tests/mutants/*.txt
)

# build NAME OBJECT...: makes $work/mutex from a copy of the sources that has this mutant.
build() {
    copy=$work/$1
    mkdir -p "$copy/tests" && cp -R src tools LICENSE "$copy" &&
        cp -R tests/mutants "$copy/tests" &&
        { [ "$1" = none ] || mutants "$copy" apply "$1"; } && sh "$copy/tools/header.sh" || return
    shift
    # shellcheck disable=SC2086 # flags are words
    ${CC:-cc} -std=gnu11 -w -O2 "-I$copy" -I. $HIREDIS_CFLAGS $CFLAGS -o "$work/mutex" \
        stress/shared/servers/link.c "$@" ${HIREDIS_LIBS:--lhiredis} ${TLS_LIBS:--lssl -lcrypto} \
        -lpthread
}

# Sets `alarms` to the number of runs that failed, and `caught` to those among them in which
# exclusion, a fence or a lease was broken. A crash or an unfair queue does not count for that.
count_catches() {
    alarms=0
    started=0
    while [ $started -lt "$runs" ]; do
        batch=$((started + jobs < runs ? started + jobs : runs))
        while [ $started -lt $batch ]; do
            started=$((started + 1))
            "$work/mutex" --seconds 10 --junit "$work/xml-$started" \
                >"$work/log-$started" 2>&1 </dev/null &
            running="$running $!"
        done
        for pid in $running; do
            wait "$pid"
            status=$?
            [ $status -le 1 ] || trouble=$status
            [ $status -ne 1 ] || alarms=$((alarms + 1))
        done
        running=
        [ -z "$trouble" ] || die "a run ended with status $trouble: $(tail -qn 3 "$work"/log-*)"
    done
    caught=$(grep -lE 'name="(holders|fences|no protected|a lock) [^>]*><failure' "$work"/xml-* |
        grep -c .)
}

known="none $(mutants . check '' | awk '/ mutex( |$)/ { printf "%s ", $1 }')"
names=$(echo "${only:-$known}" | tr , ' ')
for name in $names; do
    case " $known" in *" $name "*) ;; *) die "$name is not one of: $known" ;; esac
done

trouble=
missed=
echo '| mutant | the rule that it breaks | runs that fail |'
echo '| --- | --- | --- |'
for name in $names; do
    build "$name" "$@" || die "$name cannot be built"
    count_catches
    if [ "$name" = none ]; then
        rule='The library is unchanged.'
        caught=$alarms
        [ $caught -eq 0 ] || { missed="$missed $name" && cat "$work"/log-* >&2; }
    else
        rule=$(mutants . list "$name" | sed 's/^[^ ]* *[^ ]* *//')
        [ $((10 * caught)) -ge $((9 * runs)) ] || missed="$missed $name"
    fi
    echo "| $name | $rule | $caught of $runs |"
done
[ -z "$missed" ] || { echo "power.sh: the goal was missed for:$missed" >&2 && exit 1; }
