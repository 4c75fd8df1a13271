#!/bin/sh
# Runs everyday situations under flock(1) and under dlock, and compares what the caller observes.
# flock/compare.py lists the differences. DLOCK_TEST names one situation.
#
#     sh tests/cli/usage/test_command_flock.sh build/debug/dlock
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/usage/test_command_flock.sh PROGRAM}")
situation=${DLOCK_TEST-}
unset DLOCK_TEST
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

mkdir "$work/bin"
ln -s "$dlock" "$work/bin/dlock"
${CC:-cc} -Wall -Wextra -o "$work/bin/job" tests/cli/usage/flock/job.c || exit 1
python3 -B tests/cli/usage/flock/compare.py "$situation" &
running=$!
finish
exit "$status"
