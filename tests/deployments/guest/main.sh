#!/bin/bash
# Runs the checks of the part $PART, or only $CHECK. systemd starts this at each boot of the guest.
#
# A part defines `set_up`, `reset`, `show_state` and its checks, whose names begin with `check_`.
# Each runs with `set -e`, so it fails at its first command that fails.

. tests/deployments/guest/machine.sh
. tests/deployments/guest/judge.sh
. tests/deployments/guest/samples.sh
. tests/deployments/guest/list.sh
part_file=tests/deployments/parts/$PART.sh
# shellcheck source=/dev/null # each part is linted alone
. "$part_file"

FINISHED=/var/finished-checks
OUTPUT=/var/output

# Only this descriptor reaches the host while a check runs.
exec 3>&1
progress() { echo "# $*" >&3; }

# attempt FUNCTION...: never call it in a condition, because bash would then ignore `set -e`.
attempt() (
    set -eE -o pipefail
    trap 'echo "failed with status $?: $BASH_COMMAND" >&2' ERR
    for step; do
        "$step"
    done
) &>$OUTPUT

report_failure() {
    echo "not ok - $PART: $1"
    {
        tail -n 15 $OUTPUT
        echo "--- what the programs did, until $(date +%T)"
        cat "$EVENTS"
        echo '--- the state'
        show_state 2>&1 | tail -n 30
    } | sed 's/^/    | /'
}

# A check that reboots the guest is called again afterwards, and finds its own state.
run_check() {
    if has_rebooted; then
        attempt "check_$1"
    else
        attempt reset forget_events "check_$1"
    fi
    local status=$?

    forget_reboot
    echo "$1" >>$FINISHED
    if ((status == 0)); then echo "ok - $PART: $1"; else report_failure "$1"; fi
}

run_part() {
    attempt set_up_machine set_up
    local status=$?
    if ((status != 0)); then
        report_failure 'the set-up'
        return
    fi

    for name in $(checks); do
        grep -qsxF "$name" $FINISHED || run_check "$name"
    done
    [ -s $FINISHED ] || echo "not ok - $PART: no check has run"
}

run_part
echo 'end of part'
