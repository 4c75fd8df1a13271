#!/bin/sh
# Writes dlock.h without the bodies of its functions: see split.awk.
#
#     declare.sh FILE
#
# If only line numbers have changed, the file keeps its time, so make does not compile its users
# again. It still gets the new numbers, for the next compiler error.

set -e
file=$1
# The file is replaced in one step, so an interrupted run cannot leave a part of it.
new=$file.$$
trap 'rm -f "$new"' EXIT
awk -f tools/header/split.awk >"$new"

unnumbered() { sed 's/^#line [0-9]*/#line/' "$1"; }
# With __LINE__, the numbers would be part of the code.
if [ -e "$file" ] && ! grep -q __LINE__ "$new" &&
    [ "$(unnumbered "$file")" = "$(unnumbered "$new")" ]; then
    touch -r "$file" "$new"
fi
mv "$new" "$file"
