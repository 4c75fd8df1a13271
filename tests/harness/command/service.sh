#!/bin/sh
# Runs service.py under dlock. A test reads this file with "." after command.sh.
# shellcheck disable=SC2016,SC2034,SC2154

service=$PWD/tests/harness/command/service.py

# serves WORD...: starts these words, a new key and the service.
serves() {
    key=service$homes
    start env --default-signal "$@" "$key" python3 "$service"
    has_started
}
has_started() { until_true 60 eval '[ -s "$home/service.pid" ] && [ -s "$home/worker.pid" ]'; }
process_of() { cat "$home/$1.pid"; }

# got NAME SIGNALS: it has noted exactly these.
got() { is "$(grep -v WINCH "$home/$1.signals" | xargs)" "$2"; }
gets() { until_true 20 got "$@"; }

# is_spared PID: the worker notes WINCH after any other pending signal, so this needs no pause.
is_spared() {
    sed -i /WINCH/d "$home/worker.signals"
    kill -s WINCH "$1" &&
        until_true 20 grep -q WINCH "$home/worker.signals" && got worker ''
}
worker_is_spared() { is_spared "$(process_of worker)"; }

is_stopped() { grep -qs '^State:.T' "/proc/$1/status"; }
worker_stops() { until_true 20 is_stopped "$(process_of worker)"; }

# quits NAME [STATUS]
quits() { echo "${2:-0}" >"$home/$1.exit"; }
both_quit() { quits worker && quits service; }

# worker_is_ended [STATUS]: the service exits. The worker gets TERM, and the lock waits for it.
worker_is_ended() {
    quits service "${1:-0}"
    until_true 20 eval 'got worker TERM || free' && got worker TERM && held
    was_held=$?
    quits worker
    until_true 20 free && is $was_held 0
}
