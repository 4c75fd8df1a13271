#!/bin/sh
# The rules of tools/mutants.sh, on a project of two functions and one suite. test_make.sh checks
# how its options select among the real mutants.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
project=$work/project
mkdir -p "$project/src/base" "$project/cli" && cp -R tools "$project"
for folder in engine/any live/any mutants unit \
    harness/linked harness/live harness/model harness/proxy harness/servers; do
    mkdir -p "$project/tests/$folder"
done
cp -R tests/harness/test.* tests/harness/shell "$project/tests/harness"
cd "$project" || exit 1
(cd tests/harness && touch model/model.c live/live.c proxy/relay.c servers/none.c \
    linked/world_of_one.c)
touch tests/live/any/test_live_any.c tests/engine/any/test_any.c
# shellcheck disable=SC2016 # the script expands it
echo 'cd "$(dirname "$0")/.." && awk -f tools/header/amalgamate.awk >dlock.h' >tools/header.sh
echo '#include "dlock.h"' >tests/harness/linked/library.c
echo '#include "base/sums.h"' >src/dlock.h
cat >src/base/sums.h <<'END'
#define LIMIT 10

static int twice(int number)
{
    return number * 2;
}

static int capped(int number)
{
    if (number <= LIMIT) {
        goto done;
    }
    number = LIMIT;
done:
    return number;
}
END
cat >tests/unit/test_sums.c <<'END'
#include "dlock.h"
#include "tests/harness/test.h"
static int was_run;
TEST(it_doubles) { assert_int_equal(twice(3), 6); was_run = 1; }
TEST(it_caps) { assert_int_equal(capped(11), 10); }
TEST(it_is_second) { assert_true(was_run); }
int main(void) { return run_suite(); }
END

list=tests/mutants/list.txt
# mutant FIRST_LINE OLD NEW
mutant() { printf '%s\n    A rule.\n-   %s\n+   %s\n\n' "$@" >>"$list"; }
mutants() { run 300 sh tools/mutants.sh "$@"; }
ends() { is "$status $(tail -n 1 "$out")" "$1 $2"; }
refuses() { is "$status" 2 && says "$1"; }
first_lines() { grep '^[a-z]' tests/mutants/list.txt | paste -s -d /; }

mutant 'thrice sums' 'number * 2' 'number * 3'
mutant 'uncapped live_any sums:gone' 'number = LIMIT;' ''
mutants --check
check '--check: only the first suite has a test' refuses 'only the first suite'
sed -i 's/live_any sums:gone/sums:gone live_any/' tests/mutants/list.txt
mutants --check
check '--check: a stored test must exist' refuses 'sums has no test gone'

cp "$list" "$work/list"
sed -i 's/sums:gone/sums/' "$list"
mutant 'stale sums' 'goto done;' 'return renamed_since;'
mutants --check
check '--check: a stale replacement is named' \
    eval "refuses 'does not compile' && says 'mutant stale'"
cp "$work/list" "$list"

mutant 'higher sums:it_doubles' '#define LIMIT 10' '#define LIMIT 11'
mutants --learn
check '--learn: all are caught' ends 0 '3 passed, 0 failed'
check '--learn: adds and corrects tests' is "$(first_lines)" \
    'thrice sums:it_doubles/uncapped sums:it_caps live_any/higher sums:it_caps'

mutant 'served live_any' 'number * 2' 'number * 4'
mutant 'spins sums:it_doubles' 'return number * 2;' 'for (;;) {}'
mutants --quick --in base
check '--quick: passes, also with a mutant that spins' ends 0 '3 passed, 0 failed'
check '--quick: says that a macro is left out' says 'left out: 1, because they change more than'
check '--quick: says that a live suite is left out' says 'left out: 1, because their first suite'
mutants --quick
check '--quick: too few mutants are an error' refuses 'only 3 mutants are quick'

git init -q . && git add src && git -c user.name=a -c user.email=a@example.org commit -qm first
mutants --since HEAD
check '--since: leaves out unchanged files' ends 0 '0 passed, 0 failed'
echo >>src/base/sums.h
mutants --quick --since HEAD --only higher,served
check '--quick --since: adds a mutant that needs its own build' ends 0 '1 passed, 0 failed'

# One run with every kind of failure. The test of the cap is weakened.
sed -i 's/assert_int_equal(capped(11), 10)/assert_true(capped(11) >= 10)/' tests/unit/test_sums.c
mutant 'misplaced sums:it_caps' 'number * 2' 'number * 5'
mutant 'dependent sums:it_is_second' 'number * 2' 'number * 6'
# A watchdog ends a suite with SIGALRM, which is signal 14.
mutant 'late sums:it_doubles' 'return number * 2;' 'extern int raise(int); return raise(14);'
mutants --quick --only thrice,uncapped,misplaced,dependent,late
check 'the failures are counted' ends 1 '1 passed, 4 failed'
check 'a weakened test fails' says 'not caught: uncapped'
check 'a wrong stored test fails, and its line is named' \
    says 'CORRECT tests/mutants/list.txt:26: it_caps no longer catches it; sums does (it_doubles)'
check 'a stored test must pass without a mutant' says 'it_is_second fails alone, without a mutant'
check '--quick: the end of a time limit catches nothing' says 'sums:it_doubles did not end'

mutant 'garbled sums' 'number * 2' 'number * * 2'
mutants --only garbled,thrice
check "the compiler's error names the mutant" refuses 'mutant garbled:'
check 'no file is left' no_file

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
