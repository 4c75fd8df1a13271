#!/bin/sh
# Checks the project's workflow, and each sample workflow in the docs, with actionlint. `make lint`
# runs it.
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tests/harness/shell/pages.sh

actionlint=$(sh tools/packages/conda.sh actionlint 1.7.12) || exit 1
check 'shellcheck is there; without it actionlint skips the commands' command -v shellcheck

# shellcheck disable=SC2086 # words
awk -v work="$work" '
    /^```/ { file = "" }
    file { print >file }
    /^```ya?ml$/ { page = FILENAME; sub(/.*\//, "", page); file = work "/" page "-" FNR ".yml" }
    ' $pages
workflows=$(grep -l '^jobs:' "$work"/*.yml)
check 'the docs have workflows' [ -n "$workflows" ]

while read -r workflow; do
    run 120 "$actionlint" "$workflow"
    check "${workflow##*/}: passes actionlint" is "$status" 0
done <<END
$workflows
$(ls .github/workflows/*.yml)
END

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
