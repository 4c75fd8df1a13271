#!/bin/sh
# The sweep cannot go blind unnoticed: each bug of any_mutants.txt fails the suite that it names.
# Only the mutated file is compiled. The other objects are those of the two suites.
#
#     sh tests/stress/test_any_mutants.sh build/debug/test_any_plan build/debug/test_any_judge
# shellcheck source=tests/stress/any.sh
. "$(dirname "$0")/any.sh"
built=${1%/*}
list=$PWD/tests/stress/any_mutants.txt
reader=$PWD/tools/mutants/lists.awk

# read_list MODE NAME: in a new copy of the sources, which the reader expects in src/.
read_list() (
    mkdir -p "$work/src" && cp -R stress/any/judge stress/any/sweep "$work/src" && cd "$work" &&
        LC_ALL=C awk -v mode="$1" -v only="$2" -f "$reader" src/*/*.c "$list"
)

# try FILE SUITE: runs the suite with the copy of that file. Fails only if it cannot be built.
try() {
    others=$(sed "s|$built/stress/any/${1%.c}.o||" "$work/$2.link")
    # shellcheck disable=SC2086 # objects and flags are words
    cc -std=gnu23 -w -I. -o "$work/suite" "$work/src/$1" $others || return
    run 60 env -u DLOCK_TEST "$work/suite" || true
}

passes() { try judge/judge.c "$1" && is "$status" 0; }
is_caught() { read_list apply "$1" && try "$2" "$3" && [ "$status" -ne 0 ]; }

read_list check '' >"$work/mutants"
check 'each text of the list occurs once' is $? 0
[ "$failed" -eq 0 ] || { conclude; exit; }

for suite in any_plan any_judge; do
    question="\$(call OBJECTS,${built##*/},test_$suite) \$(call LIBS_OF,${built##*/},test_$suite)"
    MAKEFLAGS='' make -s --no-print-directory --eval "link: ; @echo $question" link \
        >"$work/$suite.link"
    check "$suite passes without a mutant" passes $suite
done

while read -r mutant file suite; do
    check "$mutant is caught" is_caught "$mutant" "$file" "$suite"
done <"$work/mutants"

conclude
