#!/bin/sh
# `make header` and the Lua files: what it translates, what it refuses, and what makes it stale.
# It works in a copy.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
copy=$work/copy

fresh_copy() {
    rm -rf "$copy" && mkdir "$copy" && cp -R dlock.h src tools "$copy"
}

header() {
    run 60 sh "$copy/tools/header.sh" "$@"
}

# with_script LINE: generates the scripts, and a new one that consists of this line.
with_script() {
    fresh_copy
    printf '%s\n' "$1" >"$copy/src/scripts/trial.lua"
    header --scripts "$copy/sent"
}

# translates LINE RESULT
translates() {
    with_script "$1"
    check "translates: $1" is "$(tail -n 1 "$copy/sent/trial.lua")" "$2"
}
translates '  return ASK_AGAIN  -- not BUSY' 'return 2'
translates 'return 1 -NO_SEAT' 'return 1 -(-1)'
translates "return 'BUSY -- \${DLOCKI_SEATS}', 0xAB" "return 'BUSY -- 1048576', 0xAB"

# refuses LINE MESSAGE
refuses() {
    with_script "$1"
    check "refuses: $1" eval "is $status 1 && says '$2'"
}
refuses 'return NO_SUCH' 'trial.lua:1: NO_SUCH is not an integer constant'
refuses 'return "text"' 'trial.lua:1: only plain'
refuses '--[[ a long comment ]]' 'trial.lua:1: only plain'
refuses '-- */' 'trial.lua:1: C needs'
refuses "local other = include 'shared/fits'" 'trial.lua:1: expected: local fits'
refuses "local none = include 'shared/none'" 'cannot read src/scripts/shared/none.lua'
refuses "include 'trial'" 'includes itself'

# notices FILE SED: this change makes the header stale, and gives the acquire script a new SHA-1.
notices() {
    fresh_copy
    sed "$2" "$1" >"$copy/$1"
    header --check
    check "$1: stale after a change" eval "is $status 1 && says 'is stale'"
    check "$1: the check writes nothing" \
        eval "cmp dlock.h $copy/dlock.h && [ ! -e $copy/build ]"
    header
    header --scripts "$copy/sent"
    sum=$(sha1sum <"$copy/sent/acquire.lua" | cut -c 1-40)
    check "$1: the header has the SHA-1" grep -q "ACQUIRE_SHA1 \"$sum\"" "$copy/dlock.h"
    check "$1: the SHA-1 is new" is "$(grep -c "$sum" dlock.h)" 0
}
notices src/scripts/shared/fits.lua 's/count/holders/g'
notices src/base/config.h 's/define DLOCKI_SERVE_MAX /&1/'

# Prints the lines of dlock.h that do not come next in the file that their banner names. The manual
# has no banner, because the first line of dlock.h must give the version.
misplaced_lines() {
    awk 'BEGIN { file = "src/manual.h" }
        /^\/\* -+ (src|build)\/[^ ]+ \*\/$/ { file = $3; next }
        $0 != "" {
            while ((found = (getline line <file) > 0) && line != $0) continue
            if (!found) print file ": " $0
        }' dlock.h
}
sh tools/header.sh --lua
misplaced_lines | head >"$out"
check 'each line of dlock.h is under the banner of its file' test ! -s "$out"

for awk in gawk mawk original-awk; do
    program=$(command -v "$awk") || continue
    mkdir "$work/$awk" && ln -s "$program" "$work/$awk/awk"
    check "$awk generates the same files" env PATH="$work/$awk:$PATH" sh tools/header.sh --check
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
