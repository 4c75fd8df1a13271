#!/bin/sh
# Runs bench/cost.cc with the header of an earlier commit, and then with today's.
#
#     sh bench/before.sh COMMIT [OPTION...]
#
# The options are those of build/release/bench/cost.
set -eu

commit=${1:?usage: sh bench/before.sh COMMIT [OPTION...]}
shift
cd "$(dirname "$0")/.."
make -s build/release/bench/cost
mkdir -p build/before
git show "$commit:dlock.h" >build/before/dlock.h
# shellcheck disable=SC2086 # flags are words
${CXX:-c++} -std=gnu++23 -O2 -DBENCH_BUILD='"-O2"' -Ibuild/before -I. ${HIREDIS_CFLAGS:-} \
    -o build/before/cost bench/cost.cc ${HIREDIS_LIBS:--lhiredis} -lpthread
printf 'BEFORE: %s\n' "$commit"
build/before/cost "$@" || true # an earlier header may miss a target
printf '\nNOW\n'
build/release/bench/cost "$@"
