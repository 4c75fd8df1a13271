#!/bin/sh
# DLOCK_TEST runs one test by its name: in cmocka suites of each kind, and in scripts.

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh

# The second of the three groups runs side by side.
cat >"$work/suite.c" <<'END'
#include "tests/harness/side_by_side.h"
static void one(void **state) { (void)state; }
static void one_more(void **state) { (void)state; }
static void nested(void **state) { (void)state; assert_null(getenv("DLOCK_TEST")); }
static void beside(void **state) { (void)state; }
static void broken(void **state) { (void)state; fail(); }
int main(void)
{
    const struct CMUnitTest first[] = {cmocka_unit_test(one), cmocka_unit_test(one_more)};
    const struct CMUnitTest second[] = {cmocka_unit_test(beside), cmocka_unit_test(broken)};
    const struct CMUnitTest third[] = {cmocka_unit_test(nested)};
    int failed = cmocka_run_group_tests(first, NULL, NULL);
    failed += run_side_by_side(second, COUNT(second), 1);
    return failed + cmocka_run_group_tests(third, NULL, NULL) > 0;
}
END
# shellcheck disable=SC2086 # flags are words
run 120 ${CC:-cc} -std=gnu11 -I. $HIREDIS_CFLAGS -o "$work/suite" "$work/suite.c" \
    tests/harness/choice.c tests/harness/side_by_side.c tests/harness/cleanup.c \
    tests/harness/timing.c -lcmocka
check 'the sample suite compiles' is "$status" 0

# runs NAME STATUS TESTS
runs() {
    run 60 env DLOCK_TEST="$1" "$work/suite"
    check "cmocka, '$1': status $2, and runs '$3'" \
        is "$status $(sed -n 's/^\[ RUN  *\] //p' "$out" | xargs)" "$2 $3"
}
runs '' 1 'one one_more beside broken nested'
runs one 0 one
runs beside 0 beside
runs broken 1 broken
runs nested 0 nested
runs 'one*' 2 ''
check 'cmocka: a wrong name is reported' says "no test named 'one*'"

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
check 'all suites get cmocka through choice.h' \
    is "$(grep -rl '^#include <cmocka' tests)" tests/harness/choice.h

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
