#!/bin/sh
# Generates dlock.h from src/.
#
#     header.sh            writes dlock.h, if it would change
#     header.sh --check    writes nothing, and fails if dlock.h is stale

cd "$(dirname "$0")/.." || exit 1
case $* in
'' | --check) ;;
*) echo 'usage: header.sh [--check]' >&2 && exit 2 ;;
esac
new=$(mktemp) || exit 1
trap 'rm -f "$new"' EXIT

awk -f tools/amalgamate.awk >"$new" || exit 1
cmp -s "$new" dlock.h && exit 0
if [ "$1" = --check ]; then
    echo 'dlock.h is stale: it differs from src/. Edit only src/, and then run: make header' >&2
    exit 1
fi
cat "$new" >dlock.h
