#!/bin/sh
# For the tests of the Python package, which read it with "." after tests/harness/shell/checks.sh.
# shellcheck disable=SC2154 # that file sets the variables

python=/usr/bin/python3 # Debian's modules are installed for this interpreter
export PYTHONDONTWRITEBYTECODE=1 PIP_ROOT_USER_ACTION=ignore PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
export PYTHONPATH="$work/installed"

offline='--no-index --no-cache-dir --no-build-isolation'
# shellcheck disable=SC2086 # words
pip() { run 400 $python -m pip "$@" --quiet $offline; }

# run_pytest COMMAND...: counts each of its tests.
run_pytest() {
    run 500 "$@" --quiet --tb=short -p no:cacheprovider -W error tests/python/suite
    check 'pytest passes, and skips nothing' eval "is $status 0 && ! says skipped"

    count=$(sed -n 's/^\([0-9]*\) passed.*/\1/p' "$out")
    passed=$((passed + ${count:-0}))
}
