#!/bin/sh
# What a test script kills at its end: its own processes, and no process of another suite.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh

# To the script below, this process has taken over the id of a child that ended long ago.
sleep 600 &
stranger=$!
children=$stranger

cat >"$work/script.sh" <<'END'
. tests/harness/shell/checks.sh
sleep 600 &
children="$1 $!"
children="$children $(cd "$work" && { env -i sleep 600 >&- & echo $!; })"
children="$children $(work=$work sleep 600 >&- & echo $!)"
END
run 60 sh "$work/script.sh" "$stranger"
check 'the script ends' is "$status" 0
check 'its child has ended, and so have those whose parents had left' until_true 30 no_process
check 'the process with a reused id still runs' eval "! has_exited $stranger"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
