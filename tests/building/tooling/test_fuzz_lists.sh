#!/bin/sh
# Each file that reads a reply or scans text is in one of the fuzzers' lists, so that a new parser
# is not forgotten. This builds nothing.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh

replies='dlocki_reply\>|[>.]reply\>|redisReader|dlocki_link_receive|>receive\>|greeting\.bytes'
own_scanners='dlocki_(info_value|number|part_next|strip|seek|classify)'
scanners="$own_scanners|strstr|sscanf|strto[a-z]+|ato[il]"
sed '/^#/d; s/ .*//' fuzz/parsers.txt fuzz/several_replies.txt fuzz/other_readers.txt \
    >"$work/listed"

# unlisted FOLDER...
unlisted() {
    grep -rlE --include='*.[ch]' "$replies|\<($scanners)\(" "$@" | grep -vxFf "$work/listed"
}

absent() {
    while read -r file; do
        [ -f "$file" ] || echo "$file"
    done <"$work/listed"
}

# The library's files that take a reply apart, although no share of them must be reached.
excused_parsers() {
    sed -n 's/^\(src[^ ]*\).*/\1/p' fuzz/other_readers.txt |
        xargs grep -lE "\<$own_scanners\(|(cmp|strstr|strlen)\(.*reply"
}

# A failed check shows the files in $out.
unlisted src cli >"$out"
check 'each file that parses is in fuzz/parsers.txt or another list' [ ! -s "$out" ]
excused_parsers >"$out"
check 'fuzz/other_readers.txt has no parser of the library' [ ! -s "$out" ]
absent >"$out"
check 'each listed file exists' [ ! -s "$out" ]

mkdir "$work/new"
cp src/net/reuse/resume.h src/net/reuse/redial.h "$work/new"
check 'new parsers are noticed' is "$(unlisted "$work/new" | grep -c .)" 2

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
