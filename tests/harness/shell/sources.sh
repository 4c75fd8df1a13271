#!/bin/sh
# For scripts that build a suite without make, and read this file with ".".

# The files that every suite is linked with. The patterns start at the top of the repository.
# shellcheck disable=SC2034 # those scripts use it
harness_sources='tests/harness/*.c tests/harness/live/*.c tests/harness/proxy/*.c
    tests/harness/servers/*.c'
