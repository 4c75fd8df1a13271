# If all threads below a process sleep, prints how often they have gone to sleep. Otherwise prints
# nothing. The input is what grep finds in /proc/*/task/*/status, with the names of the files.
#
#     awk -v root=PID -f tools/mutants/asleep.awk

BEGIN { FS = "[/: \t]+" }

$7 == "PPid" { parent[$3] = $8 }
$7 == "State" && $8 !~ /^[SZ]/ { is_awake[$3] = 1 }
$7 == "voluntary_ctxt_switches" { sleeps[$3] += $8 }

END {
    for (process in parent) {
        for (above = process; above != root && above in parent;) above = parent[above]
        if (above != root) continue
        if (process in is_awake) exit
        sum += sleeps[process]
    }
    print sum + 0
}
