#!/bin/sh
# dlock at a terminal: in a shell with job control, with Ctrl-C and Ctrl-Z, in scripts and in pipes.
#
#     sh tests/cli/processes/test_command_terminal.sh build/debug/dlock
#
# A quarter of a minute. Needs script, redis-server, redis-cli, bash and /proc; uses a server
# of its own only. Set PORTABLE_ONLY=1 for a program that was built with that macro.
# shellcheck disable=SC2016 # much in here is for the shells that it starts
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/processes/test_command_terminal.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/service.sh

run 100 python3 tests/cli/processes/early_key.py "$dlock"
check 'Ctrl-C just as the command starts ends a script' is "$status" 0

# -------------------------------------------------------------- a terminal with a shell in it

mkfifo "$work/keys"
screen=$work/screen
# Somebody who sits at a terminal; whoever started this test may ignore Ctrl-C.
env --default-signal TERM=dumb script -qefc 'bash --norc --noprofile --noediting -i' \
    "$screen" <"$work/keys" >"$work/none" 2>&1 &
children="$children $!"
exec 7>"$work/keys"
shown=0
# keys FORMAT: types that. What `shows` looks for then is what came since.
keys() {
    shown=$(wc -c <"$screen")
    # shellcheck disable=SC2059 # a format
    printf "$1" >&7
}
# locks FORMAT: types a command, and waits until it holds the lock. The job before it may have
# printed its result without having released the lock yet.
locks() {
    until_true 20 free
    keys "$1"
    until_true 20 held
}
shows() {
    wanted=$1
    until_true 20 is_shown
}
is_shown() {
    tail -c "+$((shown + 1))" "$screen" | tr -d '\r' >"$out"
    grep -q "$wanted" "$out"
}
# As it was typed, and by the command.
shows_twice() {
    wanted=$1
    until_true 20 eval 'is_shown && is "$(grep -c "$wanted" "$out")" 2'
}

key=terminal
check 'a terminal: is there' until_true 20 [ -s "$screen" ]
keys 'PS1= PS2=; set -b; export key=terminal; echo a""b\n'
check 'a terminal: has a shell' shows '^ab$'
keys '$dlock $key sh -c '"'"'echo "group $(cut -d " " -f 5,8 /proc/$$/stat)"; sleep 60'"'"'\n'
check 'the command has the terminal' shows '^group \([0-9]*\) \1$'
keys '\003'
keys 'echo status=$?\n'
check 'Ctrl-C ends the command' shows '^status=130$'
keys '$dlock --once v1 $key sh -c '"'"'trap "exit 0" INT; echo a""b; read -r line'"'"'\n'
shows '^ab$'
keys '\003'
until_true 20 not held
keys 'echo status=$?\n'
check 'Ctrl-C: an exit with 0 is no success for --once' \
    eval 'shows "^status=130$" && not is "$(redis get "{$key}:once:v1")" "done"'
locks 'for i in 1 2; do echo "turn $i"; $dlock $key sleep 60; done\n'
keys '\003'
keys 'echo a""b\n'
check 'Ctrl-C ends a loop' eval 'shows "^ab$" && ! grep -q "^turn 2" "$screen"'
locks 'bash -c '"'"'$dlock $key sleep 60; echo went"" on'"'"'; echo a""b\n'
keys '\003'
keys 'echo c""d\n'
check 'Ctrl-C ends a script' eval 'shows "^cd$" && ! grep -q "^went on" "$screen"'
redis set "$key" somebody px 30000 >/dev/null
keys 'bash -c '"'"'$dlock $key sleep 60; echo went"" on'"'"'; echo a""b\n'
until_true 20 eval '[ "$(redis zcard "{$key}:queue")" = 1 ]'
keys '\003'
keys 'echo c""d\n'
check 'Ctrl-C while it waits ends a script' eval 'shows "^cd$" && ! grep -q "^went on" "$screen"'
redis del "$key" >/dev/null

locks '$dlock $key cat\n'
keys 'hel""lo\n'
check 'the command reads what is typed' shows_twice '^hel""lo$'
keys '\032'
check 'Ctrl-Z stops the job' shows '^\[1\]+  *Stopped'
keys 'bg\n'
check 'in the background it waits for the terminal' shows '^\[1\]+  *Stopped'
keys 'fg\n'
shows '^$dlock $key cat$'
keys 'again\n'
check 'in the foreground it goes on' shows_twice '^again$'
keys '\004'
keys 'echo status=$?\n'
check 'the end of the input ends it' shows '^status=0$'
keys 'echo piped | $dlock $key cat | { read -r x; read -r y </dev/tty; echo "$x, $y"; }\n'
keys 'typed\n'
check 'a program behind a pipe has the terminal' shows '^piped, typed$'
locks 'echo piped | $dlock $key sh -c '"'"'read -r x; read -r y </dev/tty; echo "$x, $y"'"'"'\n'
keys 'typed\n'
check 'a command in a pipe has it when it wants it' shows '^piped, typed$'
locks '$dlock $key sh -c '"'"'read -r x </dev/tty; echo "$x"; exec sleep 60'"'"' |
    { read -r y; read -r z </dev/tty; echo "$y, $z"; }\n'
keys 'one\n'
keys 'two\n'
check 'then the program behind the pipe has it again' shows '^one, two$'
keys '\003'
locks 'bash -c '"'"'echo | $dlock $key sleep 60; echo went"" on'"'"'; echo a""b\n'
keys '\003'
keys 'echo c""d\n'
check 'Ctrl-C in a pipe ends a script' eval 'shows "^cd$" && ! grep -q "^went on" "$screen"'

until_true 20 free
keys '$dlock $key cat &\n'
shows '^\[1\]+  *Stopped'
keys 'kill %%1\n'
check 'kill ends a job that waits for the terminal' shows '^\[1\]+  *Exit 143'
keys '$dlock hold $key\n'
shows '^[0-9][0-9]*$'
keys '\004'
until_true 20 free
keys 'echo status=$?\n'
check 'hold: lasts until Ctrl-D' shows '^status=0$'
keys '$dlock hold $key & echo $! >$work/hold; until [ -e $work/typed ]; do sleep 0.1; done\n'
shows '^[0-9][0-9]*$'
keys 'echo a""b\n'   # this line stays unread while the loop runs
shows 'a""b' && sleep 0.3
check 'hold: in the background, a typed line neither stops nor ends it' \
    eval 'grep -q "^State:.[RS]" "/proc/$(cat "$work/hold")/status" && held'
: >"$work/typed"
shows '^ab$'
keys 'fg; echo status=$?\n'
shows 'dlock hold'
keys '\004'
check 'hold: after fg, Ctrl-D ends it' eval 'shows "^status=0$" && free'
keys '$dlock --until-input hold $key; echo status=$?\n'
shows '^\(status=\)*[0-9][0-9]*$'
check 'hold: --until-input refuses a terminal' eval 'says status=64 && says "needs a pipe"'

: >"$ticks"
keys '$dlock $key sh -c "timeout 60 bash $work/tick exit & wait"\n'
until_true 20 ticking
keys '\003'
check 'Ctrl-C also ends descendants in other groups' eval 'until_true 20 free && silent'
cat >"$work/jobs" <<'END'
"$dlock" --grace 0.1 "$key" bash --norc -ic 'bash "$work/tick" : & bash "$work/tick" :; :'
echo "status=$?"
read -r line && echo "read $line"
END
: >"$ticks"
keys 'sh $work/jobs\n'
until_true 20 ticking
"$dlock" break "$key"
check 'the lock of an interactive shell is lost: its jobs end' eval 'shows "^status=75$" && silent'
keys 'typed\n'
check 'then the calling script has the terminal again' shows '^read typed$'

# The caller traps INT, and the command exits with a status of its own, so only the signal itself
# can stop the loop. Each command has the terminal by then, because it has read a line.
cat >"$work/loop" <<'END'
trap 'echo caller heard; exit' INT QUIT
for turn in 1 2; do "$@" sh "$work/asks" "$turn"; done
END
cat >"$work/asks" <<'END'
trap 'exit 20' INT QUIT
echo "asks $1"
read -r line && echo "got $line" && read -r line
END
cat >"$work/no-input" <<'END'
#!/bin/sh
exec "$dlock" "$key" timeout 60 sh -c 'exec "$@" </dev/tty' sh "$@" </dev/null
END
chmod +x "$work/no-input"
echo 'until [ -e "$work/go" ]; do sleep 0.1; done; read -r line </dev/tty' >"$work/asks-late"
# caller_hears KEY WRAPPER
caller_hears() {
    keys "sh \$work/loop $2; echo e\"\"nd\n"
    shows '^asks 1$' && keys 'line\n' && shows '^got line$' && keys "$1" &&
        shows 'caller heard$' && until_true 20 free && is_shown && ! says 'asks 2'
}
check 'Ctrl-C reaches a script whose command has the terminal' caller_hears '\003' '$dlock $key'
check 'so does Ctrl-\' caller_hears '\034' '$dlock $key'
check 'also through two locks' caller_hears '\003' '$dlock $key $dlock inner'
check 'also if the job has had to ask for the terminal, under timeout' \
    caller_hears '\003' '$work/no-input'
for shell in 'bash --norc --noediting' dash; do
    locks "sh -c '\$dlock \$key $shell -i; echo went\"\" on'\n"
    keys 'echo a""b\n'
    shows 'ab$'
    keys '\003'
    wanted='cd$'   # a shell may drop the line that it reads while it handles Ctrl-C
    until_true 20 eval 'keys "echo c\"\"d\n" && sleep 0.2 && is_shown'
    keys 'exit 0\n'
    check "Ctrl-C at the prompt of $shell does not reach the script" shows 'went on$'
done
locks 'sh -c '"'"'$dlock $key sh -c "trap \\"\\" TTIN; head -n 1"; echo status=$?'"'"'\n'
keys 'typed\n'
check 'in a script, a command that cannot wait for the terminal has it' shows '^status=0$'
keys 'sh -c '"'"'$dlock $key sh $work/asks-late &'"'"'; : >$work/go\n'
check 'a job that needs the terminal after its script has exited is ended' \
    eval 'shows "it needs the terminal" && until_true 20 free'
locks '$dlock --max-hold 2 $key sleep 60\n'
keys '\032'
check '--max-hold releases the lock of a stopped job' eval 'shows "Exit 75" && free'
keys 'sh -c '"'"'$dlock $key timeout -s INT 0.1 sleep 60; echo went"" on'"'"'\n'
check 'an INT that the command sends to its group is not typed' shows '^went on$'
locks 'echo "<$($dlock $key head -n 1)>"\n'
keys 'typed\n'
check 'a command in $(...) can read the terminal' shows '^<typed>$'

parent_of() { cut -d ' ' -f 4 "/proc/$1/stat"; }
dlock_of_service() { parent_of "$(parent_of "$(process_of service)")"; }
has_terminal() { awk '{ exit $5 != $8 }' "/proc/$(process_of "$1")/stat"; }
# drains [REST-OF-THE-LINE]
drains() {
    fresh_home
    locks "TMPDIR=$home \$dlock --drain --lease 600 --grace 300 \$key python3 $service ${1-}\n"
    has_started
}
for rest in '' '| cat'; do
    drains "$rest"
    keys '\003'
    check "--drain: Ctrl-C reaches the worker${rest:+, in a pipeline too}" gets worker INT
    both_quit
done
drains
keys '\032'
shows 'Stopped'
keys 'kill %%%%\n'
check '--drain: a stopped job continues, and only the command gets TERM' \
    eval 'gets service TERM && worker_is_spared'
check '--drain: its worker is ended before the release' worker_is_ended

keys 'export ON_STOP=note\n'
drains '| cat'
keys '\032'
check '--drain: Ctrl-Z reaches the worker in a pipeline' gets worker TSTP
kill -s CONT -- "-$(cut -d ' ' -f 5 "/proc/$(dlock_of_service)/stat")"
both_quit
drains
kill -s TTIN "$(dlock_of_service)"
if [ -z "${PORTABLE_ONLY-}" ]; then
    check '--drain: TTIN from a process reaches a command that has the terminal' \
        eval 'gets service TTIN && worker_is_spared && has_terminal service'
else
    check '--drain: TTIN of unknown origin returns the terminal' \
        until_true 20 not has_terminal service
fi
both_quit

# The script asks for the terminal in the way of a second dlock in its group.
cat >"$work/asks-back" <<'END'
trap : TTIN
env --default-signal "$dlock" --drain "$key" python3 "$1" </dev/tty &
until [ -e "$TMPDIR/ask" ]; do sleep 0.05; done
kill -s TTIN $!
wait
END
fresh_home
locks "TMPDIR=$home sh \$work/asks-back $service\n"
has_started && has_terminal service && : >"$home/ask"
check "--drain: TTIN from dlock's own group still returns the terminal" \
    eval '[ -e "$home/ask" ] && until_true 20 not has_terminal service && got service ""'
both_quit
keys 'unset ON_STOP\n'

# ticks_before_term COUNT: how many more than that came before the job was notified?
ticks_before_term() {
    awk -v old="$1" -v told="$(sort -n "$work/told" | head -n 1)" \
        'NR > old && (told == "" || $1 < told) { count++ } END { print count + 0 }' "$ticks"
}

# What ignores TERM would go on if somebody let it.
for case in 'the job is stopped for longer than the lease' \
    'the lock is broken while it is stopped'; do
    : >"$ticks"
    case $case in *lease) lease=2 ;; *) lease=30 ;; esac
    keys "\$dlock --lease $lease --grace 0.3 \$key bash \$work/tick :\\n"
    until_true 20 ticking
    keys '\032'
    shows '^\[1\]+  *Stopped'
    [ $lease = 2 ] || "$dlock" break "$key"
    check "$case: another client gets it, alone" next_is_alone
    ticks_now=$(wc -l <"$ticks")
    : >"$work/told"
    keys 'fg\n'
    check "$case: says so" shows "^dlock: lost $key: "
    keys 'echo status=$?\n'
    check "$case: status 75" shows '^status=75$'
    # Each of its two processes may have been stopped in the middle of a tick.
    check "$case: the command does not go on" [ "$(ticks_before_term "$ticks_now")" -le 2 ]
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
