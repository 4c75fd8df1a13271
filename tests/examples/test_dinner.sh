#!/bin/sh
# examples/dinner, the demonstration: what it says, how it ends, what it leaves behind.
#
#     sh tests/examples/test_dinner.sh build/dinner
#
# About 90 s. Needs redis-server, redis-cli, timeout and /proc; starts its own servers only.
set -u

dinner=${1:?usage: sh tests/examples/test_dinner.sh PATH-OF-DINNER}
. tests/harness/shell/checks.sh
. tests/harness/shell/closed.sh

narrow() { ! LC_ALL=C.UTF-8 grep -q '.\{81\}' "$out"; }
both() { [ "$1" = "$3" ] && [ "$2" = "$3" ]; }

# in_order: nobody sat down while another one still waited who had come long before. Read from the
# lines that the guests print when they come, sit and leave; the picture and the verdict are made
# from something else. Without anybody who came behind another there is nothing to say.
in_order() {
    awk '
        / (arrives|comes back)[;]/ {
            came[$3] = $1
            gives_up[$3] = 1e9
            if (/ does not wait/) {
                next
            }
            for (i = 1; i < NF; i++) {
                if ($i == "at" && $(i + 1) == "most") gives_up[$3] = $1 + $(i - 2) / 1000
            }
            for (other in waits) behind++
            waits[$3] = 1
        }
        / sits down/ {
            for (other in waits) {
                if (came[other] + 0.5 < came[$3] && $1 < gives_up[other] - 0.1) overtaken++
            }
            delete waits[$3]
        }
        / leaves without/ { delete waits[$3] }
        END { exit overtaken > 0 || behind == 0 }
    ' "$out"
}
out_of_order() { ! in_order; }

# ---------------------------------------------------------------------------- a whole dinner

run 30 "$dinner"
check 'a dinner: status 0' is "$status" 0
check 'a dinner: ends within 15 s' fast 15
check 'a dinner: says that never two sat at once' says "Nobody ever sat on anybody's lap"
check 'a dinner: fences grew' says 'fences grew'
check 'a dinner: somebody was turned away' says 'leaves without the seat'
check 'a dinner: somebody waited' says 'waits as long as it takes'
check 'a dinner: has a picture with a legend' says 'leaves without having eaten'
check 'a dinner: says that it was in order of arrival' says 'Served in order of arrival: yes; '
check 'a dinner: it was' in_order
moves_up() { sed -n '/^Who sat when/,/ wait, in order/p' "$out" | grep -q '^ .*21'; }
check 'a dinner: the picture shows how a line moves up' moves_up
check 'a dinner: fits 80 columns' narrow
leaves_nothing 'a dinner'

run 30 env LC_ALL=C "$dinner" --people 20 --key "$(printf '%0100d' 7)"
check 'twenty people: status 0' is "$status" 0
check 'twenty people: the last one came' says 'Ursula arrives'
check 'twenty people: says that it was in order of arrival' says 'Served in order of arrival: yes; '
check 'twenty people: it was' in_order
only_ascii() { ! LC_ALL=C grep -q '[^ -~]' "$out"; }
check 'LC_ALL=C, no terminal: printable ASCII only' only_ascii
check 'twenty people, a long key: fits 80 columns' narrow

# ------------------------------------------------------------------------ in order of arrival

# Several at once, each with a server of its own, but not so many that nobody gets through.
fresh_home
for evenings in '1:5 2:5 3:7 7:20' '4:9 5:12 6:16'; do
    for evening in $evenings; do
        {
            TMPDIR=$home timeout 30 "$dinner" --seed "${evening%:*}" --people "${evening#*:}" \
                <&- >"$work/$evening" 2>&1
            echo "$?" >"$work/$evening.status"
        } &
    done
    wait
    for evening in $evenings; do
        out=$work/$evening
        read -r status <"$out.status"
        check "seed and people $evening: status 0" is "$status" 0
        check "seed and people $evening: says that it was in order of arrival" \
            says 'Served in order of arrival: yes; '
        check "seed and people $evening: it was" in_order
    done
done
out=$work/7:20
gave_up() {
    awk '/ (arrives|comes back);/ { waits[$3] = / at most/ }
        / leaves without/ && waits[$3] { found = 1 }
        END { exit !found }' "$out"
}
check 'seed 7: some leave because their patience ends' gave_up
out=$work/1:5
check 'seed 1: Ada does not wait' says 'Ada arrives; does not wait'
out=$work/2:5
check 'seed 2: Ada does' says 'Ada arrives; waits as long as it takes'
leaves_nothing 'several evenings'
out=$work/out

# --------------------------------------------------------------------- the check can say no

run 30 "$dinner" --people 20 --no-queue
check '--no-queue: status 0' is "$status" 0
check '--no-queue: says that it was not in order of arrival' says 'Served in order of arrival: no; '
check '--no-queue: names who, and by whom' says ' was overtaken by '
check '--no-queue: says what the queue is for' says 'try the same without --no-queue'
check '--no-queue: never two at once all the same' says "Nobody ever sat on anybody's lap"
check '--no-queue: it was not in order of arrival' out_of_order
check '--no-queue: fits 80 columns' narrow
leaves_nothing '--no-queue'

run 30 "$dinner" --no-lock
check '--no-lock: status 1' is "$status" 1
check '--no-lock: says that two sat at once' says 'Two sat at once'
check '--no-lock: names who and when' says "sat on Ada's lap from"
check '--no-lock: fits 80 columns' narrow
leaves_nothing '--no-lock'

# -------------------------------------------------------------------------------- ended early

in_the_middle() { says 'sits down, fence'; }
ends_early "$dinner"
check 'SIGINT: within 5 s' fast 5
check 'SIGINT: the guest at the table gave back the seat' says 'gives the seat back'

# ------------------------------------------------------------------------------- what is wrong

run 5 "$dinner" --help
check '--help: status 0' is "$status" 0
check '--help: names the options' says '--people N'
check '--help: fits 80 columns' narrow

for arguments in --people '--people 0' '--people 21' '--people x' '--people=' '--people 3x' \
    --seed '--seed x' '--seed -1' --url --key '--key=' --what table '--url what://is/this' \
    '--no-lock --url redis://localhost' '--no-lock --no-queue'; do
    # shellcheck disable=SC2086  # several words are meant
    run 10 "$dinner" $arguments
    check "$arguments: status 64" is "$status" 64
    check "$arguments: says why" says 'dinner: '
done

for url in "unix://$missing_socket" "redis://127.0.0.1:$closed_port"; do
    run 20 "$dinner" --url "$url"
    check "nobody at $url: status 2" is "$status" 2
    check "nobody at $url: within 5 s" fast 5
    leaves_nothing "nobody at $url"
done

run 10 env PATH=/nowhere "$dinner"
check 'no redis-server: status 2' is "$status" 2
check 'no redis-server: says so' says 'redis-server'
leaves_nothing 'no redis-server'
shows_last_words demo "$dinner"

run 10 env TMPDIR=/nowhere/at/all "$dinner"
check 'no TMPDIR: status 2' is "$status" 2

# --------------------------------------------------------------------- a server of the user's

start_server

fresh_home
TMPDIR=$home "$dinner" --url "unix://$socket" --key theirs <&- >"$work/first" 2>&1 &
pid=$!
run 30 "$dinner" --url "unix://$socket" --key theirs
wait "$pid"
check 'two dinners at one table: both status 0' both "$?" "$status" 0
cat "$work/first" >>"$out"
check "a server of the user's: not named ours" says 'the server that you named'
no_file_but_fence() { [ "$(redis keys '*')" = '{theirs}:fence' ]; }
check "a server of the user's: only the fence stays" no_file_but_fence

# The last in line is put before all others, again and again.
fresh_home
TMPDIR=$home timeout 30 "$dinner" --url "unix://$socket" --key jumped --people 12 <&- >"$out" 2>&1 &
pid=$!
while kill -0 "$pid" 2>/dev/null; do
    last=$(redis zrange '{jumped}:queue' -1 -1)
    [ -z "$last" ] || redis zadd '{jumped}:queue' xx 1 "$last" >/dev/null
    sleep 0.05
done
wait "$pid"
status=$?
check 'a jumped queue: status 1' is "$status" 1
check 'a jumped queue: says that it was not in order of arrival' \
    says 'Served in order of arrival: no; '
check 'a jumped queue: never two at once all the same' says "Nobody ever sat on anybody's lap"
check 'a jumped queue: it was not in order of arrival' out_of_order
check "a server of the user's: still runs" answers

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
