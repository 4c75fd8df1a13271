#!/bin/sh
# Addresses for scripts that need a connection to fail, as tests/harness/servers/closed.h has them
# for C. Read with ".".
# shellcheck disable=SC2034 # the scripts use these

missing_socket=/proc/self/no.sock

# A shell cannot bind a port, so another process keeps it bound until this script ends. That process
# is not a child of the script, because `wait` would then never return.
closed_port=$(python3 -c '
import os, socket, sys, time
bound = socket.socket()
bound.bind(("127.0.0.1", 0))
print(bound.getsockname()[1], flush=True)
if os.fork() == 0:
    os.closerange(0, 3)
    while os.path.exists("/proc/" + sys.argv[1]):
        time.sleep(0.2)
' $$) || exit 2
