#!/bin/sh
# For `make test T=NAME`: finds the suites that NAME means.
#
#     choose_tests.sh NAME SUITE...
#
# Each SUITE is a command line for tools/run.sh. NAME is a suite, a folder below tests/, a test in C
# or C++, or a check of a script. The first word of the output is "all" or "one", for how many tests
# of the suites are to run. The suites follow, in quotes. It fails for an unknown name.

name=$1
shift
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT

# Each line of $work/suites has a suite's file, a blank, and its command line.
find tests -name 'test_*' >"$work/files"
printf '%s\n' "$@" | awk '
    function stem(path) { sub(/.*\//, "", path); sub(/[-.].*/, "", path); return path }
    NR == FNR { if ($0 ~ /[.]cc?$/) source[stem($0)] = $0; next }
    $1 ~ /[.]sh$/ { print $1, $0; next }
    stem($1) in source { print source[stem($1)], $0 }' "$work/files" - >"$work/suites"

# choose HOW_MANY: reads files. If suites begin with some of them, prints those and exits.
choose() {
    awk 'FILENAME == "-" { wanted[$0] = 1; next }
        $1 in wanted { sub(/^[^ ]* /, ""); printf " \047%s\047", $0 }' - "$work/suites" \
        >"$work/chosen"
    [ -s "$work/chosen" ] && echo "$1$(cat "$work/chosen")"
}

suite_files() { cut -d ' ' -f 1 "$work/suites"; }

# with_includers: reads files, and prints them and all files that include them, directly or not.
with_includers() {
    while read -r file; do
        echo "$file"
        grep -rlF "#include \"$file\"" tests | with_includers
    done
}

suite_files | grep -F -e "/$name." -e "/test_$name." -e "/$name/" | choose all && exit
grep -rlF -e "TEST($name)" -e "TEST($name," tests --include='*.[ch]' --include='*.cc' |
    with_includers | choose one && exit
suite_files | xargs grep -lF -e "check '$name'" -e "check \"$name\"" | choose one && exit

echo "No test, suite or subject is named '$name'." >&2
exit 1
