# Prints the summary of tools/mutants.sh, and fails unless every mutant was caught.
#
#     awk -v count=MUTANTS -f tools/mutants/summary.awk RESULTS
#
# RESULTS has lines "name folder verdict", and "suite - red" for a suite that fails without a
# mutant.

BEGIN {
    heading["none"] = "not caught: "
    heading["error"] = "a fault of the list: "
    heading["stale"] = "not caught by its stored test: "
    heading["red"] = "red without any mutant, so that it was left out: "
}

$3 != "red" { listed[$2]++ }
$3 == "caught" {
    passed++
    caught_in[$2]++
}
$3 != "caught" { failures = failures heading[$3] $1 "\n" }
$3 == "red" { red++ }
$3 == "stale" { stale = stale (stale == "" ? "" : ",") $1 }

END {
    for (folder in listed) {
        printf "src/%-22s caught %3d of %3d\n", folder, caught_in[folder], listed[folder] | "sort"
    }
    close("sort")
    printf "%s", failures
    if (stale != "") print "Repair the test, or run: sh tools/mutants.sh --learn --only " stale
    # A mutant without a result, for example after its worker was killed, has failed too.
    failed = count - passed + red
    print passed + 0 " passed, " failed " failed"
    exit failed > 0
}
