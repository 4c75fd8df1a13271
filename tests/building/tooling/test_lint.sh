#!/bin/sh
# What `make lint` rejects, and `make test` with a stale dlock.h. It works in a copy.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
unset MAKEFLAGS MAKELEVEL MFLAGS
mkdir "$work/the copy"
copy_sources . "$work/the copy"
cd "$work/the copy" || exit 1
new=stress/new/nested
mkdir -p "$new"

fails_with() { is "$status" 2 && says "$1"; }
# rejects FILE TEXT
rejects() {
    run 60 make "lint/$1"
    check "$1 is rejected: $2" fails_with "$2"
}
# accepts FILE WHY
accepts() {
    run 60 make "lint/$1"
    check "$1 is accepted: $2" is "$status" 0
}

for file in bad.c bad_too.cc bad.h; do
    echo 'int same(int x) { return x == x; }' >"$new/$file"
    rejects "$new/$file" misc-redundant-expression
done
cp "$new/bad.c" tests/unit
rejects tests/unit/bad.c misc-redundant-expression
printf '#include <%s>\n' stdio.h string.h stdio.h >"$new/twice.c"
rejects "$new/twice.c" 'twice.c:3:1: error: duplicate include'
printf '#!/bin/sh\ncd somewhere\n' >"$new/bad.sh"
rejects "$new/bad.sh" SC2164
run 60 make -n lint
check 'make lint finds a new C file' says "tidy.sh $new/bad.c "
check 'make lint does not list the exempt files' eval '! says "is exempt"'
check 'make lint finds a new script' grep -q "^shellcheck .*$new/bad.sh" "$out"

echo 'int first(const int *list) { return *list; }' >>"$new/bad.h"
printf '#include "%s"\nint main(void) { return first(0); }\n' "$new/bad.h" >"$new/user.c"
rejects "$new/user.c" NullDereference
printf '%s\n' "$new/bad.h" "$new/bad.sh" >>tools/lint-exempt.txt
for file in "$new/bad.h" "$new/bad.sh"; do
    accepts "$file" 'it is exempt'
    check "make lint/$file says that it is exempt" says "$file is exempt"
done
accepts "$new/user.c" 'the findings are in an exempt header'
echo '#error broken' >>"$new/bad.h"
rejects "$new/user.c" broken
rm "$new/bad.h"
rejects tools/lint-exempt.txt "do not exist: $new/bad.h"

cat >src/base/new.h <<'END'
#pragma once
static int dlocki_new(const int *list) { return list == 0 ? *list : 0; }
END
run 60 make -n lint
check 'make lint finds a new header in src/' grep -q "tidy.sh --together .*src/base/new.h" "$out"
# The other headers are left out, because they take long.
run 60 make lint/together/src/tls/link.h TOGETHER_src/tls/link.h='src/base/files.h src/base/new.h'
check 'a finding in one of the headers that are checked together counts' \
    fails_with 'src/base/new.h:2:61: error: Dereference of null'

git init -q && git add -A &&
    git -c user.name=tests -c user.email= -c commit.gpgsign=false commit -qm it
echo >>"$new/twice.c" && cp "$new/bad.c" "$new/later.c"
run 60 make -n lint SINCE=HEAD
check 'SINCE: a changed file and a new one are checked, and no old one' \
    eval "says 'tidy.sh $new/twice.c ' && says 'tidy.sh $new/later.c ' &&
        ! says 'tidy.sh $new/bad.c '"
run 60 make -n lint SINCE=unknown
check 'SINCE: without that commit, all files are checked' says "tidy.sh $new/bad.c "

# The real headers of this folder take long, too.
rm tests/cxx/*.h
echo 'inline int same(int x) { return x == x; }' >tests/cxx/scene.h
touch tests/cxx/new.h
run 60 make -n lint
check 'make lint finds a new C++ header' grep -q 'tidy.sh --patterns .*tests/cxx/new.h' "$out"
rejects patterns/tests/cxx/scene.h 'scene.h:1:35: error: both sides of operator are equivalent'

echo 'static void dlocki_upwards(void) { dlocki_pump(0); }' >>src/base/scan.h
rejects src/base/scan.h "undeclared identifier 'dlocki_pump'"

run 60 make -j1 RUNNER=true test
check 'make test says that dlock.h is stale, and what to do' fails_with 'run: make header'
check 'make test has compiled nothing by then' [ ! -e build/debug ]

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
