#!/bin/sh
# tools/lint/format.sh formats C and C++, and refuses other files. `make format` gives it the files
# that differ from the last commit.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
unset MAKEFLAGS MAKELEVEL MFLAGS
mkdir "$work/files"
cp --parents -R .clang-format Makefile dlock.h ./*/*.mk tests/*/*.mk tests/*/*/*.mk tools/make \
    tools/lint tools/packages tests/ports/linux.sh "$work/files"
cp tools/lint/format.sh "$work/files" && cd "$work/files" || exit 1

for file in a.c a.cc a.h a.sh a.c.txt README; do
    echo 'int  number;' >$file
done

for file in a.sh a.c.txt README; do
    for command in check fix; do
        run 60 sh format.sh $command a.c $file
        check "$command refuses $file" eval "is $status 2 && says '$file is not C or C++'"
    done
    check "with $file, no file has changed" is "$(sort -u a.c $file)" 'int  number;'
done

run 60 sh format.sh check a.c a.h
check 'check says how to format the files' eval "is $status 1 && says 'format.sh fix a.c a.h'"
run 60 sh format.sh fix a.c a.cc a.h
check 'fix formats C and C++' is "$status $(sort -u a.c a.cc a.h)" '0 int number;'

misformat() { for file; do echo "int  $file;" >"src/$file.c"; done; }
# formats TITLE FILES: after `make format`, these files of src/ are in the right format.
formats() {
    run 60 make format
    check "make format: $1" is "$status $(sed -n 's/^int \([a-z]*\);/\1/p' src/* | xargs)" "0 $2"
}
mkdir src
misformat first second
formats 'without git, all files' 'first second'

misformat committed deleted first second
git init -q && git add . &&
    git -c user.name=test -c user.email=test@localhost commit -q --no-gpg-sign -m all
formats 'no file, if none has changed' ''

rm src/deleted.c
misformat staged untracked
git add src/staged.c
echo 'int   edited;' >src/first.c
formats 'the changed and the new files' 'edited staged untracked'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
