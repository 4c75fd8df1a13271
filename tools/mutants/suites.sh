#!/bin/sh
# For tools/mutants.sh, which reads it with ".": which suites there are, and how each is built.
# shellcheck disable=SC2154 # mutants.sh sets `here` and `work`

. "$here/tests/harness/shell/sources.sh"
. "$here/tools/packages/clang.sh"

# Compiling is most of the work, and without optimization clang needs half the time of gcc.
cc=${CC:-cc}
[ "$cc" != cc ] || ! command -v "$clang" >/dev/null || cc=$clang
cxx=${CXX:-g++}
[ "$cxx" != g++ ] || ! command -v "$clangxx" >/dev/null || cxx=$clangxx
hiredis_cflags=${HIREDIS_CFLAGS-$(pkg-config --cflags hiredis 2>/dev/null)}
hiredis_libs=${HIREDIS_LIBS:-$(pkg-config --libs hiredis 2>/dev/null || echo -lhiredis)}
lua_cflags=$(pkg-config --cflags lua5.1 2>/dev/null || echo -I/usr/include/lua5.1)
lua_libs=$(pkg-config --libs lua5.1 2>/dev/null || echo -llua5.1)
tls_libs=$(pkg-config --libs openssl 2>/dev/null || echo -lssl -lcrypto)

# The suites that there are, from the cheapest to the dearest.
known() {
    for file in "$here"/tests/unit/*.c guard "$here"/tests/engine/*/test_*.c sim sentinels \
        sim_shared sim_cluster sim_quorum sim_healing sim_planned sim_restarts sim_one_fault \
        "$here"/tests/live/*/test_*.c cxx kqueue replay_session; do
        suite=${file##*/test_}
        echo "${suite%.c}"
    done
}

# tests_of SUITE: the file with its main(), if DLOCK_TEST can choose among its tests.
tests_of() {
    for file in "$here"/tests/*/"test_$1".c "$here"/tests/*/*/"test_$1".c \
        "$here"/tests/*/"test_$1".cc; do
        [ ! -f "$file" ] || { echo "${file#"$here"/}" && return; }
    done
    return 1
}

# is_steady SUITE: succeeds if the suite is short, and does not depend on the machine's speed.
is_steady() {
    set -- "$here/tests/unit/test_$1.c" "$here"/tests/engine/*/"test_$1.c"
    [ -f "$1" ] || [ -f "$2" ]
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
    # shellcheck disable=SC2086 # libraries are words
    compile -o "$@" "$work"/*.o "$work/linked/model.o" -Wl,--as-needed \
        -lcmocka $hiredis_libs $tls_libs $lua_libs -lm -lpthread
}

# Writes the two forms of the planted header with which suites share one implementation.
split_header() (
    cd "$work/planted" && mkdir out/declared out/defined &&
        awk -f tools/header/split.awk >out/declared/dlock.h &&
        awk -v keep=. -f tools/header/split.awk >out/defined/dlock.h
)

# Prints what most suites are linked with, as in tests/tests.mk.
shared_parts() {
    printf '%s\n' library model support
    for file in "$here"/tests/harness/linked/world_of_*.c; do
        basename "$file" .c
    done
}

# build_shared PART: compiles it in the planted copy.
build_shared() (
    cd "$work/planted" || exit 1
    object=$work/linked/$1.o
    case $1 in
    model) compile -O1 -c -o "$object" tests/harness/model/model.c ;;
    library) compile -iquote out/defined -c -o "$object" tests/harness/linked/library.c ;;
    world_of_*) compile -iquote out/declared -c -o "$object" "tests/harness/linked/$1.c" ;;
    support)
        for part in $harness_sources tools/mutants/number.c; do
            compile -c -o "$work/${part##*/}.o" "$part" || exit 1
        done
        ;;
    esac
)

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
        script sim_one_fault "$start 600 --one-fault" &&
        script sim_shared "$start 200 --shared" &&
        script sim_cluster "$start 200 --cluster" &&
        script sim_quorum "$start 200 --quorum 5" &&
        script sim_healing "$start 200 --quorum 3 --faults rolling-restart,partial-break"
}

# build_tests SUITE: builds a suite in C. In the planted copy, it shares what it shares under make.
build_tests() {
    file=$(tests_of "$1") || return
    if [ "$PWD" != "$work/planted" ] || grep -q '^#define DLOCK_' "$file"; then
        link "out/$1" "$file"
    elif [ "${file#tests/engine/}" = "$file" ] ||
        grep -qE "^OWN_WORLD .* test_$1( |\$)" tests/tests.mk; then
        link "out/$1" -iquote out/declared "$file" "$work/linked/library.o"
    else
        link "out/$1" -iquote out/declared -DWORLD_IS_LINKED "$file" "$work/linked/library.o" \
            "$work"/linked/world_of_*.o
    fi
}

# build DIRECTORY SUITE: makes DIRECTORY/out/SUITE.
# shellcheck disable=SC2086 # flags are words
build() (
    cd "$1" || exit 1
    libraries="$work/number.c.o $hiredis_libs"
    case $2 in
    sim | sentinels | sim_*) build_simulator ;;
    kqueue)
        # Without -w, a warning of the compiler would count as a catch.
        script "$2" "CC='$cc -w' HIREDIS_LIBS='$libraries' exec sh tests/ports/kqueue.sh \
            tests/unit/test_transport.c"
        ;;
    cxx)
        compile -c -o out/implementation.o tests/cxx/implementation.c &&
            $cxx -std=c++20 -w -O0 -I. $hiredis_cflags -o "out/$2" tests/cxx/test_cxx.cc \
                out/implementation.o "$work"/*.o -lcmocka $hiredis_libs $tls_libs -lpthread
        ;;
    guard)
        ${CXX:-g++} -std=gnu++23 -w -O0 -I. $hiredis_cflags -o "out/$2" \
            tests/building/compile/calls.cc $libraries -lpthread
        ;;
    replay_session)
        compile -o out/session fuzz/replay.c fuzz/session.c $libraries $tls_libs -lm \
            -lpthread &&
            script "$2" 'exec out/session fuzz/corpus/session'
        ;;
    *) build_tests "$2" ;;
    esac
)
