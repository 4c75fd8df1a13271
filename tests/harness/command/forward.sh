#!/bin/sh
# Forwarded ports for the servers of restarts.sh. A test reads this file with "." after that one.
# shellcheck disable=SC2034,SC2154 # variables of the other files

# forward URL [DELAY]: forwards a port to this server, and sets `forwarded` to its address.
forward() {
    forward_log=$(home_of "$1")/forwarded
    : >"$forward_log"
    python3 tests/harness/command/forward.py "$(home_of "$1")/socket" "${2:-0}" >>"$forward_log" &
    children="$children $!"

    until_true 60 [ -s "$forward_log" ]
    forwarded=127.0.0.1:$(head -n 1 "$forward_log")
}

# connections_to URL: prints how many have gone through the server's last forwarded port.
connections_to() { grep -c connection "$(home_of "$1")/forwarded"; }
