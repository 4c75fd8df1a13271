#!/bin/sh
# Runs a command without the randomization of addresses, if that is allowed.
#
#     fixed_addresses.sh COMMAND...
#
# With vm.mmap_rnd_bits=32, Linux loads libraries where the TSan of gcc 12 or clang 14 does not
# expect them, so -no-pie is not enough. Nor does that flag help a program that preloads ASan.

machine=$(uname -m)
! setarch "$machine" -R true 2>/dev/null || exec setarch "$machine" -R "$@"

# Docker's default profile forbids it.
echo 'setarch -R fails here. If the sanitizer crashes at its start, run this on the host:' \
    'sudo sysctl vm.mmap_rnd_bits=28' >&2
exec "$@"
