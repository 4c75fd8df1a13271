# Prints the table at the end of `make check`, from the counts of tools/run.sh. Each line has:
# passed, failed, step, start, end, processor seconds. The step is "-" for a suite without one.
#
# Steps overlap, so their wall times add up to more than the total.

function add(step) {
    if (!(step in start) || $4 < start[step]) start[step] = $4
    if ($5 > end[step]) end[step] = $5
    passed[step] += $1
    failed[step] += $2
    used[step] += $6
}

function row(step) {
    printf "%-12s %7d %7d %7d s %7d s %8d s\n", step, passed[step], failed[step], \
        start[step] - start["total"], end[step] - start[step], used[step] + 0.5
}

$3 != "-" {
    if (!($3 in start)) order[++steps] = $3
    add($3)
    add("total")
}

END {
    if (!steps) exit
    printf "\n%-12s %7s %7s %9s %9s %10s\n", "step", "passed", "failed", "start", "wall", \
        "processor"
    for (i = 1; i <= steps; i++) row(order[i])
    row("total")
}
