#!/bin/sh
# For checks.sh, which reads it with ".". If DLOCK_TEST is set, a script reports only the first
# check of that name, and then stops. The checks before it still run, because they prepare it.
# shellcheck disable=SC2154 # checks.sh sets `work`

chosen_check=${DLOCK_TEST-}
unset DLOCK_TEST # the name is not meant for the suites that this script starts

# verdict_if_chosen STATUS WHAT TEXT: the result goes to a file, because this may be a subshell.
verdict_if_chosen() {
    if [ -e "$work/chosen-check" ]; then
        :
    elif [ "$2" != "$chosen_check" ]; then
        [ "$1" -eq 0 ] || echo "an earlier check has failed: $2"
        return 0
    elif [ "$1" -eq 0 ]; then
        printf 'ok - %s\n1 passed, 0 failed\n' "$2" >"$work/chosen-check"
    else
        printf 'not ok - %s\n%s\n0 passed, 1 failed\n' "$2" "$(echo "$3" | sed 's/^/    | /')" \
            >"$work/chosen-check"
    fi
    # A subshell goes on, because the script may need its results.
    read -r this_process _ </proc/self/stat
    [ "$this_process" != $$ ] || exit 0
}

# The script stops in the middle, so it has not yet ended what it runs in the background.
# Prints the result, and sets `chosen_status`.
conclude_chosen_check() {
    kill_descendants KILL
    # shellcheck disable=SC2034 # checks.sh exits with it
    if [ ! -e "$work/chosen-check" ]; then
        echo "DLOCK_TEST: this suite has run no check named '$chosen_check'"
        echo '0 passed, 1 failed'
        chosen_status=2
    else
        cat "$work/chosen-check"
        grep -q '^ok' "$work/chosen-check"
        chosen_status=$?
    fi
}
