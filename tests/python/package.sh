#!/bin/sh
# For the tests of the Python package, which read it with "." after tests/harness/shell/checks.sh.
# shellcheck disable=SC2154 # that file sets the variables

venv=$PWD/build/venv
python=$venv/bin/python
export PYTHONDONTWRITEBYTECODE=1 PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
export PYTHONPATH="$work/installed"

offline='--no-index --no-cache-dir --no-build-isolation'
# shellcheck disable=SC2086 # words
pip() { run 400 "$python" -m pip "$@" --quiet $offline; }

# These run only in test_package.sh. greenlet copies stacks, which ASan takes for errors, and ASan
# makes system calls of its own. The others are slow, and reach no further code of the extension.
plain='test_green.py or test_cost.py or test_recipes.py or test_transfers.py or test_interrupts.py
    or test_decorator or test_generators.py or test_own_wait.py or test_imports.py
    or stays_held_until_the_close or stored_or_passed_on or is_logged_once'
plain=$(echo "$plain" | xargs)

# After check_out. Otherwise make would download the libraries again in the checkout.
borrow_venv() {
    mkdir -p "$checkout/build"
    ln -s "$venv" "$checkout/build/venv"
    borrowed="$borrowed --old-file=build/venv/installed"
}

# run_pytest COMMAND...: counts each of its tests.
run_pytest() {
    run 500 "$@" --quiet --tb=short -p no:cacheprovider -W error tests/python/suite
    check 'pytest passes, and skips nothing' eval "is $status 0 && ! says skipped"

    count=$(sed -n 's/^\([0-9]*\) passed.*/\1/p' "$out")
    passed=$((passed + ${count:-0}))
}
