#!/bin/sh
# Extracts the samples of the pages, and compiles them. Read with ".".

. tests/harness/shell/checks.sh

# same WHAT ONE OTHER: two texts are the same, and not empty.
same() {
    [ -n "$2" ] && [ "$2" = "$3" ]
    verdict $? "$1" "one:
$2
other:
$3"
}

# here FILE...: prints a sample, with the test's server in place of the one that it names.
here() { sed -E "s#([\"=])(redis|valkey|unix)[a-z+]*://[^\"]*#\\1unix://$socket#" "$@"; }

# extract PAGE: each block that names its language becomes a file $work/PAGE-NUMBER.LANGUAGE. Each
# language is numbered separately. In the pages on event loops, headings replace the numbers. A page
# in any folder but docs/ is named FOLDER-PAGE, because another page may have the same file name.
extract() {
    stem=$(echo "${1#docs/}" | tr / -)
    here "$1" | awk -v out="$work/${stem%.md}" '
        /^## / { heading = "-" tolower(substr($0, 4)); gsub(/ /, "-", heading) }
        /^```./ {
            language = /^```(c\+\+|cpp)$/ ? "cc" : substr($0, 4)
            file = out (out ~ /event-loops$/ ? heading : "-" ++count[language]) "." language
            next
        }
        /^```/ { file = "" }
        file { print >file }'
}

compiler() { # of a file
    case $1 in
    *.cc)
        standard=17
        ! grep -q 'std::stop_source' "$1" || standard=20
        echo "${CXX:-g++} -std=gnu++$standard"
        ;;
    *) echo "${CC:-cc}" ;;
    esac
}

# The implementation is slow to compile, so all samples share dlock.o. A sample that asks for the
# implementation gets all of it except the bodies of the functions, so names that clash still show.
mkdir "$work/declared"
sh tools/header.sh --lua && awk -f tools/header/split.awk >"$work/declared/dlock.h" || exit 1
# shellcheck disable=SC2086 # words
${CC:-cc} $HIREDIS_CFLAGS -O0 -DDLOCK_IMPLEMENTATION -x c -c -o "$work/dlock.o" dlock.h

# builds FILE COMPILER ARGUMENT...: runs the compiler. The linker drops the implementation's unused
# tables, because they point to functions that dlock.o does not export.
builds() {
    source=$1
    driver=$2
    shift 2
    if grep -q '^#define DLOCK_IMPLEMENTATION' "$source"; then
        set -- -iquote "$work/declared" -fdata-sections -Wl,--gc-sections "$work/dlock.o" "$@"
    fi
    "$driver" "$@"
}

# Samples are fragments, so they leave things unused. clang needs the second flag for that.
warnings='-Wall -Wextra -Wno-unused -Wno-unused-parameter -Werror'

# compiles WHAT FILE [FLAGS]: makes FILE.program as a beginner would, but warnings count.
compiles() {
    # shellcheck disable=SC2046,SC2086 # words
    said=$(builds "$2" $(compiler "$2") -I. $HIREDIS_CFLAGS $warnings \
        "$2" -o "$2.program" $3 ${HIREDIS_LIBS:--lhiredis} -lpthread 2>&1)
    same "$1 compiles and links" "$?$said" 0
}

# Puts the command dlock into PATH. `make test-all` has already built it.
provide_command() {
    export PATH="$PWD/build/debug:$PATH"
    said=$(MAKEFLAGS='' make --no-print-directory build/debug/dlock 2>&1)
    verdict $? 'make build/debug/dlock' "$said"
}
