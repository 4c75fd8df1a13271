#!/bin/sh
# Takes each recipe of the pages and of examples/ through the events of an ordinary month.
# events/recipes.py has the table. All its cells run side by side, each with its own server.
#
#     test_events.sh DLOCK IMPLEMENTATION PYTHON-PACKAGE [WORDS]
#
# The examples are in the folder of DLOCK. With WORDS, only the cells whose name has them run.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
[ $# -ge 3 ] || { sed -n 's/^#     /usage: /p' "$0" && exit 2; }

run 500 "$PWD/build/venv/bin/python" -B tests/building/manual/events/run.py "$work" "$@"
check 'the table runs to its end' is "$status" 0

while read -r result folder name; do
    verdict "$result" "$name" "$(cat "$folder/report")"
done <"$work/results"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
