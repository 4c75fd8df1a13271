#!/bin/sh
# Which lines and branches of dlock.h did the tests reach?
#
#     coverage.sh [--help] directory program...
#
# The programs were built by clang, with the flags of `make coverage`, and have been run; what they
# counted is in directory/*.profraw. It is added up by place in the source, because each program has
# functions of its own out of the header. Macros do not count.
#
# Printed is what was not reached, less the exceptions of coverage.txt, which says how they are
# written, and a table by file. The exit status is 0 if all lines and 98 % of the branches were
# reached and every exception was needed.

if [ $# -lt 2 ] || [ "$1" = --help ]; then
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
    [ "$1" = --help ]
    exit
fi
directory=$1
shift
header=dlock.h
exceptions=$(dirname "$0")/coverage.txt

# A tool of LLVM has the version of the compiler in its name, or none.
tool() {
    major=$(${CLANG:-clang} -dumpversion | sed 's/\..*//')
    for found in "$1-$major" "$1"; do
        ! command -v "$found" || return 0
    done
    echo "coverage: no $1 (Debian: llvm)" >&2
    return 1
}
profdata=$(tool llvm-profdata) && cov=$(tool llvm-cov) || exit 1

"$profdata" merge -sparse -o "$directory/counts" "$directory"/*.profraw || exit 1
for program; do
    "$cov" show "$program" -instr-profile="$directory/counts" --show-branches=count \
        --show-instantiations=false "$header" || exit 1
done >"$directory/shown"

awk -v exceptions="$exceptions" -v header="$header" '
function stripped(text) {
    gsub(/^[ \t]+|[ \t]+$/, "", text)
    return text
}
# Some counts are differences, which what never ended, or fork(), makes negative: 18.4E.
function is_count(text) { return text != "0" && text !~ /E$/ }
function complain(text) {
    print "coverage: " text
    bad = 1
}
# The exceptions that begin at a line of the source, or at a column of it, and are of this kind.
function excepted(kind, line, text,    i, found) {
    for (i = 1; i <= count; i++) {
        if (kinds[i] == kind && functions[i] == where[line] &&
            (kind == "line" ? text == texts[i] : index(text, texts[i]) == 1)) {
            used[i]++
            found = 1
        }
    }
    return found
}
function percent(part, whole) {
    return whole ? sprintf("%6.2f %%", int(10000 * part / whole) / 100) : "       -"
}
function row(name, n) {
    printf "%-32s %6d %6d %6d %s %8d %6d %6d %s\n", name, lines[n], missed[n], exempt[n],
        percent(lines[n] - missed[n], lines[n]), branches[n], not_gone[n], spared[n],
        percent(branches[n] - not_gone[n], branches[n])
}
BEGIN {
    while ((getline text < exceptions) > 0) {
        if (text ~ /^[a-z0-9_~]+: (line|true|false): ./) {
            count++
            functions[count] = text
            sub(/:.*/, "", functions[count])
            kinds[count] = text
            sub(/^[^:]*: /, "", kinds[count])
            texts[count] = kinds[count]
            sub(/:.*/, "", kinds[count])
            sub(/^[a-z]*: /, "", texts[count])
        } else if (text ~ /^    [^ ]/) {
            for (i = 1; i <= count; i++) reason[i] = 1
        } else if (text !~ /^(#|$)/) {
            complain(exceptions ": neither an exception nor a reason: " text)
        }
    }
    for (i = 1; i <= count; i++) if (!reason[i]) complain(exceptions ": no reason: " texts[i])
    while ((getline text < header) > 0) {
        source[++last] = text
        is_macro[last] = text ~ /^ *#/ || (is_macro[last - 1] && source[last - 1] ~ /\\$/)
        if (text ~ /^\/\* -+ (public: |src\/)/) {
            split(text, part, " ")
            path = part[3] == "public:" ? "src/public.h" : part[3]
            if (!(path in number_of)) {
                number_of[path] = ++files
                names[files] = path
            }
            file = number_of[path]
            is_class = text ~ /C\+\+/
        }
        if (text ~ /^ *[A-Za-z~].*\(/ && text !~ /^ *(if|while|for|switch|return|else|case)/ &&
            (text ~ /^[A-Za-z]/ || is_class &&
                text ~ /^    [^ ].*\)( const)? *{?.*}?$/ && text !~ /;$/)) {
            name = text
            sub(/\(.*/, "", name)
            sub(/.*[ *]/, "", name)
        }
        where[last] = name
        file_of[last] = file
    }
}
/^ *[0-9]+\| *[0-9.]+[kMGTPE]?\|/ {
    split($0, part, "|")
    line = part[1] + 0
    if (is_macro[line]) next
    seen[line] = 1
    if (is_count(stripped(part[2]))) reached[line] = 1
}
/^  \|  Branch \([0-9]+:[0-9]+\): \[True: / {
    place = $0
    gsub(/^[^(]*\(|\).*/, "", place)
    if (!(place in known)) {
        known[place] = 1
        order[++places] = place
    }
    split($0, part, /: |, |\]/)
    if (is_count(part[3])) went[place, "true"] = 1
    if (is_count(part[5])) went[place, "false"] = 1
}
END {
    for (line = 1; line <= last; line++) {
        if (!seen[line]) continue
        n = file_of[line]
        lines[n]++
        # The compiler counts no more on a line that an assertion ends; it holds, so it goes on.
        if (source[line - 1] ~ /^ *DLOCK_ASSERT\(/ && reached[line - 1]) reached[line] = 1
        if (reached[line]) {
            continue
        } else if (excepted("line", line, stripped(source[line]))) {
            lines[n]--
            exempt[n]++
        } else {
            missed[n]++
            print header ":" line ": not reached, in " where[line] ": " stripped(source[line])
        }
    }
    for (i = 1; i <= places; i++) {
        split(order[i], part, ":")
        line = part[1]
        n = file_of[line]
        for (way = 1; way <= 2; way++) {
            kind = way == 1 ? "true" : "false"
            text = substr(source[line], part[2])
            branches[n]++
            if (went[order[i], kind]) {
                continue
            } else if (excepted(kind, line, text)) {
                branches[n]--
                spared[n]++
            } else {
                not_gone[n]++
                late[line] = late[line] header ":" line ": never " kind ", in " where[line] \
                    ": " text "\n"
            }
        }
    }
    for (line = 1; line <= last; line++) printf "%s", late[line]
    for (i = 1; i <= count; i++) {
        if (!used[i]) {
            complain(exceptions ": reached, or not in the header: " functions[i] ": " kinds[i] \
                ": " texts[i])
        }
    }
    printf "\n%-32s %6s %6s %6s %8s %8s %6s %6s\n", "", "lines", "missed", "except", "",
        "branches", "missed", "except"
    for (n = 1; n <= files; n++) {
        if (!lines[n] && !exempt[n]) continue
        row(names[n], n)
        lines["all"] += lines[n]
        missed["all"] += missed[n]
        exempt["all"] += exempt[n]
        branches["all"] += branches[n]
        not_gone["all"] += not_gone[n]
        spared["all"] += spared[n]
    }
    row("all", "all")
    if (!lines["all"]) complain("nothing was counted")
    if (missed["all"]) complain("not every line was reached")
    if (not_gone["all"] > branches["all"] * 0.02) complain("less than 98 % of the branches")
    print bad ? "coverage: failed" : "coverage: enough"
    exit bad
}' "$directory/shown"
