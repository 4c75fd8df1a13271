#!/bin/sh
# The table, --watch and guessed actions in a terminal of 80 columns and 24 rows.
#
#     sh tests/cli/tools/test_command_screen.sh build/debug/dlock
#
# Needs tmux, script, bash, redis-server and redis-cli; uses only its own servers.
# shellcheck disable=SC2016,SC2034 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_screen.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/listing.sh

terminal() { tmux -u -S "$work/tmux" -f /dev/null "$@"; }
terminal new-session -d -x 80 -y 24 'env --default-signal PS1=: bash --norc --noprofile'
children="$children $(terminal display-message -p '#{pid}')"
types() { terminal send-keys -l "$1" && terminal send-keys Enter; }
# -J joins wrapped lines, so a line that is too long shows.
shows() {
    wanted=$1
    until_true 30 eval 'terminal capture-pane -p -J | sed "s/ *$//" >"$out" && matches "$wanted"'
}
# enters LINE: waits until it has ended, on an empty screen.
turn=0
enters() {
    turn=$((turn + 1))
    types "printf '\\033[H\\033[J'; $1; echo \"turn $turn: \$?\""
    shows "^turn $turn: [0-9]+$"
    status=$(sed -n "s/^turn $turn: //p" "$out")
}
fits() { [ -z "$(awk 'length > 80' "$out")" ]; }
is_restored() { is "$(terminal display-message -p '#{alternate_on} #{cursor_flag}')" '0 1'; }

long=orders:$(printf '%0100d' 42)
"$dlock" --keep 600 "$long" true
enters '$dlock status'
check 'the table fits, and keeps both ends of a key' \
    eval 'fits && row "orders:0*\.\.\.0*42" exclusive ".* \(finished\)" 0'
enters 'stty cols 50; $dlock status; stty cols 80'
check 'at 50 columns, the table omits whole columns' \
    eval 'matches "^KEY +HOLDER +HELD FOR  WAITERS$" && ! grep "^orders" "$out" | grep -q ".\{51\}"'
enters '$dlock status | cat'
check 'in a pipe nothing is cut' says "$long"

cat >"$work/pod.c" <<'END'
#include <stdio.h>
int gethostname(char *name, size_t size)
{
    return snprintf(name, size, "nightly-invoice-export-to-warehouse-central-29123456-x7k2p") < 0;
}
END
${CC:-cc} -shared -fPIC -o "$work/pod.so" "$work/pod.c"
LD_PRELOAD=$work/pod.so ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
    "$dlock" --keep 600 pod true
enters '$dlock status'
check 'the table keeps the end of a long host name' eval 'fits && matches "7k2p \(finished\)"'
enters '$dlock status --match pod'
check 'and its start, if there is room' matches 'night.*\.\.\..*x7k2p:.*\(finished\)'
"$dlock" break pod >"$out" 2>&1

# The server stands still for a while, so that the search is slow.
slow_search() {
    kill -s STOP "$server_pid"
    script -qec '"$dlock" status -u "$DLOCK_URL?command_timeout_ms=60000"' /dev/null \
        </dev/null >"$out" 2>&1 &
    running=$!
    sleep 1
    kill -s CONT "$server_pid"
    wait "$running"
    running=
    says searching
}
check 'a slow search shows its progress' until_true 1 slow_search
check 'and erases it before the table' matches "$(printf 'locks found: [0-9]+\r +\rKEY ')"

# ---------------------------------------------------------------------------------------- watch

types 'echo before; $dlock status --watch'
check '--watch: draws the table' eval 'shows "^As of " && shows "^orders:" && fits'
key=backup
client first
check '--watch: shows a new lock' shows "^backup .*:$(pid_of first) sh "
leaves first
check '--watch: removes a free lock' until_true 30 eval 'shows ^KEY && ! matches ^backup'
for i in $(seq 30); do "$dlock" --keep 600 "many:$i" true; done
check '--watch: counts the lines that do not fit' \
    eval 'shows "^\(12 more lines\)$" && matches "^As of " && fits'
terminal send-keys C-z
check 'Ctrl-Z: restores the terminal' eval 'shows Stopped && is_restored'
types fg
check 'fg: draws again' shows '^As of '
kill -s STOP "$server_pid"
check 'an outage: marks the table as old' eval 'shows "^OUT OF DATE" && matches ^many && fits'
kill -s CONT "$server_pid"
check 'after the outage: goes on' shows '^As of '
terminal send-keys C-c
check 'Ctrl-C: restores the terminal' eval 'shows "^before$" && is_restored && ! says "As of"'
types 'echo "status $?"'
check 'Ctrl-C: status 130' shows '^status 130$'

key=true
types '$dlock status --watch true'
check '--watch KEY: draws the details' shows '^true: free$'
client holder
check '--watch KEY: shows the holder' shows "^  by .*:$(pid_of holder) sh$"
terminal send-keys C-c
until_true 30 is_restored

# ---------------------------------------------------------------------------------------- slips

for verb in unlock watch show release list info; do
    enters "\$dlock $verb true"
    check "$verb: is refused" eval 'is "$status" 64 && says "dlock -- $verb true"'
done
for line in '-- unlock true' 'unlock -- true' 'unlock true 1' 'unlock -c true' 'deploy true' \
    'release echo' 'release true </dev/null'; do
    enters "\$dlock $line"
    check "dlock $line: runs" is "$status" 0
done
documented_user '~release' '~{release}*' | redis >/dev/null
enters "\$dlock -u unix://locker:password@$socket release true"
check 'a check that fails does not stop the command' is "$status" 0
leaves holder
terminal kill-server

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
