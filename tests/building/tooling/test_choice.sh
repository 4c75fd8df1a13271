#!/bin/sh
# `make test T=NAME` and DLOCK_TEST run one test by its name: in cmocka suites, and in scripts.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh

# With an argument, the tests run side by side.
cat >"$work/suite.c" <<'END'
#include "tests/harness/side_by_side.h"
static int mark(void **state) { *state = "marked"; return 0; }
#define MARKED mark, NULL
TEST(one, MARKED) { assert_string_equal(*state, "marked"); }
TEST(one_more) { assert_null(*state); }
TEST(broken) { fail(); }
TEST(nested) { assert_null(getenv("DLOCK_TEST")); }
int main(int count, char **words) { return count > 1 ? run_side_by_side(1) : run_suite(); }
END
# shellcheck disable=SC2086 # flags are words
run 120 ${CC:-cc} -std=gnu23 -I. $HIREDIS_CFLAGS -o "$work/suite" "$work/suite.c" \
    tests/harness/test.c tests/harness/side_by_side.c tests/harness/cleanup.c \
    tests/harness/timing.c -lcmocka
check 'the sample suite compiles' is "$status" 0

# runs VARIABLE STATUS TESTS
runs() {
    for way in '' side-by-side; do
        run 60 env "$1" "$work/suite" $way
        check "cmocka $way, '$1': status $2, and runs '$3'" \
            is "$status $(sed -n 's/^\[ RUN  *\] //p' "$out" | xargs)" "$2 $3"
    done
}
runs DLOCK_TEST= 1 'one one_more broken nested'
runs DLOCK_TEST=one 0 one
runs DLOCK_TEST=broken 1 broken
runs DLOCK_TEST=nested 0 nested
runs DLOCK_LEAVE_OUT=broken,one 0 'one_more nested'
runs 'DLOCK_TEST=one*' 2 ''
check 'cmocka: a wrong name is reported' says "no test named 'one*'"

# plans NAME SUITES: the names of the suites that `make test T=NAME` would run.
plans() {
    run 60 env -u MAKEFLAGS make -n RUNNER=runner test T="$1"
    check "make test T='$1' runs $2" is \
        "$(sed -n 's/.*runner [^ ]*//p' "$out" | grep -o 'test_[a-z_]*' | sort | xargs)" "$2"
}
plans a_release_removes_the_label test_engine_many
check 'make test: names that one test' says "DLOCK_TEST='a_release_removes_the_label'"
check 'make test: builds no other suite' eval '! says test_url'
run 60 env -u MAKEFLAGS -u CFLAGS make -n -W src/dlock.h test T=a_release_removes_the_label
check 'make test: optimizes nothing after an edit in src/' \
    is "$(grep -o -- ' -O.' "$out" | sort -u)" ' -O0'
plans a_label_names_the_holder_and_nobody_else test_live_tools
plans a_job_runs_once test_cxx
plans 'a weakened test fails' test_mutants
plans test_url test_url
plans command_keep test_command_keep
check 'make test: a suite runs all its tests' eval '! says DLOCK_TEST'
plans cluster "test_command_cluster test_command_list_cluster test_engine_cluster \
test_engine_cluster_electors test_engine_cluster_moves test_engine_cluster_nodes \
test_engine_cluster_outages test_live_cluster"

run 60 env -u MAKEFLAGS make test T=a_release_removes_teh_label
check 'make test: an unknown name fails' eval "is $status 2 && says 'No test, suite or subject'"
run 60 env -u MAKEFLAGS T=cluster make -n RUNNER=runner test
check 'make test: ignores a T in the environment' says build/debug/test_url

cat >"$work/script.sh" <<'END'
. tests/harness/shell/checks.sh
sh -c 'sleep 600; true' &
check 'fails early' false
check 'passes' true
check 'nested' sh -c '[ -z "$DLOCK_TEST" ]'
(check 'in a subshell' false) >/dev/null
check 'next' true
echo 'the end'
echo "$passed passed, $failed failed"
END

# reports NAME STATUS LINES: the lines are those about results, and the mark of the script's end.
reports() {
    run 60 env DLOCK_TEST="$1" sh "$work/script.sh"
    check "script, '$1': status $2, and its report" \
        is "$status $(grep -E '^(ok|not ok|the end|[0-9]+ passed)' "$out" | paste -s -d /)" "$2 $3"
    check "script, '$1': no process is left" until_true 30 no_process
    check "script, '$1': no file is left" no_file
}
reports passes 0 'ok - passes/1 passed, 0 failed'
check 'script: an earlier failure is mentioned' says 'an earlier check has failed: fails early'
reports 'fails early' 1 'not ok - fails early/0 passed, 1 failed'
reports nested 0 'ok - nested/1 passed, 0 failed'
reports 'in a subshell' 1 'not ok - in a subshell/0 passed, 1 failed'
reports pass 2 'the end/0 passed, 0 failed/0 passed, 1 failed'
check 'script: a wrong name is reported' says "no check named 'pass'"

# A suite that includes cmocka.h itself would run all its tests, whatever the name.
check 'all suites get cmocka through test.h' \
    is "$(grep -rl '^#include <cmocka' tests)" tests/harness/test.h

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
