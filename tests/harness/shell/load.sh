#!/bin/sh
# The load of the machine, for scripts that set time limits. They read this file with ".".

processors=$(nproc 2>/dev/null || echo 1)

# The load average of the last minute.
load() {
    { read -r average _ </proc/loadavg; } 2>/dev/null
    echo "${average:-0.00}"
}

# stretched SECONDS: a time limit against hanging, times the number of processes that share each
# processor at the moment.
stretched() {
    average=$(load)
    echo $(($1 * (1 + ${average%.*} / processors)))
}
