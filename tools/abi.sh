#!/bin/sh
# Compares the shared library's symbols and types with their description in tools/abi.
#
#     abi.sh check      fails for any difference, so that an addition is recorded too
#     abi.sh record     writes the description, unless the change needs another SONAME
#
# Further arguments are descriptions from releases, with which the library must be compatible too.
# The description is that of 64-bit Linux.

set -e
cd "$(dirname "$0")/.."
fail() { echo "$1" >&2 && exit 1; }
case ${1:-} in check | record) ;; *) fail 'usage: abi.sh check|record [FILE...]' ;; esac
action=$1
shift

library=build/abi/libdlock.so
current=build/abi/current.xml
MAKEFLAGS='' make -s $library CC=gcc CFLAGS=-O0 CPPFLAGS= LDFLAGS=

# These options leave out what depends on the machine, or changes with the implementation.
abidw --header-file src/public.h --header-file tools/abi/constants.c --drop-private-types \
    --exported-interfaces-only --drop-undefined-syms \
    --no-architecture --no-corpus-path --no-comp-dir-path --no-elf-needed --no-show-locs \
    --no-parameter-names --no-write-default-sizes --type-id-style hash --out-file $current $library
soname=$(sed -n "1s/.* soname='\([^']*\)'.*/\1/p" $current)
recorded=tools/abi/$soname.xml

# compare DESCRIPTION OPTION
compare() { abidiff --no-default-suppression "$2" "$1" $current; }

[ ! -e "$recorded" ] || set -- "$recorded" "$@"
for description; do
    compare "$description" --no-added-syms ||
        fail "This change breaks programs that use $soname. Undo it, or see src/api/abi.h."
done

# A function that has only moved changes the text of a description, but not the comparison.
if [ -e "$recorded" ] && compare "$recorded" --harmless; then
    echo "$recorded is up to date"
elif [ "$action" = record ]; then
    rm -f tools/abi/*.xml
    cp $current "$recorded"
    echo "wrote $recorded"
else
    fail "$recorded lacks this change. Run: make abi"
fi
