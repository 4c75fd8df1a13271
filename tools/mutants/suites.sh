#!/bin/sh
# For tools/mutants.sh, which reads it with ".": which suites there are, and how each is built.
# shellcheck disable=SC2154 # mutants.sh sets `here` and `work`

. "$here/tests/harness/shell/sources.sh"

# Compiling is most of the work, and without optimization clang needs half the time of gcc.
cc=${CC:-cc}
[ "$cc" != cc ] || ! command -v clang >/dev/null || cc=clang
cxx=${CXX:-g++}
[ "$cxx" != g++ ] || ! command -v clang++ >/dev/null || cxx=clang++
hiredis_cflags=${HIREDIS_CFLAGS-$(pkg-config --cflags hiredis 2>/dev/null)}
hiredis_libs=${HIREDIS_LIBS:-$(pkg-config --libs hiredis 2>/dev/null || echo -lhiredis)}
lua_cflags=$(pkg-config --cflags lua5.1 2>/dev/null || echo -I/usr/include/lua5.1)
lua_libs=$(pkg-config --libs lua5.1 2>/dev/null || echo -llua5.1)
tls_libs=$(pkg-config --libs openssl 2>/dev/null || echo -lssl -lcrypto)
model=

# The suites that there are, from the cheapest to the dearest.
known() {
    for file in "$here"/tests/unit/*.c guard "$here"/tests/engine/*/test_*.c names sim \
        sentinels sim_shared sim_cluster sim_quorum sim_healing sim_planned sim_restarts \
        "$here"/tests/live/*/test_*.c cxx lua54 unload kqueue replay mutex compile \
        standards guest; do
        suite=${file##*/test_}
        echo "${suite%.c}"
    done
    for file in "$here"/tests/cli/*/test_*.sh; do
        suite=${file##*/test_}
        echo "${suite%.sh}"
    done | LC_ALL=C sort
}

# file_of SUITE: the file in tests/ that is named after it. Fails if there is none.
file_of() {
    for file in "$here"/tests/*/"test_$1".* "$here"/tests/*/*/"test_$1".c \
        "$here"/tests/*/*/"test_$1".sh; do
        [ ! -f "$file" ] || { echo "${file#"$here"/}" && return; }
    done
    return 1
}

# source_of SUITE: the file that it begins with.
source_of() (
    cd "$here" || exit 1
    case $1 in
    guard) echo tests/building/compile/calls.cc ;;
    cxx) echo tests/cxx/test_cxx.cc ;;
    sim | mutex) echo "stress/$1/$1.c" ;;
    sentinels | sim_*) echo stress/sim/sim.c ;;
    lua54) echo tests/harness/model/model.c ;;
    kqueue) echo tests/ports/kqueue.sh ;;
    replay) echo fuzz/replay.c ;;
    *) file_of "$1" ;;
    esac
)

# is_steady SUITE: succeeds if the suite is short, and does not depend on the machine's speed.
is_steady() {
    set -- "$here/tests/unit/test_$1.c" "$here"/tests/engine/*/"test_$1.c"
    [ -f "$1" ] || [ -f "$2" ]
}

# has_script FOLDER SUITE: succeeds if one of the subjects in that folder of tests/ has the script.
has_script() {
    set -- "$here/tests/$1"/*/"test_$2.sh"
    [ -f "$1" ]
}

is_command() { has_script cli "$1"; }

# is_quick SUITE: succeeds if --quick may run it. The command's suite here waits for nothing.
is_quick() { is_steady "$1" || [ "$1" = command_slips ]; }

# is_script SUITE: succeeds if the suite compiles or reads the header while it runs, or tests the
# command. It cannot use the shared build.
is_script() { [ "$1" = kqueue ] || has_script building "$1" || is_command "$1"; }

# tests_of SUITE: the file with its main(), if DLOCK_TEST can choose among its tests.
tests_of() {
    case $1 in
    lua54) set -- engine_features ;;
    command_flock) return 1 ;;
    esac
    for file in "$here"/tests/*/"test_$1".c "$here"/tests/*/*/"test_$1".c \
        "$here"/tests/*/"test_$1".cc "$here"/tests/cli/*/"test_$1".sh; do
        [ ! -f "$file" ] || { echo "${file#"$here"/}" && return; }
    done
    return 1
}

# place DIRECTORY: makes a directory like the project, with its own sources and no header.
# tools/ is a copy too, so that the generator cannot follow a link back into the project.
place() {
    mkdir -p "$1/out"
    ln -s "$here"/* "$1/" 2>/dev/null
    rm -f "$1/dlock.h" "$1/build" "$1/src" "$1/cli" "$1/tools"
    cp -RL "$here/src" "$here/cli" "$here/tools" "$1/"
}

# read_checks DIRECTORY MODE NAMES: reads the list of fuzz/power.sh; see lists.awk.
read_checks() (
    cd "$1" || exit 1
    # shellcheck disable=SC2046 # the names have no blanks
    LC_ALL=C awk -v mode="$2" -v only="$3" -f tools/mutants/lists.awk $(find src -name '*.h') \
        cli/*.c cli/*/*.c fuzz/checks.txt
)

compile() {
    # shellcheck disable=SC2086 # flags are words
    $cc -std=gnu2x -w -O0 -I. $hiredis_cflags $lua_cflags "$@"
}

# link PROGRAM SOURCE...
link() {
    program=$1
    shift
    # shellcheck disable=SC2086 # libraries are words
    compile -o "$program" "$@" "$work"/*.o "${model:-$work/model/5.1.o}" -Wl,--as-needed \
        -lcmocka $hiredis_libs $tls_libs $lua_libs -lm -lpthread
}

# build_shared PART: in the planted copy, compiles one of the things that most suites link.
build_shared() (
    cd "$work/planted" || exit 1
    case $1 in
    model) compile -O1 -c -o "$work/model/5.1.o" tests/harness/model/model.c ;;
    library)
        mkdir out/declared out/defined &&
            awk -f tools/header/split.awk >out/declared/dlock.h &&
            awk -v keep=. -f tools/header/split.awk >out/defined/dlock.h &&
            compile -iquote out/defined -c -o out/library.o tests/harness/linked/library.c
        ;;
    support)
        for part in $harness_sources tools/mutants/number.c; do
            compile -c -o "$work/${part##*/}.o" "$part" || exit 1
        done
        ;;
    esac
)

# link_alone PROGRAM SOURCE...: without tests/harness, whose names the program may use itself.
link_alone() {
    # shellcheck disable=SC2086 # libraries are words
    compile -o "$@" "$work/number.c.o" $hiredis_libs $tls_libs -lm -lpthread
}

# script SUITE TEXT: makes out/SUITE.
script() {
    printf '#!/bin/sh\n%s\n' "$2" >"out/$1" && chmod +x "out/$1"
}

# Makes the objects in out/sim.d. Only kernel.c has the Lua scripts, so a mutant of those can use
# the other objects of the planted copy, which is built first.
compile_simulator() {
    set -- stress/sim/*.c stress/sim/*/*.c stress/shared/program/program.c
    mkdir -p out/sim.d
    if [ "$PWD" != "$work/planted" ] && [ "${path%%/*}" = scripts ]; then
        cp "$work"/planted/out/sim.d/*.o out/sim.d || return
        set -- stress/sim/world/kernel.c
    fi
    for source; do
        compile -c -o "out/sim.d/$(echo "$source" | tr / -).o" "$source" || return
    done
}

# All suites of the simulator share one program.
build_simulator() {
    start='exec out/simulator --first --seeds'
    compile_simulator && link out/simulator out/sim.d/*.o &&
        script sim "$start 1000" &&
        script sentinels "$start 1000 --sentinels" &&
        script sim_planned "$start 500 --sentinels --faults planned-failover,rolling-restart" &&
        script sim_restarts "$start 600 --restarts" &&
        script sim_shared "$start 200 --shared" &&
        script sim_cluster "$start 200 --cluster" &&
        script sim_quorum "$start 200 --quorum 5" &&
        script sim_healing "$start 200 --quorum 3 --faults rolling-restart,partial-break"
}

# build DIRECTORY SUITE: makes DIRECTORY/out/SUITE.
build() (
    cd "$1" || exit 1
    file=$(source_of "$2")
    case $file in
    */kqueue.sh)
        # Without -w, a warning of the compiler would count as a catch.
        script "$2" "CC='$cc -w' exec sh $file tests/unit/test_transport.c \
            tests/live/loop/test_live_descriptors.c"
        ;;
    tests/cli/*) build_command && script "$2" "exec sh $file out/cli/dlock" ;;
    *.sh) script "$2" "exec sh $file" ;;
    tests/cxx/*)
        # shellcheck disable=SC2086 # flags are words
        compile -c -o out/implementation.o tests/cxx/implementation.c &&
            $cxx -std=c++20 -w -O0 -I. $hiredis_cflags -o "out/$2" "$file" \
                out/implementation.o "$work"/*.o -lcmocka $hiredis_libs $tls_libs -lpthread
        ;;
    *.cc)
        # shellcheck disable=SC2086 # flags are words
        ${CXX:-g++} -std=gnu++2b -w -O0 -I. $hiredis_cflags -o "out/$2" "$file" \
            "$work/number.c.o" $hiredis_libs -lpthread
        ;;
    tests/harness/model/model.c)
        lua_cflags=$(pkg-config --cflags lua5.4 2>/dev/null || echo -I/usr/include/lua5.4)
        lua_libs=$(pkg-config --libs lua5.4 2>/dev/null || echo -llua5.4)
        model=$file
        link out/features tests/engine/features/test_engine_features.c &&
            script "$2" "for scores in exponent integer float; do
                DLOCK_TEST_SCORES=\$scores out/features || exit 1; done"
        ;;
    fuzz/replay.c)
        runs=
        for target in fuzz/corpus/*; do
            target=$(basename "$target")
            case $target in ops) linker='link' ;; *) linker=link_alone ;; esac
            $linker "out/replay_$target" "$file" "fuzz/$target.c" || exit 1
            runs="$runs out/replay_$target fuzz/corpus/$target || exit 1;"
        done
        script "$2" "$runs"
        ;;
    stress/mutex/*)
        link_alone out/stress stress/shared/*/*.c stress/mutex/*.c stress/mutex/*/*.c \
            tests/harness/servers/*.c tests/harness/proxy/relay.c &&
            script "$2" "exec out/stress --processes 8 --keys 2 --seconds 5"
        ;;
    stress/sim/*) build_simulator ;;
    *)
        if [ -f out/library.o ] && ! grep -q '^#define DLOCK_' "$file"; then
            link "out/$2" -iquote out/declared "$file" out/library.o
        else
            link "out/$2" "$file"
        fi
        ;;
    esac
)
