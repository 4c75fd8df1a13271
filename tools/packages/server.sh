#!/bin/sh
# Runs the program for private servers with these arguments. Scripts use this file as C programs use
# examples/server_program.h, which explains the rule.

export LC_ALL=C
program=${DLOCK_TEST_SERVER:-$(command -v redis-server || command -v valkey-server)}
become() {
    [ ! -x "$program" ] || exec "$program" "$@"
    eval "exec ${program:-redis-server} \"\$@\""
}

is_cluster_node() {
    { echo "$*" && [ -f "$1" ] && cat "$1"; } | grep -q 'cluster-enabled yes'
}

# See redis_protects_bus in tests/harness/servers/servers.h.
bus_setting=cluster-bus-port-protected-mode
protects_bus() {
    (become --cluster-enabled yes --port 0 --cluster-config-file /dev/null/none) 2>&1 |
        grep -q "$bus_setting"
}

if is_cluster_node "$@" && protects_bus; then
    set -- "$@" "--$bus_setting" no
fi
become "$@"
