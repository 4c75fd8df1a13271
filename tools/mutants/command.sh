#!/bin/sh
# For tools/mutants.sh, which reads it with ".": builds the command for its suites, in a copy of the
# project. Each mutant gets its own program, because a test may clear the environment.
# shellcheck disable=SC2154 # mutants.sh sets `work`

# Prints the sources for which the objects of the unchanged command cannot be used.
sources_to_compile() {
    if [ "$PWD" != "$work/base" ] && cmp -s dlock.h "$work/base/dlock.h"; then
        differing=$(LC_ALL=C diff -rq cli "$work/base/cli" | cut -d ' ' -f 2)
        echo "$differing" | grep -qv '\.c$' || { echo "$differing" && return; }
    fi
    echo cli/*.c cli/*/*.c
}

# The suites look for these programs beside the command.
build_server_programs() {
    link_alone out/cli/nodes tests/harness/servers/programs/nodes.c \
        "$work/nodes.c.o" "$work/members.c.o" &&
        link_alone out/cli/sentinels tests/harness/servers/programs/sentinels.c \
            "$work/fleet.c.o" "$work/members.c.o"
}

# Makes out/cli/dlock. $work/base must be built first.
build_command() {
    [ ! -x out/cli/dlock ] || return 0
    if [ "$PWD" = "$work/base" ]; then
        mkdir out/cli && build_server_programs || return
    else
        cp -R "$work/base/out/cli" out/ && rm out/cli/dlock || return
    fi

    for source in $(sources_to_compile); do
        compile -c -o "out/cli/$(echo "$source" | tr / -).o" "$source" || return
    done
    link_alone out/cli/dlock out/cli/*.o
}
