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

# Python does not free everything at its exit. greenlet copies stacks, which ASan takes for errors.
# The recipes, the transfers and the wait of 10 s would only be slow, and ASan makes system calls of
# its own. If ASan cannot start in this Python, its handler for that crash would loop for ever.
suite=tests/python/suite
run_pytest sh tools/make/fixed_addresses.sh \
    env LD_PRELOAD="$(gcc -print-file-name=libasan.so)" ASAN_OPTIONS=detect_leaks=0:handle_segv=0 \
    PYTHONMALLOC=malloc "$python" -m pytest --capture=sys --ignore $suite/test_green.py \
    --ignore $suite/test_recipes.py --ignore $suite/test_cost.py \
    --ignore $suite/test_transfers.py -k 'not is_logged_once'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
