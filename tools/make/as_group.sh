#!/bin/sh
# Runs a command, and passes TERM on to it and to all that it has started.
#
#     as_group.sh COMMAND...
#
# A script handles a signal only when its current command has ended, and passes none on. A process
# group of its own would cure that too, but the terminal's keys would no longer reach it.

# shellcheck source=tests/harness/shell/descendants.sh
. "$(dirname "$0")/../../tests/harness/shell/descendants.sh"

# Without /proc, only the command is known.
end() {
    trap '' INT TERM
    if [ -d /proc/self ]; then kill_descendants TERM; else kill $!; fi
    wait
    exit 143
}
trap end INT TERM

# A command in the background ignores the terminal's keys, unless a recent GNU env undoes that.
if env --default-signal=INT true 2>/dev/null; then
    set -- env --default-signal=INT,QUIT "$@"
    trap 'wait; exit 130' INT
fi
"$@" &
wait $!
