#!/bin/sh
# What run.sh makes of what programs say and of how they end: a test that failed, was skipped
# or never ran must not pass for one that passed.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh

# counted WHAT LAST_LINE STATUS TEXT: run.sh says so of a program that prints the text.
counted() {
    printf 'cat <<END\n%s\nEND\nexit %s\n' "$4" "$3" >"$work/program.sh"
    run 60 sh tools/run.sh "$work/log" "$work/program.sh"
    check "$1: $2" is "$(tail -n 1 "$out")" "$2"
    check "$1: status" is "$status" "$(case $2 in *' 0 failed') echo 0 ;; *) echo 1 ;; esac)"
}

counted 'tests that are left out' '1 passed, 0 failed' 0 'left out: one: it needs Redis 7
armhf: left out: other: qemu cannot run it
1 passed, 0 failed'
check 'tests that are left out: are named' says 'left out: one: it needs Redis 7'
check 'tests that are left out: are counted' grep -qx '2 left out' "$out"

# cmocka 1.1.7 names the group of tests before "Running", 1.1.5 does not.
for group in '' 'tests: ' '3 more tests: '; do
    head="[==========] ${group}Running 2 test(s)."
    tail="[==========] ${group}2 test(s) run."
    first='[ RUN      ] one
[       OK ] one
[ RUN      ] other'
    counted "cmocka, '$group'" '2 passed, 0 failed' 0 "$head
$first
[       OK ] other
$tail
[  PASSED  ] 2 test(s)."
    counted "cmocka, '$group', one failed" '1 passed, 1 failed' 1 "$head
$first
[  FAILED  ] other
$tail
[  PASSED  ] 1 test(s)."
    counted "cmocka, '$group', one skipped" '1 passed, 1 failed' 0 "$head
$first
[  SKIPPED ] other
$tail
[  PASSED  ] 1 test(s)."
    for excuse in other:0 another:1; do
        counted "cmocka, '$group', ${excuse%:*} left out" "1 passed, ${excuse#*:} failed" 0 "$head
$first
left out: ${excuse%:*}: needs Redis 7
[  SKIPPED ] other
$tail
[  SKIPPED ] other"
    done
    counted "cmocka, '$group', ended in the middle" '1 passed, 2 failed' 139 "$head
$first"
done

counted 'tests that nobody announced' '2 passed, 1 failed' 0 "$first
[       OK ] other"
counted 'a script' '7 passed, 0 failed' 0 'ok - this
7 passed, 0 failed'
counted 'a script, some failed' '7 passed, 2 failed' 1 'not ok - this
7 passed, 2 failed'
counted 'a script in a script' '0 passed, 1 failed' 1 'not ok - outer
    | ok - inner
    | not ok - cause
0 passed, 1 failed'
check 'a script in a script: only its failures are shown' eval 'says cause && ! says inner'
counted 'a script that ends badly all the same' '7 passed, 1 failed' 3 '7 passed, 0 failed'
counted 'nothing was said' '0 passed, 1 failed' 0 ''

echo 'exec sleep 1000' >"$work/hangs.sh"
run 60 env TEST_LIMIT=1 DLOCK_SEEDS=7 sh tools/run.sh "$work/log" "$work/hangs.sh one"
check 'a suite that hangs: status 1' is "$status" 1
check 'a suite that hangs: names the limit' says 'stopped by its time limit of 1 s'
check 'a suite that hangs: names the load' grep -qE 'load of the machine: [0-9.]+ on [0-9]+ ' "$out"
check 'a suite that hangs: says how to repeat it' \
    grep -q "repeat it alone: .*DLOCK_SEEDS=7 .*sh $work/hangs.sh one\$" "$out"

echo 'echo 1 passed, 0 failed' | tee "$work/one.sh" >"$work/other.sh"
both="sh tools/run.sh $work/log $work/one.sh $work/other.sh"
run 60 sh -c "TERM=xterm TEST_JOBS=1 script -qec '$both' /dev/null </dev/null"
check 'a terminal: shows the progress, and erases it' says "1 of 2 suites $(printf '\r\033[K')"
check 'a terminal: ends with the count' says "$(printf '\033[K')2 passed, 0 failed"
run 60 sh -c "$both"
check 'no terminal: no progress' eval '! says " of 2"'
for setting in TEST_JOBS=0 TEST_JOBS=many TEST_LIMIT=-1; do
    run 60 sh -c "$setting $both"
    check "$setting: is refused" eval "is $status 2 && says 'takes a whole number from 1 '"
done

# --- steps ---

cat >"$work/tell.sh" <<'END'
echo "$1 $(nice) $COLOUR" >>"$(dirname "$0")/told"
END
cat >"$work/spin.sh" <<'END'
trap 'exit 0' XCPU
ulimit -S -t 1
while :; do :; done
END
echo "sleep 2; sh $work/tell.sh slow" >"$work/slow.sh"
run 60 sh tools/run.sh "$work/log" --before "earlier $(($(date +%s) - 100)) $$" \
    --waiting 'red COLOUR=red' "$work/one.sh" "slow: $work/slow.sh" "tell: $work/tell.sh waits" \
    --computing busy "spin: $work/spin.sh" "tell: $work/tell.sh computes" 'fails: false'
check 'steps: a command counts as one test' is "$status $(tail -n 1 "$out")" '1 5 passed, 1 failed'
check 'steps: a failure names its step' says "failed: busy/fails; the logs"
check 'steps: each has its own logs' [ -f "$work/log/red/tell.log" -a -f "$work/log/busy/tell.log" ]
check 'steps: a variable is for its own step, and computing has a low priority' \
    is "$(sort "$work/told" | xargs)" \
    "computes $(nice -n 15 nice) slow $(nice) red waits $(nice) red"

# row STEP CONDITION: about the step's passed, failed, wall and processor in the table.
row() {
    awk -v step="$1" "\$1 == step { passed = \$2; failed = \$3; wall = \$6; processor = \$8
        found = $2 } END { exit !found }" "$out"
}
check 'the table: waiting takes no processor time' \
    row red 'passed == 3 && wall >= 2 && processor == 0'
check 'the table: computing does' row busy 'passed == 2 && failed == 1 && processor == 1'
check 'the table: the work before the queue' row earlier 'wall >= 100'
check 'the table: the total' row total 'passed == 5 && wall >= 102 && processor >= 1'
run 60 sh tools/run.sh "$work/log" --quickly "$work/one.sh"
check 'an unknown option is refused' eval "is $status 2 && says 'unknown option --quickly'"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
