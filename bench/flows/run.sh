#!/bin/sh
# How much of dlock.h does one call run through? Prints a row for each flow of flows.c.

cd "$(dirname "$0")/../.." || exit 1
. tests/support/checks.sh

start_server >/dev/null
${CC:-cc} -I. -g -no-pie -finstrument-functions -o "$work/flows" bench/flows/flows.c \
    -lhiredis -lpthread && "$work/flows" "$socket" >"$work/calls" || exit 1
echo '| flow | calls | functions | rooms | steps between rooms | lines of those functions |'
cut -d ' ' -f 1 "$work/calls" | addr2line -s -e "$work/flows" | paste -d ' ' - "$work/calls" | awk '
    NR == FNR {
        room += /^\/\* -* room /
        if (/^(static|DLOCK_DEF) /) head = FNR
        if (/^\{/) room_of[body = "dlock.h:" FNR] = room
        if (/^}$/) size[body] = FNR - head + 1
        next
    }
    $1 in room_of {
        flow = substr($0, length($1 $2) + 3)
        if (!calls[flow]++) order[++flows] = flow
        if (!seen[flow, $1]++) { functions[flow]++; lines[flow] += size[$1] }
        rooms[flow] += !seen[flow, room_of[$1]]++
        steps[flow] += calls[flow] > 1 && room_of[$1] != last
        last = room_of[$1]
    }
    END {
        for (i = 1; flow = order[i]; i++)
            printf "| %s | %d | %d | %d | %d | %d |\n", flow, calls[flow], functions[flow],
                rooms[flow], steps[flow], lines[flow]
    }' dlock.h -
