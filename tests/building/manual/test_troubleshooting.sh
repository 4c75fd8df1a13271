#!/bin/sh
# The messages and the checks of doctor that the pages explain are those of the code.
# shellcheck disable=SC2016 # backticks of Markdown

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh

# quoted PAGE HEADING: what the tables have in backticks, in a first column with this heading.
quoted() {
    sed -n "/^| $2 |/,/^\$/p" "$1" | cut -d '|' -f 2 |
        grep -o '`[^`]*`' | tr -d '`'
}

# code FILE...: as one line, without comments, and with adjacent strings joined.
code() { cat "$@" | tr -s '\n ' ' ' | LC_ALL=C sed -E 's,/\* ([^*]|\*[^/])*\*/,,g; s/" "//g'; }

code src/*/*.h src/*/*/*.h cli/*/*.c >"$work/code"
quoted docs/troubleshooting.md 'the message contains' >"$work/messages"
check 'the page has messages' [ -s "$work/messages" ]
while read -r message; do
    check "a message contains: $message" grep -qF -- "$message" "$work/code"
done <"$work/messages"

# A check's name is the first string that say() gets, apart from those in the level's condition.
code cli/doctor/*.c | grep -oE '\<say\([^;]*' | sed -E 's/"[^"]*"\)//g' | cut -s -d '"' -f 2 |
    sort -u >"$work/checks"
quoted docs/command.md check | sort | diff - "$work/checks" >"$out"
check 'the page has exactly the checks of doctor' is $? 0

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
