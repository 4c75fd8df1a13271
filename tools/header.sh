#!/bin/sh
# Generates build/generated/lua.h from src/scripts/, and then dlock.h from src/.
#
#     header.sh                      writes both files, if they would change
#     header.sh --lua                writes only the first, which builds from src/ need
#     header.sh --check              writes nothing, and fails if dlock.h is stale
#     header.sh --scripts DIRECTORY  only writes each script there, as the server sees it

export LC_ALL=C
mode=$1
case $#$mode in
0 | 1--check | 1--lua) ;;
2--scripts) mkdir -p "$2" && scripts=$(CDPATH='' cd "$2" && pwd) || exit 1 ;;
*) echo 'usage: header.sh [--check | --lua | --scripts DIRECTORY]' >&2 && exit 2 ;;
esac
CDPATH='' cd "$(dirname "$0")/.." || exit 1
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT

# update FILE NEW: leaves an equal file alone, so that make does not build everything again.
update() { cmp -s "$2" "$1" || cat "$2" >"$1" || exit 1; }

sha1=sha1sum
command -v sha1sum >/dev/null || sha1=shasum # on a Mac
awk -v work="$work" -v sha1="$sha1" -f tools/header/scripts.awk \
    src/public.h src/base/config.h src/scripts/*.lua >"$work/lua.h" || exit 1
if [ "$mode" = --scripts ]; then
    cp "$work"/*.lua "$scripts"
    exit
fi
if [ "$mode" != --check ]; then
    mkdir -p build/generated && update build/generated/lua.h "$work/lua.h" || exit 1
fi
[ "$mode" != --lua ] || exit 0

awk -v generated="$work/lua.h" -f tools/header/amalgamate.awk >"$work/dlock.h" || exit 1
if [ "$mode" != --check ]; then
    update dlock.h "$work/dlock.h"
elif ! cmp -s "$work/dlock.h" dlock.h; then
    echo 'dlock.h is stale: it differs from src/. Edit only src/, and then run: make header' >&2
    exit 1
fi
