#!/bin/sh
# Reads the numbers in FUZZ_SECONDS and FUZZ_FLAGS. The scripts in this folder read this file with
# ".", after tests/harness/shell/numbers.sh. Each function prints its result, or fails.

# libFuzzer takes 0 and -1 for "no limit".
fuzz_seconds() { whole_seconds FUZZ_SECONDS "${FUZZ_SECONDS:-60}" -1; }

# option_value NAME TEXT: for an option of libFuzzer. All but these few take a number.
option_value() {
    set -- "$1" "$2" "-$1 in FUZZ_FLAGS"
    case $1 in
    dict | seed_inputs | artifact_prefix | exit_on_* | focus_function | *data_flow* | *_file | \
        *_path) printf '%s\n' "$2" ;;
    max_total_time | timeout | reload | report_slow_units | purge_allocator_interval)
        whole_seconds "$3" "$2" -1
        ;;
    *_mb) whole_number "$3" "$2" -1 '' 'm|mi?b' ;;
    max_len) whole_number "$3" "$2" 0 '' 'b|bytes' ;;
    seed) whole_seed "$3" "$2" ;;
    *) whole_number "$3" "$2" -1 ;;
    esac
}

# fuzz_flags FUZZER: FUZZ_FLAGS, with each number in plain digits. Words that are not in libFuzzer's
# help may be meant for the target, and stay as they are.
fuzz_flags() {
    [ -n "${FUZZ_FLAGS:-}" ] || return 0
    known=$("$1" -help=1 2>&1 </dev/null | sed -n 's/^ \([a-z0-9_]*\)[[:blank:]].*/-\1/p')
    for word in $FUZZ_FLAGS; do
        option=${word%%=*}
        if [ "$option" != "$word" ] && echo "$known" | grep -qxF -e "$option"; then
            word=$option=$(option_value "${option#-}" "${word#*=}") || return 1
        fi
        [ "$word" != -ignore_remaining_args=1 ] || known=
        printf '%s ' "$word"
    done
}
