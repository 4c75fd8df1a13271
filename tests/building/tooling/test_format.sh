#!/bin/sh
# tools/lint/format.sh formats C and C++, and refuses other files.

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
mkdir "$work/files" && cp .clang-format tools/lint/format.sh "$work/files" &&
    cd "$work/files" || exit 1

for file in a.c a.cc a.h a.sh a.c.txt Makefile; do
    echo 'int  number;' >$file
done

for file in a.sh a.c.txt Makefile; do
    for command in check fix; do
        run 60 sh format.sh $command a.c $file
        check "$command refuses $file" eval "is $status 2 && says '$file is not C or C++'"
    done
    check "with $file, no file has changed" is "$(sort -u a.c $file)" 'int  number;'
done

run 60 sh format.sh fix a.c a.cc a.h
check 'fix formats C and C++' is "$status $(sort -u a.c a.cc a.h)" '0 int number;'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
