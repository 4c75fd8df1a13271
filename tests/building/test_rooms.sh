#!/bin/sh
# dlock.h is one file of many rooms, each of which uses only those before it. C sees to that for
# functions, as long as none is declared ahead; this sees to the rest.

cd "$(dirname "$0")/../.." || exit 1
. tests/support/checks.sh

# none WHAT LINES: there are no such lines.
none() {
    [ -z "$2" ]
    verdict $? "$1" "$2"
}

sed -n '/ room 1: /,$p' dlock.h >"$work/rooms"
sed -n 's|^/\* -* room \([0-9]*\): \(.*\) \*/$|\1 \2|p' dlock.h >"$work/list"
none 'the rooms are numbered in order' "$(awk '$1 != NR' "$work/list")"
none 'the first comment of the code lists them all' "$(
    sed -n '/IMPLEMENTATION \*\//,/ room 1: /p' dlock.h | tr -s ' \n*' ' ' >"$work/head"
    while read -r room; do grep -qF " $room " "$work/head" || echo "$room"; done <"$work/list"
)"
none 'no function is declared ahead' "$(
    awk '/^static .*\(/ { open = 1; text = "" }
        !open { next }
        /^\{/ { open = 0; next }
        { text = text $0 }
        /;$/ { open = 0; if (text !~ /=|__attribute__/) print text }' "$work/rooms"
)"

# uses FIRST MEMBER...: these members of a factory are used from room FIRST on.
uses() {
    first=$1
    shift
    for member; do
        none "$member is left alone before room $first" "$(
            awk -v first="$first" -v member="[>.]$member[.;,)]" '
                match($0, / room [0-9]+: .* \*\/$/) { room = substr($0, RSTART + 6) + 0 }
                /^(typedef )?(struct|enum) / { data = 1 }
                room >= 8 && room < first && !data && $0 ~ member { print room ": " $0 }
                /^}/ { data = 0 }' dlock.h
        )"
    done
}
room() { sed -n "s/ $1\$//p" "$work/list"; }
uses "$(room debts)" node
uses "$(room waits)" waits
uses "$(room crew)" crew

echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
