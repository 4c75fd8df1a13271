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

# These run only in test_package.sh. greenlet copies stacks, which ASan takes for errors, and ASan
# makes system calls of its own. The others are slow, and reach no further code of the extension.
plain='test_green.py or test_cost.py or test_recipes.py or test_transfers.py or test_interrupts.py
    or test_decorator or test_generators.py or test_own_wait.py or test_imports.py
    or stays_held_until_the_close or stored_or_passed_on or is_logged_once'

# Python does not free everything at its exit. If ASan cannot start in this Python, its handler for
# that crash would loop for ever.
run_pytest \
    env LD_PRELOAD="$(gcc -print-file-name=libasan.so)" ASAN_OPTIONS=detect_leaks=0:handle_segv=0 \
    PYTHONMALLOC=malloc "$python" -m pytest --capture=sys -k "not ($(echo "$plain" | xargs))"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
