#!/bin/sh
# Generates src/protocol/lua.h from src/scripts/, and then dlock.h from src/.
#
#     header.sh                      writes both files, if they would change
#     header.sh --check              writes nothing, and fails if one of them is stale
#     header.sh --scripts DIRECTORY  only writes each script there, as the server sees it

export LC_ALL=C
mode=$1
case $#$mode in
0 | 1--check) ;;
2--scripts) mkdir -p "$2" && scripts=$(CDPATH='' cd "$2" && pwd) || exit 1 ;;
*) echo 'usage: header.sh [--check | --scripts DIRECTORY]' >&2 && exit 2 ;;
esac
CDPATH='' cd "$(dirname "$0")/.." || exit 1
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT

# update FILE SOURCES: gives the file the content of $work/new.
update() {
    cmp -s "$work/new" "$1" && return
    if [ "$mode" = --check ]; then
        echo "$1 is stale: it differs from $2. Edit only $2, and then run: make header" >&2
        exit 1
    fi
    cat "$work/new" >"$1" || exit 1
}

sha1=sha1sum
command -v sha1sum >/dev/null || sha1=shasum # on a Mac
awk -v work="$work" -v sha1="$sha1" -f tools/header/scripts.awk \
    src/public.h src/base/config.h src/scripts/*.lua >"$work/new" || exit 1
if [ "$mode" = --scripts ]; then
    cp "$work"/*.lua "$scripts"
    exit
fi
update src/protocol/lua.h src/scripts/

awk -f tools/header/amalgamate.awk >"$work/new" || exit 1
update dlock.h src/
