#!/bin/sh
# The shared library has the interface that tools/abi describes. Changed copies of the sources show
# that the comparison detects an incompatible change, and that an upgrade keeps programs working.
# With QUICK set, it makes no such copy.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
unset MAKEFLAGS MAKELEVEL MFLAGS
sources=$PWD
mkdir "$work/copy"
copy_sources . "$work/copy"
cd "$work/copy" || exit 1

abi() { run 300 sh tools/abi.sh "$1"; }
change() { cp -R "$sources/src" . && sed -i "$1" src/*.h src/*/*.h src/*/*/*.h; }
fails_with() { is "$status" 1 && says "$1" && says "$2"; }

# keep NAME: stores the library, and a program that is compiled with its header, in that folder.
keep() {
    mkdir "$1"
    cp build/abi/libdlock.so "$1/libdlock.so.1"
    ${CC:-cc} -iquote src -iquote . -o "$1/program" "$work/opens.c" "$1/libdlock.so.1"
}
cat >"$work/opens.c" <<'END'
#include "dlock.h"
#include <stdio.h>
int main(void)
{
    dlock_error error;
    dlock_factory *factory = dlock_open("unix:///unused.sock", NULL, &error);
    printf("library %d: %s\n", dlock_version(), error.text);
    dlock_close(factory);
    return factory == NULL;
}
END

abi check
check 'the library has the recorded interface' is "$status" 0
check 'the description has no absolute path' eval "! grep -q \"='/\" tools/abi/*.xml"
if [ -n "${QUICK:-}" ]; then
    echo "$passed passed, $failed failed"
    exit $((failed > 0))
fi
keep today
cp build/abi/current.xml today

# --- compatible changes ---

change 's/^\(#define DLOCK_VERSION_MAJOR\) .*/\1 99/
    s/^\(typedef \)\?struct \(dlock_factory\|dlocki_record\|dlocki_gate\) {/& long double added;/
    s/dlocki_header_check/dlocki_renamed/'
check 'three private structs have grown' is "$(grep -r 'long double added' src | wc -l)" 3
abi check
check 'a later version with other internals passes' is "$status" 0
check 'its description is the same' cmp today/current.xml build/abi/current.xml
keep later

run 60 env LD_LIBRARY_PATH=later today/program
check 'a program runs with a later library' eval "is $status 0 && says 'library 99'"
run 60 env LD_LIBRARY_PATH=today later/program
check 'an older library refuses a program' fails_with 'dlock.h 99.' Upgrade

# --- incompatible changes ---

# breaks WHAT NAME CHANGE: the report has that name.
breaks() {
    change "$3"
    abi check
    check "$1: is incompatible" fails_with 'breaks programs' "$2"
}
breaks 'a new option' dlock_options 's/^} dlock_options;/int64_t added; &/'
breaks 'private members that swap places' _has_on_lost \
    's/^    int _claim;/int _has_on_lost;/; s/^    int _has_on_lost;/int _claim;/'
breaks 'another number for an event' DLOCK_EVENT_MUTE 's/X(MUTE, 9)/X(MUTE, 99)/'
breaks 'a removed symbol' dlocki_draw 's/^DLOCK_DEF \(uint32_t dlocki_draw(\)/static \1/'

abi record
check 'an incompatible change is not recorded' \
    eval "is $status 1 && diff -r '$sources/tools/abi' tools/abi"

cp build/abi/current.xml tools/abi/*.xml
run 300 sh tools/abi.sh check today/current.xml
check "a release's own description counts too" fails_with 'breaks programs' dlocki_draw
cp "$sources"/tools/abi/*.xml tools/abi

# --- additions ---

change 's/^DLOCK_DEF int dlock_version(void)$/void dlock_added(void) {} &/
    s/DLOCK_CAUSE_NONE = 0,/& DLOCK_CAUSE_ADDED = 99,/'
abi check
check 'a new function must be recorded' fails_with 'make abi' dlock_added
check 'a new cause must be recorded' says DLOCK_CAUSE_ADDED
run 300 make abi
abi check
check 'make abi records both' is "$status" 0

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
