#!/bin/sh
# Sets `pages` to all pages of the manual, and helps to run their commands. Read with "." after
# tests/harness/shell/checks.sh.

# shellcheck disable=SC2034 # the scripts that read this file use it
pages="README.md CHANGELOG.md CONTRIBUTING.md $(find docs examples -name '*.md' | sort | xargs)"
top=$PWD
borrowed=

# block PAGE START: prints the page's indented block that begins with this text. If there is none,
# it prints a command that fails, so that no test passes by running nothing.
block() { block_in_input "$2" <"$top/$1"; }
block_in_input() {
    awk -v RS= -v start="    $1" '
        index($0, start) == 1 { print; is_found = 1; exit }
        END { if (!is_found) print "echo the page has no such block; exit 99" }' | sed 's/^    //'
}

# Prints the README's C program, with which the guide begins. Its work is to print the fence.
# shellcheck disable=SC2016 # backticks of Markdown
first_program() {
    sed -n '/^```c$/,/^```$/{/^```$/q; /^```/!p;}' "$top/README.md" |
        sed 's/puts(".*")/printf("acquired, fence %lld\\n", (long long)dlock_fence(\&lock))/'
}

# session PAGE TARGET: the page's block that runs this target of make, with its output.
session() { sed -n "/^\$ make $2 /,/^\`\`\`\$/p" "$top/$1" | sed '$d'; }

# shown_command PAGE TARGET: the command of that block. It fails unless the README has it too.
shown_command() {
    session "$@" | sed -n 's/^\$ //p' | grep -xF "$(block README.md "make $2 ")" || echo 'exit 99'
}

# says_as_shown PAGE TARGET: the last run printed each line of that block, apart from numbers and
# keys. What follows a second comma or a semicolon depends on the faults that a short run has met.
says_as_shown() {
    outline <"${out:?}" >"${work:?}/printed"
    session "$@" | sed 1d | outline >"$work/shown"
    [ -s "$work/shown" ] && ! grep -vxFf "$work/printed" "$work/shown"
}
outline() { sed 's/key-[0-9a-f]*/KEY/; s/[0-9][0-9.]*/N/g; s/^ *//; s/;.*//' | cut -d , -f 1,2; }

# man_block START: the same for the man page.
man_block() {
    sed "s/\\\\-/-/g; s/\\\\(aq/'/g; /^\\.nf/,/^\\.fi/!d; s/^\\..*//; s/^./    &/" \
        "$top/cli/share/dlock.1" | block_in_input "$1"
}

# Copies the sources to $checkout, where a page's commands cannot disturb other suites.
check_out() {
    checkout=${work:?}/dlock
    mkdir "$checkout"
    copy_sources "$top" "$checkout"
}

# borrow PLACE PROGRAM [OPTIONS]: puts a program that is already built into the checkout, where make
# does not build it again. The options follow those of the page, to shorten a run.
borrow() {
    mkdir -p "$checkout/${1%/*}"
    printf '#!/bin/sh\nexec "%s" "$@" %s\n' "$(realpath "$2")" "${3-}" >"$checkout/$1"
    chmod +x "$checkout/$1"
    borrowed="$borrowed --old-file=$1"
}

# typed COMMANDS: runs them in the checkout, until one fails. They install nothing on this machine:
# the home is $work/home, and with sudo, make installs below $work/root.
typed() {
    run 600 env -C "$checkout" -u MAKELEVEL MAKEFLAGS= NO_INSTALL=1 HOME="$work/home" sh -ec "
        make() { command make $borrowed \"\$@\"; }
        sudo() (export DESTDIR='$work/root' && \"\$@\")
        $1"
}
