#!/bin/sh
# The JUnit and Markdown reports of the stress programs. The cases are in summary.py.
cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh

run 120 "${CC:-cc}" -std=gnu23 -I. -fsanitize=address,undefined -fno-sanitize-recover=all \
    -o "$work/summarize" tests/stress/summarize.c stress/shared/program/*.c
check 'the test program compiles' is "$status" 0

while read -r name rule; do
    run 120 python3 tests/stress/summary.py "$work/summarize" "$work" "$name"
    check "$rule" is "$status" 0
done <<END
markup      markup, links and mentions stay text
unprintable control characters and invalid UTF-8 are shown as codes
mixtures    random mixtures of these change no structure
outcomes    each outcome has its element and its count
size        the Markdown is bounded, and the XML is complete
unfinished  an old report is replaced before the run
appending   a job summary keeps its text, and a pipe gets one report
unwritable  a file that cannot be written is an error
END

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
