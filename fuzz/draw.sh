#!/bin/sh
# Measures the fuzzers on faults that no list names. Changes a comparison, a "+ 1" or a check for
# NULL at random places, and prints which faults are found. FUZZ_LISTS names the lists of files to
# change: by default, fuzz/parsers.txt and fuzz/several_replies.txt.
#
#     draw.sh [NUMBER...]   only these of the places
#
# The places are numbered in a fixed random order, and FUZZ_PLACES (1-40) selects a range. Each
# fault meets the seeds first. Then the targets that reach its place share FUZZ_SECONDS (60) of
# processor time; 0 tries only the seeds. A fault may be harmless, so a miss is no failure.
#
# All faults share one build without optimization, and one is active at a time:
#
#     <, <=, >, >=       the limit moves by one
#     ==, !=             the comparison is reversed
#     + 1                it is left out
#     a check for NULL   the pointer is assumed to be valid

# shellcheck disable=SC2031 # suites.sh has its own $target in a subshell
here=$(CDPATH='' cd "$(dirname "$0")/.." && pwd) || exit 1
. "$here/tools/mutants/suites.sh"
. "$here/fuzz/found.sh"
. "$here/tests/harness/shell/load.sh"
. "$here/tests/harness/shell/numbers.sh"
. "$here/fuzz/settings.sh"
if [ "$1" = --help ]; then
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
    exit 0
fi
places=${FUZZ_PLACES:-1-40}
first=${places%%-*}
first=$(whole_number 'each end of FUZZ_PLACES' "${first:-1}" 0) || exit 2
last=$(whole_number 'each end of FUZZ_PLACES' "${places#*-}" 1) || exit 2
lists=${FUZZ_LISTS:-fuzz/parsers.txt fuzz/several_replies.txt}
seconds=$(fuzz_seconds) || exit 2
targets=${FUZZ_TARGETS:-$(ls "$here/fuzz/corpus")}
build=build/check-fuzz
work=$(mktemp -d) || exit 1
trap 'trap "" INT TERM HUP; rm -rf "$work"' EXIT # TERM may come twice
trap 'exit 130' INT TERM HUP
# Names in a report take longer than most searches.
export ASAN_OPTIONS=symbolize=0 UBSAN_OPTIONS=symbolize=0

die() {
    echo "fuzz-draw: $*" >&2
    exit 2
}

plant() {
    # shellcheck disable=SC2046,SC2086 # the names have no blanks
    LC_ALL=C awk -v first="$first" -v last="$last" -f fuzz/draw/plant.awk \
        $(sed '/^#/d; s/ .*//' $lists) >out/places && sh tools/header.sh
}

# fuzz FAULT OPTION: runs the target from its seeds.
fuzz() {
    rm -rf $build/corpus fuzz/findings
    FUZZ_FAULT=$1 FUZZ_SECONDS=0 FUZZ_FLAGS="-seed=1 -timeout=$(stretched 5) $2 ${FUZZ_FLAGS:-}" \
        sh fuzz/run.sh $build "$target" >out/said 2>&1
}

# build_targets OPTION: builds each target once, with all faults.
build_targets() {
    for target in $targets; do set -- "$@" "$build/$target"; done
    compile -O2 -c -o out/fault.o fuzz/draw/fault.c &&
        MAKEFLAGS='' make "$@" CPPFLAGS='-w -include fuzz/draw/fault.h' LDLIBS=out/fault.o
}

# Notes which places the target's seeds reach.
note_reach() {
    fuzz 0 -runs=0 || die "$target fails without a fault: $(cat out/said)"
    sed -n "s/^reached \(.*\)/\1 $target/p" "$build/$target.log" >>out/reached
}

# search TARGET...: succeeds if one of them finds the fault, and sets `how`.
search() {
    for target; do
        how="$target, seed"
        fuzz "$number" -runs=0
        has_found FUZZ_FAULT "$number" && return 0
    done
    [ "$seconds" -gt 0 ] || return 1

    # shellcheck disable=SC2086 # the names have no blanks
    [ $# -gt 0 ] || set -- $targets
    for target; do
        how="$target, mutation"
        # shellcheck disable=SC3045 # dash, bash and BusyBox have -t
        (ulimit -t $((seconds > $# ? seconds / $# : 1)) && fuzz "$number" -runs=-1)
        has_found FUZZ_FAULT "$number" && return 0
    done
    return 1
}

place "$work" && cd "$work" && rm fuzz && cp -RL "$here/fuzz" . && plant || exit 1
[ $# -eq 0 ] || only="^($(echo "$*" | tr ' ' '|')) "
grep -E "${only:-.}" out/places >out/listed || die "there is no such place in $places"
build_targets -s >out/said 2>&1 || die "the targets do not compile: $(cat out/said)"
for target in $targets; do note_reach; done

status=0
found=0
missed=0
while read -r number where change <&3; do
    reaching=$(sed -n "s/^$number //p" out/reached)
    # shellcheck disable=SC2086 # the names have no blanks
    if search $reaching; then
        found=$((found + 1))
    else
        missed=$((missed + 1))
        how=MISSED
        [ -n "$reaching" ] || how='MISSED, no seed'
    fi
    printf '%4d  %-18s %-33s %s\n' "$number" "$how" "$where" "$change"
done 3<out/listed
echo "$found found, $missed missed"
exit "$status"
