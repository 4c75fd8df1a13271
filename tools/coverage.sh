#!/bin/sh
# Which lines and branches of dlock.h did the tests reach?
#
#     coverage.sh [--help] directory program...
#
# The programs were built by clang, with the flags of `make coverage`, and have been run; what they
# counted is in directory/*.profraw. It is added up by place in the source, because each program has
# functions of its own out of the header. Macros do not count.
#
# It prints a table by file, and lists what was not reached in directory/missed. It sets no
# minimum, and fails only if it could count nothing.

if [ $# -lt 2 ] || [ "$1" = --help ]; then
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
    [ "$1" = --help ]
    exit
fi
directory=$1
shift
header=dlock.h
. tools/packages/clang.sh

# A tool of LLVM has the version of the compiler in its name, or none.
tool() {
    major=$(${CLANG:-$clang} -dumpversion | sed 's/\..*//')
    for found in "$1-$major" "$1"; do
        ! command -v "$found" || return 0
    done
    echo "coverage: no $1 (Debian: llvm-$major)" >&2
    return 1
}
profdata=$(tool llvm-profdata) && cov=$(tool llvm-cov) || exit 1

"$profdata" merge -sparse -o "$directory/counts" "$directory"/*.profraw || exit 1
for program; do
    "$cov" show "$program" -instr-profile="$directory/counts" --show-branches=count \
        --show-instantiations=false "$header" || exit 1
done >"$directory/shown"

awk -v list="$directory/missed" -v header="$header" '
function stripped(text) {
    gsub(/^[ \t]+|[ \t]+$/, "", text)
    return text
}
# Some counts are differences, which what never ended, or fork(), makes negative: 18.4E.
function is_count(text) { return text != "0" && text !~ /E$/ }
function percent(part, whole) {
    return whole ? sprintf("%6.2f %%", int(10000 * part / whole) / 100) : "       -"
}
function row(name, n) {
    printf "%-40s %6d %6d %s %8d %6d %s\n", name, lines[n], missed[n],
        percent(lines[n] - missed[n], lines[n]), branches[n], not_gone[n],
        percent(branches[n] - not_gone[n], branches[n])
}
BEGIN {
    printf "" > list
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
        if (reached[line]) continue
        missed[n]++
        print header ":" line ": not reached, in " where[line] ": " stripped(source[line]) > list
    }
    for (i = 1; i <= places; i++) {
        split(order[i], part, ":")
        line = part[1]
        n = file_of[line]
        for (way = 1; way <= 2; way++) {
            kind = way == 1 ? "true" : "false"
            text = substr(source[line], part[2])
            branches[n]++
            if (went[order[i], kind]) continue
            not_gone[n]++
            late[line] = late[line] header ":" line ": never " kind ", in " where[line] \
                ": " text "\n"
        }
    }
    for (line = 1; line <= last; line++) printf "%s", late[line] > list
    printf "\n%-40s %6s %6s %8s %8s %6s\n", "", "lines", "missed", "", "branches", "missed"
    for (n = 1; n <= files; n++) {
        if (!lines[n]) continue
        row(names[n], n)
        lines["all"] += lines[n]
        missed["all"] += missed[n]
        branches["all"] += branches[n]
        not_gone["all"] += not_gone[n]
    }
    row("all", "all")
    if (!lines["all"]) {
        print "coverage: nothing was counted"
        exit 1
    }
    print "The lines and branches that no test reaches are in " list
}' "$directory/shown"
