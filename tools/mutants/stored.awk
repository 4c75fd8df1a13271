# Checks that the suites and the stored tests of the mutants exist, without compiling anything.
#
#     awk -f tools/mutants/stored.awk SUITES MUTANTS
#
# SUITES has lines "suite file", without the file if the suite's tests cannot run alone. MUTANTS has
# lines "name file suite...", where the first suite may be SUITE:TEST.

function complain(text) {
    print $1 ": " text
    bad = 1
}

# Returns the lines with TEST of a file, and of the files in tests/ that it includes.
function with_includes(file, suite,    line, text, included, count, quoted) {
    if ((suite, file) in visited) return ""
    visited[suite, file] = 1
    while ((getline line <file) > 0) {
        if (line ~ /^#include "tests\//) {
            split(line, quoted, "\"")
            if (quoted[2] !~ /^tests\/harness\//) included[++count] = quoted[2]
        } else if (line ~ /^TEST[(]/) {
            text = text line "\n"
        }
    }
    close(file)
    for (; count > 0; count--) text = text with_includes(included[count], suite)
    return text
}

function has_test(suite, test) {
    if (!(suite in text_of)) text_of[suite] = with_includes(main_of[suite], suite)
    return index(text_of[suite], "(" test ")") || index(text_of[suite], "(" test ",")
}

NR == FNR { main_of[$1] = $2; next }
NF < 3 { complain("it names no suite") }
{
    for (i = 3; i <= NF; i++) {
        has_colon = split($i, target, ":") > 1
        if (!(target[1] in main_of)) complain("there is no suite " target[1])
        else if (!has_colon) continue
        else if (i > 3) complain("only the first suite can have a test")
        else if (main_of[target[1]] == "") complain("a test of " target[1] " cannot run alone")
        else if (!has_test(target[1], target[2])) {
            complain(target[1] " has no test " target[2] \
                "; run: sh tools/mutants.sh --learn --only " $1)
        }
    }
}
END { exit bad }
