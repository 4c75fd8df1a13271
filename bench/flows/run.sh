#!/bin/sh
# How much of dlock.h does one call run through? Prints a row for each flow of flows.c.

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh

start_server >/dev/null
${CC:-cc} -I. -g -no-pie -finstrument-functions -o "$work/flows" bench/flows/flows.c \
    -lhiredis -lpthread && "$work/flows" "$socket" >"$work/calls" || exit 1
echo '| flow | calls | functions | files | steps between folders | lines of those functions |'
cut -d ' ' -f 1 "$work/calls" | addr2line -s -e "$work/flows" | paste -d ' ' - "$work/calls" | awk '
    NR == FNR {
        if (/^\/\* -+ src\//) file = $3
        if (/^(static|DLOCK_DEF) /) head = FNR
        if (/^\{/) file_of[body = "dlock.h:" FNR] = file
        if (/^}$/) size[body] = FNR - head + 1
        next
    }
    $1 in file_of {
        flow = substr($0, length($1 $2) + 3)
        if (!calls[flow]++) order[++flows] = flow
        if (!seen[flow, $1]++) { functions[flow]++; lines[flow] += size[$1] }
        files[flow] += !seen[flow, file_of[$1]]++
        split(file_of[$1], path, "/")
        steps[flow] += calls[flow] > 1 && path[2] != last
        last = path[2]
    }
    END {
        for (i = 1; flow = order[i]; i++)
            printf "| %s | %d | %d | %d | %d | %d |\n", flow, calls[flow], functions[flow],
                files[flow], steps[flow], lines[flow]
    }' dlock.h -
