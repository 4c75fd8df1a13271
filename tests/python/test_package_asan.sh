#!/bin/sh
# Runs the tests of the Python package with its extension under ASan and UBSan.
set -u
cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh
. tests/python/package.sh

export CC=gcc CFLAGS='-O0 -g1 -fsanitize=address,undefined -fno-sanitize-recover=all'
cp -RL python "$work/source"
rm -rf "$work/source/build"
pip install --target "$PYTHONPATH" "$work/source"
check 'pip builds it with the sanitizers' is "$status" 0

# Python does not free everything at its exit. If ASan cannot start in this Python, its handler for
# that crash would loop for ever.
run_pytest \
    env LD_PRELOAD="$(gcc -print-file-name=libasan.so)" ASAN_OPTIONS=detect_leaks=0:handle_segv=0 \
    PYTHONMALLOC=malloc "$python" -m pytest --capture=sys -k "not ($plain)"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
