#!/bin/sh
# Runs the program for private servers with these arguments. Scripts use this file as C programs use
# examples/server_program.h, which explains the rule.

export LC_ALL=C
program=${DLOCK_TEST_SERVER:-$(command -v redis-server || command -v valkey-server)}
[ ! -x "$program" ] || exec "$program" "$@"
eval "exec ${program:-redis-server} \"\$@\""
