#!/bin/sh
# What make compiles again after an edit of src/. A suite that shares the implementation is only
# linked again if it can be, and never runs old code. A tiny library stands in for the real one.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
unset MAKEFLAGS MAKELEVEL MFLAGS
mkdir "$work/copy"
copy_sources . "$work/copy"
cd "$work/copy" || exit 1

printf '#include "%s"\n' build/generated/lua.h base/probe.h >src/dlock.h
cat >src/base/probe.h <<'END'
static int body(void)
{
    return 10;
}
#define MACRO 20
struct sized { char bytes[30]; };
static const int constant = 40;
static inline int inlined(void)
{
    return 50;
}
END
cat >tests/unit/test_probe.c <<'END'
#include <stdio.h>
#include "dlock.h"
int main(void)
{
    printf("%d %d %zu %d %d\n", body(), MACRO, sizeof(struct sized), constant, inlined());
}
END
suite=build/debug/test_probe
declared=build/split/declared/dlock.h

# Without the harness and the search for packages, which would take most of the time.
build() { run 60 make -o deps USES_test_probe= "$@" $suite; }
edit() { sed -i "$1" src/base/probe.h; }
# builds WHAT OBJECTS OUTPUT: make compiles these objects, and then the suite prints this.
builds() {
    build
    compiled=$(sed -n 's|^  CC .*/\(.*\)\.o$|\1|p' "$out" | sort | xargs)
    check "$1: compiles $2" is "$status $compiled" "0 $2"
    check "$1: the suite runs the new code" is "$($suite)" "$3"
}
both='library test_probe'

builds 'the first build' "$both" '10 20 30 40 50'
edit 's/return 10;/int added = 1;\n    return 10 + added;/'
builds 'a longer body' library '11 20 30 40 50'
check 'a later compiler error gets the new line number' grep -q '^#line 6 .*probe.h' $declared
build -q
check 'a second make has nothing to do' is "$status" 0

edit 's/MACRO 20/MACRO 21/; s/return 10/\n&/'
builds 'a macro next to a moved line' "$both" '11 21 30 40 50'
edit 's/30/31/'
builds 'a struct' "$both" '11 21 31 40 50'
edit 's/40/41/'
builds 'a constant' "$both" '11 21 31 41 50'
edit 's/50/51/'
builds 'an inline function' "$both" '11 21 31 41 51'

sed -i '1i local probed = 1' src/scripts/release.lua
build
check 'a Lua script: the suite has the new text' grep -q 'local probed' $suite

edit 's/MACRO 21/MACRO 22/'
build CC=false
edit 's/added = 1/added = 2/'
builds 'a body, after a make that stopped early' "$both" '12 22 31 41 51'

rm $declared
builds 'removed declarations' test_probe '12 22 31 41 51'

edit 's/return 51/return __LINE__/'
build
edit 's/return 10/\n&/'
builds 'a moved __LINE__' "$both" '12 22 31 41 13'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
