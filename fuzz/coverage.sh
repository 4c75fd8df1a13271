#!/bin/sh
# Prints which share of each parser's file the seeds in fuzz/corpus reach, without any mutation.
#
#     coverage.sh DIRECTORY TARGET...
#
# DIRECTORY/replay_TARGET was built with the flags of `make coverage`. DIRECTORY/seeds/missed gets
# the lines that no seed reaches. The exit status is 0 if every seed passes, and the seeds reach 90
# % of each file of fuzz/parsers.txt, and every line of each file of fuzz/several_replies.txt.

here=$(dirname "$0")
directory=$1
if [ $# -lt 2 ] || [ "$directory" = --help ]; then
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0" >&2
    exit 2
fi
shift

# shellcheck source=tools/packages/clang.sh
. "$here/../tools/packages/clang.sh"
# A tool of LLVM has the version of the compiler in its name, or none.
tool() {
    command -v "$1-$(${CLANG:-$clang} -dumpversion | sed 's/\..*//')" || command -v "$1" ||
        { echo "fuzz-coverage: no $1 (Debian: llvm)" >&2; return 1; }
}
profdata=$(tool llvm-profdata) && cov=$(tool llvm-cov) || exit 1

work=$directory/seeds
rm -rf "$work"
mkdir -p "$work" || exit 1
for target; do
    program=$directory/replay_$target
    LLVM_PROFILE_FILE="$work/$target-%m%c.profraw" \
        "$program" --mutations 0 "$here/corpus/$target" >"$work/log" 2>&1 ||
        { cat "$work/log" >&2; exit 1; }
    "$profdata" merge -sparse -o "$work/counts" "$work/$target"-*.profraw &&
        "$cov" export -format=lcov -instr-profile="$work/counts" "$program" || exit 1
done >"$work/lines"

awk -v here="$here" -v missed="$work/missed" '
# Adds the files of a list. The seeds must reach `share` percent of each.
function read_list(list, share,    text, file) {
    while ((getline text < list) > 0) {
        if (text ~ /^(#|$)/) continue
        file = text
        sub(/ .*/, "", file)
        sub(/^[^ ]* */, "", text)
        files[++last] = file
        is_listed[file] = text
        least[file] = share
    }
}
# Counts the lines of a source. In dlock.h a comment says from which file of src/ they come.
function count(source,    file, line, text, part) {
    file = source
    while ((getline text < source) > 0) {
        line++
        if (text ~ /^\/\* -+ src\//) {
            split(text, part, " ")
            file = part[3]
        }
        if (!(file in is_listed) || !((source, line) in runs)) continue
        if (text == "") continue   # llvm-cov reports some blank lines as code that never ran
        lines[file]++
        if (runs[source, line]) reached[file]++
        else print source ":" line ": " text > missed
    }
}
/^SF:/ {
    source = $0
    if (match(source, /\/cli\/[^\/]*\/[^\/]*\.c$/)) source = substr(source, RSTART + 1)
    else sub(/.*\//, "", source)
    if (source == "dlock.h" || source ~ /^cli\//) sources[source] = 1
}
/^DA:/ {
    split($0, part, /[:,]/)
    runs[source, part[2]] += part[3] != 0
}
END {
    printf "" > missed
    read_list(here "/parsers.txt", 90)
    read_list(here "/several_replies.txt", 100)
    for (source in sources) count(source)
    printf "%-28s %5s %7s %5s  %s\n", "file", "lines", "reached", "share", "reads"
    for (i = 1; i <= last; i++) {
        file = files[i]
        share = lines[file] ? int(100 * reached[file] / lines[file]) : 0
        failed += share < least[file]
        printf "%-28s %5d %7d %3d %%  %s%s\n", file, lines[file], reached[file], share,
            share < least[file] ? "BELOW " least[file] " %: " : "", is_listed[file]
    }
    print "The lines that no seed reaches are in " missed
    print last - failed " passed, " failed + 0 " failed"
    exit failed || !last
}' "$work/lines"
