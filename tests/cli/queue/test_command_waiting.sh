#!/bin/sh
# The line that a waiting dlock shows in a terminal of 80 columns, and the reason for a skip.
#
#     sh tests/cli/queue/test_command_waiting.sh build/debug/dlock
#
# Needs tmux, bash, redis-server and redis-cli; uses only its own servers.
# shellcheck disable=SC2016,SC2034 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/queue/test_command_waiting.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/later.sh

terminal() { tmux -u -S "$work/tmux" -f /dev/null "$@"; }
terminal new-session -d -x 80 -y 24 'env --default-signal PS1=: bash --norc --noprofile'
children="$children $(terminal display-message -p '#{pid}')"
# types LINE: runs it on an empty screen.
types() { terminal send-keys -l "printf '\\033[H\\033[J'; $1" && terminal send-keys Enter; }
# -J joins wrapped lines, so a line that is too long shows.
read_screen() { terminal capture-pane -p -J | sed 's/ *$//; /^$/d' >"$out"; }
shows() {
    wanted=$1
    until_true 30 eval 'read_screen && grep -qE -- "$wanted" "$out"'
}
is_one_line() { is "$(awk 'length <= '"${1-78}" "$out" | wc -l) $(wc -l <"$out")" '1 1'; }
is_cleared() { shows "$1" && not says waiting; }
queued() { until_true 30 eval '[ "$(redis zcard "{$key}:queue")" = '"$1"' ]'; }
calls() { redis info commandstats | sed -n "s/^cmdstat_$1:calls=\\([0-9]*\\).*/\\1/p"; }
interrupt() { terminal send-keys C-c && is_cleared '^:$'; }

key=deploy
client first --label job
holds first
client second --label next
queued 1
types '$dlock deploy echo it ran'
check 'shows the holder, its age and the place' \
    shows "waiting for deploy: held by .* job for [0-9.ms]+, place 2 of 2\$"
check 'on one line' is_one_line
leaves first
check 'follows the next holder' shows 'next for [0-9.ms]+, place 1 of 1$'
check 'still on one line' is_one_line
terminal send-keys C-z
check 'Ctrl-Z clears the line' is_cleared Stopped
types 'bg >/dev/null; sleep 1; echo slept'
check 'a background job draws nothing' is_cleared '^slept'
types 'fg >/dev/null'
check 'fg shows the line again' shows 'waiting for deploy'
leaves second
check 'the line is cleared before the command starts' is_cleared '^it ran$'

client holder --label job
holds holder
redis config resetstat >/dev/null
for options in -n '--keep 5m'; do
    types "\$dlock $options deploy true; echo \"status \$? of $options\""
    check "$options: says why it skips" eval 'shows "^status 1 of $options" &&
        grep -q "^dlock: skipped: deploy is held by .* job for " "$out"'
done
types 'TERM=dumb $dlock -w 1.5 deploy true'
check '-w: the reason replaces the line' is_cleared '^dlock: gave up after 1.5s: deploy is held by'
types '$dlock -w 1.5 deploy true 2>$work/said; echo "status $?"'
check 'standard error is a file: nothing is said' eval 'is_cleared "^status 1" &&
    [ ! -s "$work/said" ] && not says dlock'
check 'a holder with a label needs no CLIENT LIST' is "$(calls 'client|list')$(calls scan)" ''

types 'sh -c "$dlock deploy true & $dlock -s deploy true; kill \$!"'
check 'two dlocks share one line' eval 'shows "place . of 2" && is_one_line'
terminal send-keys C-s
leaves holder
check 'after Ctrl-S the lock is still passed on' eval 'queued 0 && until_true 30 free'
terminal send-keys C-q

key=$(printf 'a\033[31m\346\227\245%0200d' 7)
printf %s "$key" >"$work/key"
client long --label "$(printf '%060d' 0)"
holds long
types '$dlock hold "$(cat $work/key)"'
check 'a hostile key is escaped and shortened' \
    eval 'shows "^waiting for a.x1.*7: held by .*place 1 of 1" && is_one_line 79'
kill -s STOP "$server_pid"
check 'a server that stalls is named' shows 'waiting .* for the server'
check 'Ctrl-C clears the line' interrupt
kill -s CONT "$server_pid"
leaves long

key=shared
client reader -s
holds reader
terminal resize-window -x 30
types '$dlock shared true'
check 'a narrow terminal: the line fits' eval 'shows "^waiting.*1 of 1" && is_one_line 28'
terminal resize-window -x 200
check 'a wider terminal: a reader is named' shows "held by .*:$(pid_of reader) sh for"
interrupt
leaves reader

redis set foreign hunter2 px 600000 >/dev/null
types '$dlock foreign true'
check "another program's value is not shown" \
    eval 'shows "held by another program, place 1" && not says hunter2'
terminal pipe-pane "cat >$work/drawn"
sleep 1.5
terminal pipe-pane
check 'an unchanged line is not drawn again and again' \
    [ "$(grep -o 'waiting for' "$work/drawn" | wc -l)" -le 1 ]
redis persist foreign >/dev/null
check 'a message gets a line of its own' shows '^dlock: foreign has no expiry'
check 'the same line returns after the message' shows 'held by another program'
interrupt

redis pexpire foreign 600000 >/dev/null
types "$later foreign true"
shows 'another program'
printf '\r\033[Kother text\n' >"$(terminal display-message -p '#{pane_tty}')"
shows 'other text'
passes 10
check 'a line that another program has overwritten returns' shows 'another program'
interrupt

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
