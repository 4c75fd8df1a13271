#!/bin/sh
# For tools/mutants.sh, which reads it with ".": runs tests with one mutant, and gives the verdict.
# A target is a whole suite, or one test as SUITE:TEST.
#
# In unit and engine tests, a loop is caught by a limit on processor time, so the verdict does not
# depend on the machine's load. In other suites, a test that takes far longer than usual has caught
# the mutant.
# shellcheck disable=SC2154 # mutants.sh sets `work` and the options

# run DIRECTORY TARGET NUMBER SECONDS CPU_SECONDS: runs it with the planted mutant of this number.
# Sets `status`, and writes the output to $log. A steady suite may take any time if it is starved,
# so its time limit is only a last resort.
run() {
    steady=
    ! is_steady "${2%%:*}" || { steady=yes && set -- "$1" "$2" "$3" 600 "$5"; }
    (
        cd "$1" || exit 1
        # The first failing test ends the suite.
        export CMOCKA_TEST_ABORT=1 DLOCK_MUTANT="$3"
        case $2 in *:*) export DLOCK_TEST="${2#*:}" ;; esac
        # shellcheck disable=SC3045 # every shell of Linux has it
        ulimit -c 0 && ulimit -S -t "$5"
        exec timeout -k 5 "$(stretched "$4")" "out/${2%%:*}" >"$log" 2>&1 </dev/null
    ) &
    program=$!
    wait "$program" 2>/dev/null
    status=$?
    program=
    return "$status"
}

# 124 and 137 come from `timeout`, and 142 from a suite's watchdog.
timed_out() {
    case $status in 124 | 137 | 142) ;; *) return 1 ;; esac
}

# Prints the name of the test that failed in the last run, or that was running when it ended.
failed_test() {
    awk '/^\[  FAILED  \] [a-z]/ { name = $4; exit }
        /^\[ RUN +\] / { name = $4 }
        END { print name }' "$log"
}

# Prints how the last run failed, in a few words.
describe_failure() {
    what=$(failed_test)
    if timed_out; then
        echo "${what:+$what: }not finished in time"
    elif [ "$status" -eq 152 ]; then
        echo "${what:+$what: }too much processor time"
    else
        echo "${what:-exit status $status}"
    fi
}

# --- without a mutant

build_planted() { build "$work/planted" "$1" >&2; }

# prepare SUITE: builds it once, in the planted copy.
prepare() {
    case $1 in
    sentinels | sim_*) set -- sim ;;
    esac
    once build_planted "$1"
}

# Reads the output of `times` before and after a run, and prints the limit for a mutant that spins.
cpu_limit() {
    awk -F '[ms]' -v least="$1" 'NR % 2 == 0 { used = 60 * ($1 + $3) + $2 + $4 - used }
        END { print int(least + 0.5 + 4 * used) }'
}

# control TARGET: succeeds if it passes without a mutant. Writes its limits, in seconds and in
# seconds of processor time. A stall of the machine can fail a test that reads the real clock, so a
# failure must happen three times.
control() {
    log=$work/logs/control-$1
    if prepare "${1%%:*}"; then
        for _ in 1 2 3; do
            started=$(date +%s)
            times >"$log.times"
            run "$work/planted" "$1" 0 600 unlimited || continue
            times >>"$log.times"
            case $1 in *:*) least=1 ;; *) least=3 ;; esac
            echo $((10 + 4 * ($(date +%s) - started))) "$(cpu_limit $least <"$log.times")" \
                >"$log.limits"
            return
        done
        tail -n 12 "$log" | sed 's/^/    /' >&2
    fi
    # A stored test is reported with its mutant.
    case $1 in *:*) ;; *) echo "$1 - red" >>"$work/results" ;; esac
    return 1
}

# --- one mutant: `name`, `path`, `number` and `where` describe it

# Makes a copy of the project with only this mutant. Every suite would "catch" a script with a
# syntax error, so that is an error of the list.
place_mutant() {
    [ ! -d "$tree" ] || return 0
    place "$tree" && read_lists "$tree" apply "$name" || return
    sh "$tree/tools/header.sh" || return
    [ "${path%%/*}" = scripts ] || return 0
    sh "$tree/tools/header.sh" --scripts "$tree/out" && luac5.1 -p "$tree"/out/*.lua
}

# build_mutant SUITE: sets `tree` to a directory where the suite has this mutant, or sets `fault`.
build_mutant() {
    tree=$work/planted
    [ "$number" -eq 0 ] || return 0
    tree=$work/of/$name
    if ! place_mutant; then
        fault='the header or a script cannot be made'
    elif [ ! -x "$tree/out/$1" ] && ! build "$tree" "$1" >"$log" 2>&1; then
        head -n 20 "$log" | sed 's/^/    /' >&2
        fault="does not compile: $1"
    fi
    [ -z "$fault" ]
}

# catches TARGET: succeeds if it passes without the mutant and fails with it. May set `fault`.
catches() {
    once control "$1" || return
    read -r seconds cpu_seconds <"$work/logs/control-$1.limits"
    log=$work/logs/$name-$1
    build_mutant "${1%%:*}" || return
    ! run "$tree" "$1" "$number" "$seconds" "$cpu_seconds" || return
    [ "$steady" ] && timed_out || return 0
    fault="$1 did not end, which proves nothing on a busy machine"
    return 1
}

# order_suites SUITE...: sets `order` to these suites, and then the other selected ones.
order_suites() {
    order=
    first=
    # --learn prefers a suite that --quick can use.
    [ -z "$learn" ] || for suite; do
        ! is_steady "${suite%%:*}" || first="$first $suite"
    done
    others=$suites
    [ -z "$named" ] || others=
    for suite in $first "$@" $others; do
        suite=${suite%%:*}
        case " $order " in *" $suite "*) continue ;; esac
        case " $suites " in *" $suite "*) order="$order $suite" ;; esac
    done
}

# Runs whole suites until one catches the mutant. Sets `by` to that suite, and `words` to its
# failure.
try_suites() {
    for suite in $order; do
        [ -z "$quick" ] || is_steady "$suite" || continue
        if catches "$suite"; then
            by=$suite
            words=$(describe_failure)
        fi
        [ -z "$by$fault" ] || return
    done
}

# After a whole suite has caught the mutant: stores the test, if it also does so when run alone.
learn_test() {
    target=$by:$(failed_test)
    if [ -z "${target#*:}" ] || ! tests_of "$by" >/dev/null || ! catches "$target"; then
        target=$by
    fi
    [ "$target" = "$1" ] || echo "$name $target" >>"$work/learned"
}

# judge TARGET...: sets `verdict`, `by` and `words`.
judge() {
    by=
    fault=
    stored=
    verdict=caught
    case $1 in
    *:*) case " $suites " in *" ${1%%:*} "*) stored=$1 ;; esac ;;
    esac
    if [ "$stored" ] && catches "$stored"; then
        by=${stored%%:*}
        [ "$quick" ] && [ -z "$learn" ] || words=$(describe_failure)
        return
    fi
    order_suites "$@"
    [ "$fault" ] || try_suites
    if [ "$fault" ]; then
        verdict=error words="FAULT: $fault"
    elif [ -z "$by" ]; then
        verdict=none words="NOT CAUGHT${stored:+, although $where names ${stored#*:}}"
    elif [ "$learn" ]; then
        learn_test "$1"
    elif [ "$stored" ]; then
        problem='no longer catches it'
        once control "$stored" || problem='fails alone, without a mutant'
        verdict=stale words="CORRECT $where: ${stored#*:} $problem; $by does ($words)"
    fi
}

# mutate NAME FILE NUMBER PLACE TARGET...: prints a line for the mutant, and adds its result.
mutate() {
    name=$1 path=$2 number=$3 where=$4
    shift 4
    began=$(date +%s)
    judge "$@"
    [ "$keep" ] || [ ! -d "$work/of/$name" ] || rm -rf "${work:?}/of/$name"
    echo "$name ${path%%/*} $verdict" >>"$work/results"
    if [ "$verdict" = caught ]; then
        [ -z "$quick" ] || [ "$learn" ] || return 0
        words="$by ($words)"
    fi
    printf '%3d/%d %-35s %-32s %3d s  %s\n' "$(grep -vc ' - red$' "$work/results")" "$count" \
        "$path" "$name" $(($(date +%s) - began)) "$words"
}
