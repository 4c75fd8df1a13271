#!/bin/sh
# Measures the fuzzers' power. Removes or shifts each bounds check of fuzz/checks.txt in turn, and
# prints which target notices that, and when.
#
#     power.sh [NAME...]   only these checks
#
# A target starts from its seeds in fuzz/corpus, and gets FUZZ_SECONDS (60). Each is built once,
# with all mutants: see tools/mutants/lists.awk. The last line is "N passed, N failed".

# shellcheck disable=SC2031 # suites.sh has its own $file and $target in subshells
here=$(CDPATH='' cd "$(dirname "$0")/.." && pwd) || exit 1
. "$here/tools/mutants/suites.sh"
. "$here/fuzz/found.sh"
. "$here/tests/harness/shell/numbers.sh"
. "$here/fuzz/settings.sh"
if [ "$1" = --help ]; then
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
    exit 0
fi
FUZZ_SECONDS=$(fuzz_seconds) || exit 2
work=$(mktemp -d) || exit 1
trap 'trap "" INT TERM HUP; rm -rf "$work"' EXIT # TERM may come twice
trap 'exit 130' INT TERM HUP
build=build/check-fuzz
# Names in a report take longer than most searches.
export ASAN_OPTIONS=symbolize=0 UBSAN_OPTIONS=symbolize=0

die() {
    echo "fuzz-power: $*" >&2
    exit 2
}

# fuzz NUMBER: runs the target with this mutant. Succeeds if it has found nothing.
fuzz() {
    rm -rf $build/corpus fuzz/findings
    # run.sh gives an input more time on a busy machine, but an endless loop must be found in time.
    DLOCK_MUTANT=$1 FUZZ_FLAGS="-timeout=15 ${FUZZ_FLAGS:-}" \
        sh fuzz/run.sh $build "$target" >out/said
}

prepare() {
    [ ! -x "$build/$target" ] || return 0
    MAKEFLAGS='' make -s "$build/$target" LDLIBS=tools/mutants/number.c >out/said 2>&1 ||
        die "$target does not compile: $(cat out/said)"
    (export FUZZ_FLAGS=-runs=0 && fuzz 0) || die "$target fails with all checks: $(cat out/said)"
}

# is_found NUMBER: prints the result if the target finds this mutant.
is_found() {
    prepare
    began=$(date +%s)
    fuzz "$1" && return 1
    took=$(($(date +%s) - began))
    grep -q 'found a bug' out/said || die "$(cat out/said)"
    has_found DLOCK_MUTANT "$1" || return 1

    printf '%-30s %-26s %-8s %3d s  %s\n' "$name" "$file" "$target" "$took" \
        "$(grep -q INITED "$build/$target.log" && echo 'by a mutation' || echo 'by a seed')"
}

place "$work" && cd "$work" && rm fuzz && cp -RL "$here/fuzz" . || exit 1
read_checks . plant "$(echo "$*" | tr ' ' ,)" >out/listed && sh tools/header.sh || exit 1
[ -s out/listed ] || die 'fuzz/checks.txt has no such check'
status=0
passed=0
failed=0
while read -r name file number _ targets <&3; do
    [ "$number" -gt 0 ] || die "$name changes more than the bodies of functions"
    for target in $targets; do
        is_found "$number" && passed=$((passed + 1)) && continue 2
    done
    printf '%-30s %-26s NOT FOUND by %s\n' "$name" "$file" "$targets"
    failed=$((failed + 1))
done 3<out/listed
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ] && [ "$status" -eq 0 ]
