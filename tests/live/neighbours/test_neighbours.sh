#!/bin/sh
# Programs that lock the same key with other libraries: they and dlock exclude each other.
#
#     sh tests/live/neighbours/test_neighbours.sh build/debug/dlock build/debug/neighbour
#
# Ten seconds, and a few more for what tools/packages/npm.sh fetches the first time.
set -u

usage='usage: sh tests/live/neighbours/test_neighbours.sh DLOCK NEIGHBOUR'
dlock=$(realpath "${1:?$usage}")
neighbour=$(realpath "${2:?$usage}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
start_server
server=$children
export DLOCK_URL="unix://$socket"

run 120 sh tools/packages/npm.sh
check 'npm installs the packages' is "$status" 0
export NODE_PATH="$PWD/build/neighbours/node_modules"

for package in redlock redis-semaphore; do
    version=$(sed -n "s/^    \"$package\": \"\(.*\)\".*/\1/p" tests/live/neighbours/package.json)
    check "docs/neighbours.md names $package $version" \
        grep -q "\`$package\`.* $version " docs/neighbours.md
done

# -------------------------------------------------------------------------------- taking turns

# For each library one process of its own and two of dlock's fight for a key, until each side has
# had it $enough times while the other side was trying to get it.
enough=200
judge() { awk -f tests/live/neighbours/judge.awk "$work/$1.notes"; }

libraries=
processes=
states=
follow() { # who was started last
    processes="$processes $!"
    children="$children $!"
    states="$states /proc/$!/status"
}
# begin LIBRARY KEY PROGRAM...: of dlock's processes one waits as dlock does by itself, and one asks
# as often as the library. KEY is what the library makes of its own name.
begin() {
    library=$1
    key=$2
    shift 2
    libraries="$libraries $library"
    notes=$work/$library.notes
    : >"$notes"
    "$@" "$library" "$socket" "$library" "$notes" 2>"$work/$library.said.1" &
    follow
    "$neighbour" "$DLOCK_URL" "$key" "$notes" dlock-1 0 2>"$work/$library.said.2" &
    follow
    "$neighbour" "$DLOCK_URL" "$key" "$notes" dlock-2 3 2>"$work/$library.said.3" &
    follow
}
begin redis-py redis-py /usr/bin/python3 tests/live/neighbours/side.py
begin StackExchange StackExchange /usr/bin/python3 tests/live/neighbours/side.py
begin redlock redlock node tests/live/neighbours/side.js
begin redis-semaphore mutex:redis-semaphore node tests/live/neighbours/side.js

# shellcheck disable=SC2086 # words
alive() { grep -lE '^State:[[:blank:]]*[^Z[:blank:]]' $states 2>/dev/null | wc -l; }
all_had_enough() {
    for library in $libraries; do
        # shellcheck disable=SC2046 # three words
        set -- $(judge "$library")
        [ "$2" -ge $enough ] && [ "$3" -ge $enough ] || return 1
    done
}
is_over() { [ "$(alive)" -lt "$(echo "$processes" | wc -w)" ] || all_had_enough; }
none_alive() { [ "$(alive)" -eq 0 ]; }
all_end_well() {
    until_true 30 none_alive || return 1
    children=$server
    for process in $processes; do
        wait "$process" || return 1
    done
}
until_true 120 is_over
for library in $libraries; do : >"$work/$library.notes.stop"; done
check 'all processes end well' all_end_well

for library in $libraries; do
    cat "$work/$library".said.* >"$out"
    check "$library: nobody complains" [ ! -s "$out" ]
    # shellcheck disable=SC2046 # three words
    set -- $(judge "$library")
    echo "$1 times two at once; turns: $2 of dlock's, $3 of $library's" >"$out"
    check "$library and dlock: never two at once" is "$1" 0
    check "$library: waited for $enough turns of dlock's" [ "$2" -ge $enough ]
    check "dlock: waited for $enough turns of $library's" [ "$3" -ge $enough ]
    cat "$out"
done

# ------------------------------------------------------------------- a hash, as Redisson has it

# Nobody can wait for such a lock and be sure to notice its end: it is refused, and left alone.
key='a hash'
take_as_redisson="redis.call('DEL', KEYS[1])
    redis.call('HINCRBY', KEYS[1], 'b5ff1c5e:1', 1)
    return redis.call('PEXPIRE', KEYS[1], 60000)"
refused() { is "$status" 77 && says 'holds other data in this lock'; }
redis eval "$take_as_redisson" 1 "$key" >/dev/null
run 20 "$dlock" "$key" true
check 'a hash: refused at once, though told to wait' refused
run 20 "$dlock" -n "$key" true
check 'a hash: refused, too, if told not to wait' refused
check 'a hash: still there' is "$(redis hget "$key" b5ff1c5e:1)" 1

key=string
in_line() { [ "$(redis zcard "{$key}:queue")" = 1 ]; }
redis set "$key" somebody px 60000 >/dev/null
start "$dlock" "$key" true
check 'a string: dlock waits' until_true 20 in_line
redis eval "$take_as_redisson" 1 "$key" >/dev/null
until_true 20 has_ended || kill "$running"
finish
check 'a string becomes a hash: refused' refused

key=ours
run 20 "$dlock" "$key" redis-cli -s "$socket" hexists "$key" b5ff1c5e:1
check "dlock's lock: what Redisson asks first is an error" says WRONGTYPE

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
