#!/bin/sh
# status with holders and waiters that were built from the released headers.
#
#     sh tests/cli/tools/test_command_list_released.sh build/debug/dlock
#
# Needs cc, git, redis-server and redis-cli; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_list_released.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/listing.sh
. tests/harness/shell/releases.sh

cat >"$work/old.c" <<'END'
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#include <unistd.h>

int main(int argc, char **argv)
{
    dlock_factory *factory = dlock_open(argv[1], NULL, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_options options = {.expiry_ms = 600000, .wait_ms = 600000};
    return argc == 3 && dlock_acquire(factory, &lock, argv[2], &options) ? pause() : 1;
}
END
builds() {
    unpack_release "$release" "$work" dlock.h || return
    # shellcheck disable=SC2086 # flags are words
    ${CC:-cc} ${HIREDIS_CFLAGS:-} -o "$work/old" "$work/old.c" ${HIREDIS_LIBS:--lhiredis} \
        -lpthread >"$out" 2>&1
}
old_client() {
    "$work/old" "$DLOCK_URL" "$key" &
    children="$children $!"
}

for release in 0.1.0 0.4.0; do
    key=v$release
    has_history_for "clients of $release" || continue
    check "$key: builds" builds
    watch_lines "$key"
    reports ': free$'
    old_client
    check "$key: --watch reports its holder" reports 'held by \(name unavailable\), exclusive'
    old_client
    waiting 1
    check "$key: status shows the age, and that the name is unavailable" \
        eval 'says "  since " && says "  by       (name unavailable)"'
    check "$key: its waiter is alive" until_true 30 \
        eval 'status "$key"; matches "1\.  \(name unavailable\), waits [0-9].*, alive$"'
    status
    check "$key: is in the table" row "$key" exclusive '\(name unavailable\)' 1
    watch_ends
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
