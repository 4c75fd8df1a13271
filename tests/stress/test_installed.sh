#!/bin/sh
# make install-stress and make uninstall, in a copy of the sources. To avoid compiling the header
# again, the programs that are passed take the place of those in build/release.
#
#     sh tests/stress/test_installed.sh build/debug/mutex build/debug/any
mutex=$(realpath "${1:?the first argument is the program, such as build/debug/mutex}")
any=$(realpath "${2:?the second argument is the program, such as build/debug/any}")
cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh
unset MAKEFLAGS MAKELEVEL MFLAGS

copy=$work/copy
mkdir -p "$copy/build/release"
cp -R Makefile dlock.h bench cli docs examples fuzz stress tests tools "$copy"
cp "$any" "$copy/build/release/any"
cp "$mutex" "$copy/build/release/mutex"
mkdir "$copy/docs/pictures"
: >"$copy/docs/pictures/new.svg"
printf '![A picture](pictures/new.svg), and [a file\nof the sources](../Makefile#top)\n' \
    >"$copy/docs/new.md"
cd "$work" || exit 1
in_copy() { run 300 make --no-print-directory -C "$copy" "$@" DESTDIR="$work/root" PREFIX=/opt; }

# --- installing: `any` is out of date, and is quick to compile ---

touch -t 200001010000 "$copy/build/release/any"
in_copy install-stress CC=false
check 'a failure of the compiler is an error' eval "is $status 2 && says 'was not installed'"
check 'nothing is installed then' [ ! -e root ]

built() { find "$copy/build" -printf '%p %T@\n'; }
before=$(built)
in_copy install-stress CFLAGS=-O0
check 'make install-stress succeeds' is "$status" 0
check 'it changes nothing in build/' is "$(built)" "$before"
check 'a program that is up to date is copied' cmp "$mutex" root/opt/bin/dlock-stress
check 'an old one is not' eval "! cmp -s '$any' root/opt/bin/dlock-stress-any"

dead_links() {
    find root -name '*.md' | while read -r page; do
        cmark-gfm --unsafe -e table "$page" | grep -oE '<(a href|img src)="[^"#][^"]*' |
            sed 's/^[^"]*"//; s/#.*//; /^https\?:/d' | while read -r link; do
            [ -e "${page%/*}/$link" ] || echo "$page: $link"
        done
    done
}
dead_links >"$out" 2>&1
check 'no installed page has a dead link' [ ! -s "$out" ]
check 'a link to an installed file stays, and any other becomes text' \
    is "$(cat root/opt/share/doc/dlock/new.md)" '![A picture](pictures/new.svg), and a file
of the sources'

cp -R root/opt 'moved prefix'
in_copy uninstall
check 'make uninstall leaves nothing of dlock' is "$(find root -type f -o -name '*dlock*')" ''

# --- running, without the sources and from another place ---

rm -rf "$copy" root
PATH="$work/moved prefix/bin:$PATH"
for name in dlock-stress dlock-stress-any; do
    run 60 "$name" --help
    check "$name: the usage has its name" says "usage: $name "
    run 60 "$name" --what
    check "$name: so do errors" says "$name: unknown option \"--what\"; see $name --help"
done
check 'the manual is installed' [ -s 'moved prefix/share/doc/dlock/any-lock.md' ]

# A lease is lost in this scenario only if the library shifts the server's clock.
run 500 dlock-stress-any --lock "'moved prefix/share/doc/dlock/workers/control.sh' none" \
    --scenario clock-forward --lease-ms 400 --attempts 8
check 'dlock-stress-any runs a sample worker, and finds its library' \
    eval "is $status 0 && says 'unavoidable: data-loss'"
run 60 dlock-stress --seconds 2 --processes 2 --faults none
check 'dlock-stress runs' says 'verdict: good'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
