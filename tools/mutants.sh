#!/bin/sh
# Checks that the tests catch bugs. Plants one small bug (a mutant) at a time in a copy of src/,
# generates dlock.h from the copy, and runs suites against that header until a test fails.
#
#     mutants.sh [option...]
#         --in LIST       only the mutants in these folders or files of src/: net,run/waits.h
#         --room LIST     the same by topic: configuration, platform, text, scripts, wire, machine,
#                         transport, books, debts, calls, tls, links, talk, sentinels, cluster,
#                         quorum, waits, crew, drivers, scope
#         --only LIST     only these mutants
#         --suites LIST   only these suites; all lists are comma-separated
#         --all           run every suite on every mutant, even after one has caught it
#         --jobs N        number of mutants at a time (default: processors + 1)
#         --keep          keep the work directory, and print its name
#         --list          list the mutants, by file
#         --check         only check the lists: their texts, names and suites
#         --help          show this text
#
# tests/mutants/ lists the mutants, and docs/testing.md explains their format. A mutant is caught if
# a suite that passes on the unchanged sources fails or hangs. It is an error if a mutant's text is
# not in src/ exactly once, or if the mutant does not compile. The last line is
# "N passed, N failed", where a caught mutant has passed.

here=$(CDPATH='' cd "$(dirname "$0")/.." && pwd) || exit 1
. "$here/tests/support/load.sh"
# Compiling is most of the work, and without optimization clang needs half the time of gcc.
cc=${CC:-cc}
[ "$cc" != cc ] || ! command -v clang >/dev/null || cc=clang
hiredis_cflags=${HIREDIS_CFLAGS-$(pkg-config --cflags hiredis 2>/dev/null)}
hiredis_libs=${HIREDIS_LIBS:-$(pkg-config --libs hiredis 2>/dev/null || echo -lhiredis)}
lua_cflags=$(pkg-config --cflags lua5.1 2>/dev/null || echo -I/usr/include/lua5.1)
lua_libs=$(pkg-config --libs lua5.1 2>/dev/null || echo -llua5.1)
tls_libs=$(pkg-config --libs openssl 2>/dev/null || echo -lssl -lcrypto)
model=
paths=
names=
suites=
jobs=$((processors + 1))
all=
keep=
show=
check=

die() {
    echo "mutants.sh: $*" >&2
    exit 2
}

# files_of ROOM: patterns for its files in src/.
files_of() {
    case $1 in
    configuration) echo 'dlock.h base/config.h' ;;
    platform) echo 'base/kernel.h base/threads.h base/numbers.h base/system.h' ;;
    text) echo 'base/errors.h base/scan.h url protocol/keys.h' ;;
    scripts) echo 'scripts protocol/scripts.h' ;;
    wire) echo 'protocol/commands.h protocol/replies.h protocol/verdicts.h protocol/messages.h' ;;
    machine) echo 'machine' ;;
    transport) echo 'base/sockets.h' ;;
    books) echo 'factory/state.h factory/resources.h factory/lives.h factory/lists.h
        factory/records.h factory/events.h' ;;
    debts) echo 'factory/debts.h' ;;
    calls) echo 'factory/calls.h factory/binding.h' ;;
    tls) echo 'tls' ;;
    links) echo 'net/link.h net/flights.h net/failure.h net/connect.h' ;;
    talk) echo 'net/receive.h net/send.h' ;;
    sentinels) echo 'servers/sentinel*' ;;
    cluster | quorum) echo "servers/$1*" ;;
    waits) echo 'run/waits.h' ;;
    crew) echo 'run/callbacks.h run/driving.h api/threads.h' ;;
    drivers) echo 'api' ;;
    scope) echo 'public.h api/questions.h' ;;
    *) return 1 ;;
    esac
}

# select_paths LIST: adds these folders, files or patterns to `paths`.
select_paths() {
    # shellcheck disable=SC2046 # words and patterns
    for path in $(cd "$here/src" && printf '%s\n' $(echo "$1" | tr , ' ')); do
        path=${path#src/}
        [ -e "$here/src/$path" ] || die "there is no src/$path"
        paths="$paths ${path%/}"
    done
}

select_rooms() {
    for room in $(echo "$1" | tr , ' '); do
        files=$(files_of "$room") || die "there is no room $room; see --help"
        select_paths "$files"
    done
}

while [ $# -gt 0 ]; do
    case $1 in
    --*=*)
        option=$1
        shift
        set -- "${option%%=*}" "${option#*=}" "$@"
        ;;
    esac
    case $1 in
    --all) all=yes ;;
    --keep) keep=yes ;;
    --check) check=yes ;;
    --list) show=yes ;;
    --help | -h)
        sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
        exit 0
        ;;
    --in | --room | --only | --suites | --jobs)
        [ $# -gt 1 ] || die "$1 needs a value"
        case $1 in
        --in) select_paths "$2" ;;
        --room) select_rooms "$2" ;;
        --only) names=$2 ;;
        --suites) suites=$(echo "$2" | tr , ' ') ;;
        --jobs) jobs=$2 ;;
        esac
        shift
        ;;
    *) die "unknown option $1; see --help" ;;
    esac
    shift
done
case $jobs in '' | *[!0-9]* | 0) die '--jobs needs a number' ;; esac

# read_lists DIRECTORY MODE NAMES: see mutants.awk.
read_lists() (
    cd "$1" || exit 1
    # shellcheck disable=SC2046 # the names have no blanks
    LC_ALL=C awk -v mode="$2" -v only="$3" -v paths="$paths" -f tools/mutants.awk \
        $(find src -name '*.h' -o -name '*.lua') tests/mutants/*.txt
)

if [ "$show" ]; then
    read_lists "$here" list "$names" | sort -s -k1,1
    exit 0
fi

work=$(mktemp -d) || exit 1
program=
workers=

# Ends what this process started, and only that. `timeout` passes the signal on to its own.
end() {
    trap '' INT TERM HUP
    [ -z "$program" ] || kill "$program" 2>/dev/null
    for worker in $workers; do
        kill "$worker" 2>/dev/null
    done
    wait
}
tidy() {
    if [ "$keep" ]; then echo "kept: $work"; else rm -rf "$work"; fi
}
trap 'end; exit 130' INT
trap 'end; exit 143' TERM HUP
trap tidy EXIT

# --- suites

# The suites that there are, from the cheapest to the dearest.
known() {
    for file in "$here"/tests/unit/*.c guard "$here"/tests/engine/*.c names sim \
        sentinels sim_shared sim_cluster sim_quorum sim_healing "$here"/tests/live/*.c \
        cxx lua54 unload kqueue replay mutex compile standards; do
        suite=$(basename "$file" .c)
        echo "${suite#test_}"
    done
}

# source_of SUITE: the file that it begins with.
source_of() (
    cd "$here" || exit 1
    case $1 in
    guard) echo tests/building/compile/calls.cc ;;
    cxx) echo tests/cxx/test_cxx.cc ;;
    sim | mutex) echo "stress/$1/$1.c" ;;
    sentinels | sim_*) echo stress/sim/sim.c ;;
    lua54) echo tests/model/model.c ;;
    kqueue) echo tests/ports/kqueue.sh ;;
    replay) echo fuzz/replay.c ;;
    *) echo tests/*/"test_$1".* ;;
    esac
)

# place DIRECTORY [MUTANT]: a directory that looks like the project, with its own src/ and header.
# tools/ is a copy too, so that the generator cannot follow a link back into the project.
place() {
    mkdir -p "$1/out"
    ln -s "$here"/* "$1/" 2>/dev/null
    rm -f "$1/dlock.h" "$1/build" "$1/src" "$1/tools"
    cp -RL "$here/src" "$here/tools" "$1/" || return
    [ -z "$2" ] || read_lists "$1" apply "$2" || return
    sh "$1/tools/header.sh"
}

compile() {
    # shellcheck disable=SC2086 # flags are words
    $cc -std=gnu11 -w -O0 -I. $hiredis_cflags $lua_cflags "$@"
}

# link PROGRAM SOURCE...
link() {
    program=$1
    shift
    # shellcheck disable=SC2086 # libraries are words
    compile -o "$program" "$@" "$work"/*.o "${model:-$work/model/5.1.o}" -lcmocka $hiredis_libs \
        $tls_libs $lua_libs -lm -lpthread
}

# split_header DIRECTORY PATTERN: writes DIRECTORY/dlock.h; see split.awk.
split_header() {
    mkdir -p "$1" && awk -v keep="$2" -f tools/split.awk >"$1/dlock.h"
}

declarations() { awk -f tools/split.awk | grep -v '^#line '; }

# Succeeds if this directory differs from the base only inside of functions that are not inline.
changes_only_bodies() { declarations | cmp -s - "$work/base/out/declarations"; }

# link_patched SUITE SOURCE: compiles only the files that the mutant changes. Their functions come
# first in the link, and so replace those of the unchanged library, which is not optimized.
link_patched() {
    object=$work/base/out/$1.o
    [ -f "$object" ] || compile -iquote "$work/base/out/declared" -c -o "$object" "$2" || return
    changed=$(diff -rq src "$work/base/src" | cut -d ' ' -f 2 | paste -s -d '|' -)
    split_header "out/$1.patch" "$changed" &&
        link "out/$1" -iquote "out/$1.patch" tests/support/linked/library.c "$object" \
            "$work/base/out/library.o" -Wl,--allow-multiple-definition
}

# script SUITE TEXT: makes out/SUITE.
script() {
    printf '#!/bin/sh\n%s\n' "$2" >"out/$1" && chmod +x "out/$1"
}

# build DIRECTORY SUITE: makes DIRECTORY/out/SUITE.
build() (
    cd "$1" || exit 1
    file=$(source_of "$2")
    case $file in
    */kqueue.sh)
        script "$2" "exec sh $file tests/unit/test_transport.c tests/live/test_live_descriptors.c"
        ;;
    *.sh) script "$2" "exec sh $file" ;;
    tests/cxx/*)
        # shellcheck disable=SC2086 # flags are words
        compile -c -o out/implementation.o tests/cxx/implementation.c &&
            ${CXX:-g++} -std=c++20 -w -O0 -I. $hiredis_cflags -o "out/$2" "$file" \
                out/implementation.o "$work"/*.o -lcmocka $hiredis_libs $tls_libs -lpthread
        ;;
    *.cc)
        # shellcheck disable=SC2086 # flags are words
        ${CXX:-g++} -std=gnu++17 -w -O0 -I. $hiredis_cflags -o "out/$2" "$file" $hiredis_libs \
            -lpthread
        ;;
    tests/model/model.c)
        lua_cflags=$(pkg-config --cflags lua5.4 2>/dev/null || echo -I/usr/include/lua5.4)
        lua_libs=$(pkg-config --libs lua5.4 2>/dev/null || echo -llua5.4)
        model=$file
        link out/features tests/engine/test_engine_features.c &&
            script "$2" "for scores in exponent integer float; do
                DLOCK_TEST_SCORES=\$scores out/features || exit 1; done"
        ;;
    fuzz/replay.c)
        runs=
        for target in fuzz/corpus/*; do
            target=$(basename "$target")
            link "out/replay_$target" "$file" "fuzz/$target.c" || exit 1
            runs="$runs out/replay_$target fuzz/corpus/$target || exit 1;"
        done
        script "$2" "$runs"
        ;;
    stress/mutex/*)
        link out/stress stress/shared/*/*.c stress/mutex/*.c &&
            script "$2" "exec out/stress --processes 8 --keys 2 --seconds 5"
        ;;
    stress/sim/*)
        case $2 in
        sim) setup='--seeds 1000' ;;
        sentinels) setup='--seeds 1000 --sentinels' ;;
        sim_healing) setup='--seeds 200 --quorum 3 --faults rolling-restart,partial-break' ;;
        sim_quorum) setup='--seeds 200 --quorum 5' ;;
        *) setup="--seeds 200 --${2#sim_}" ;;
        esac
        link out/simulator stress/sim/*.c stress/shared/program/program.c &&
            script "$2" "exec out/simulator --first $setup"
        ;;
    *)
        if ! grep -q '^#define DLOCK_' "$file" && changes_only_bodies; then
            link_patched "$2" "$file"
        else
            link "out/$2" "$file"
        fi
        ;;
    esac
)

# run DIRECTORY SUITE SECONDS: 0 green, else red. What it says is in DIRECTORY/out/SUITE.log.
run() {
    (
        cd "$1" || exit 1
        # The first failing test ends the suite.
        export CMOCKA_TEST_ABORT=1
        # shellcheck disable=SC3045 # every shell of Linux has it
        ulimit -c 0
        # shellcheck disable=SC3045
        [ ! -f "$work/claims/$2/cpu" ] || ulimit -t "$(cat "$work/claims/$2/cpu")"
        exec timeout -k 5 "$(stretched "$3")" "out/$2" >"out/$2.log" 2>&1 </dev/null
    ) &
    program=$!
    wait "$program" 2>/dev/null
    status=$?
    program=
    return "$status"
}

# said STATUS LOG: what was red, in a few words.
said() {
    case $1 in
    124 | 137) echo 'not finished in time' && return ;;
    esac
    what=$(sed -n 's/^\[  FAILED  \] \([a-z][A-Za-z0-9_]*\).*/\1/p
        s/^not ok - //p' "$2" | head -n 1)
    if [ -z "$what" ]; then
        what=$(sed -n 's/^\[ RUN  *\] //p' "$2" | tail -n 1)
    fi
    echo "${what:-exit status $1}"
}

# is_green SUITE: on the header as it is? Found out once, by whoever needs it first; and how long it
# takes, for what takes much longer hangs. Sets `limit`.
is_green() {
    claim=$work/claims/$1
    if mkdir "$claim" 2>/dev/null; then
        since=$(date +%s)
        times >"$claim/times"
        if build "$work/base" "$1" >"$work/base/out/$1.log" 2>&1 && run "$work/base" "$1" 600; then
            echo $((10 + 4 * ($(date +%s) - since))) >"$claim/new"
            # On a busy machine that limit is long, so processor time ends a mutant that spins.
            times >>"$claim/times"
            awk -F '[ms]' 'NR % 2 == 0 { used = 60 * ($1 + $3) + $2 + $4 - used }
                END { print int(10 + 4 * used) }' "$claim/times" >"$claim/cpu"
        else
            sed 's/^/    /' "$work/base/out/$1.log" | tail -n 12 >&2
            echo red >"$claim/new"
        fi
        mv "$claim/new" "$claim/limit"
    fi
    while [ ! -f "$claim/limit" ]; do
        sleep 0.5
    done
    limit=$(cat "$claim/limit")
    [ "$limit" != red ]
}

# Every suite would "catch" a script with a syntax error.
scripts_compile() {
    sh "$1/tools/header.sh" --scripts "$1/out" && luac5.1 -p "$1"/out/*.lua
}

# --- one mutant

# caught DIRECTORY SUITE...: sets `by` to what caught it.
caught() {
    place=$1
    shift
    by=
    words=
    for suite; do
        is_green "$suite" || continue
        if ! build "$place" "$suite" >"$place/out/$suite.log" 2>&1; then
            sed 's/^/    /' "$place/out/$suite.log" | head -n 20 >&2
            by=error
            words="does not compile: $suite"
            return
        fi
        if ! run "$place" "$suite" "$limit"; then
            [ "$words" ] || words=$(said "$status" "$place/out/$suite.log")
            by="$by${by:+,}$suite"
            [ "$all" ] || return
        fi
        rm -f "$place/out/$suite"
    done
}

# mutate NAME FILE HINT...: a line for it, and one in the results.
mutate() {
    name=$1
    path=$2
    shift 2
    began=$(date +%s)
    tried=
    for suite in "$@" $suites; do
        case " $tried " in
        *" $suite "*) ;;
        *) case " $suites " in *" $suite "*) tried="$tried $suite" ;; esac ;;
        esac
    done
    by=error
    words='the header or a script cannot be made'
    if place "$work/of/$name" "$name" &&
        { [ "${path%%/*}" != scripts ] || scripts_compile "$work/of/$name"; }; then
        # shellcheck disable=SC2086 # words
        caught "$work/of/$name" $tried
    fi
    [ "$keep" ] || rm -rf "${work:?}/of/$name"
    seconds=$(($(date +%s) - began))
    echo "$name ${path%%/*} ${by:-none} $seconds" >>"$work/results"
    nth=$(grep -c . "$work/results")
    case $by in
    '') verdict='NOT CAUGHT' ;;
    error) verdict="FAULT: $words" ;;
    *) verdict="$(echo "$by" | sed 's/,/, /g') ($words)" ;;
    esac
    printf '%3d/%d %-35s %-32s %3d s  %s\n' "$nth" "$count" "$path" "$name" "$seconds" "$verdict"
}

# Takes one mutant after the other that nobody has taken yet.
labour() {
    workers=
    trap 'end; exit 1' INT TERM HUP
    trap - EXIT
    while read -r name path hints; do
        if mkdir "$work/taken/$name" 2>/dev/null; then
            # shellcheck disable=SC2086 # words
            mutate "$name" "$path" $hints </dev/null
        fi
    done <"$work/mutants"
}

# --- all of them

known=$(known | tr '\n' ' ')
for suite in ${suites:-$known}; do
    case " $known " in *" $suite "*) ;; *) die "there is no suite $suite; there are: $known" ;; esac
done
suites=${suites:-$known}
read_lists "$here" check "$names" >"$work/mutants" || die 'the list is wrong, see above'
count=$(grep -c . "$work/mutants")
[ "$count" -gt 0 ] || die 'there is no such mutant; --list shows those that there are'
while read -r name path hints; do
    for suite in $hints; do
        case " $known " in *" $suite "*) ;; *) die "$name: there is no suite $suite" ;; esac
    done
done <"$work/mutants"
[ -z "$check" ] || exit 0

mkdir "$work/claims" "$work/of" "$work/taken" "$work/model"
: >"$work/results"
place "$work/base" || exit 1
(
    cd "$work/base" || exit 1
    for part in tests/support/*.c tests/servers/*.c; do
        compile -O2 -c -o "$work/${part##*/}.o" "$part" || exit 1
    done
    compile -O2 -c -o "$work/model/5.1.o" tests/model/model.c &&
        declarations >out/declarations &&
        split_header out/declared '' && split_header out/defined . &&
        compile -iquote out/defined -c -o out/library.o tests/support/linked/library.c
) || exit 1

# Is it the copy that is compiled? Else everything would be green, or nothing.
place "$work/error" || exit 1
echo '#error "the mutant is compiled"' | tee -a "$work/error/dlock.h" >>"$work/error/src/dlock.h"
first=${suites%% *}
case $(source_of "$first") in
*.c)
    build "$work/error" "$first" 2>&1 | grep -q 'the mutant is compiled' ||
        die "$first does not compile the copy of dlock.h"
    ;;
esac

echo "$count mutants, $(echo "$suites" | wc -w) suites, $jobs at a time"
i=0
while [ $i -lt "$jobs" ]; do
    labour &
    workers="$workers $!"
    i=$((i + 1))
done
wait

awk '{ folders[$2]++
       if ($3 == "none" || $3 == "error") missed[$2]++
       n = split($3, by, ",")
       for (i = 1; i <= n; i++) { times[by[i]]++ } }
     END {
         for (suite in times) if (suite !~ /^(none|error)$/)
             printf "suite %-20s caught %3d\n", suite, times[suite] | "sort"
         close("sort")
         for (folder in folders)
             printf "src/%-22s caught %3d of %3d\n", folder, folders[folder] - missed[folder], \
                 folders[folder] | "sort"
     }' "$work/results"
failed=$(awk '$3 == "none" || $3 == "error"' "$work/results" | grep -c .)
awk '$3 == "none" || $3 == "error" {
         print ($3 == "none" ? "not caught: " : "a fault of the list: ") $1 }' "$work/results"
passed=$(($(grep -c . "$work/results") - failed))
for suite in "$work"/claims/*/limit; do
    grep -qsx red "$suite" || continue
    echo "red without any mutant, so that it was left out: $(basename "${suite%/limit}")"
    failed=$((failed + 1))
done
[ $((passed + failed)) -ge "$count" ] || failed=$((count - passed))
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
