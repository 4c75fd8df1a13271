#!/bin/sh
# A verdict of stress/any says what it covers, and an example shows its cause.
#
#     sh tests/stress/test_any_verdict.sh build/debug/any
# shellcheck source=tests/stress/any.sh
. "$(dirname "$0")/any.sh"

lock="/usr/bin/python3 -S tests/stress/any_locks.py"
verdict_says() { grep '^verdict: ' "$out" | grep -qF -- "$1"; }

# These mostly wait, so they run beside the other checks.
outages='outage FailsOpen refused
waiter-outage FailsOpen refused
silent-outage FailsOpen timed
start-outage FallsBackAtStart refused
silent-start FallsBackAtStart timed
full-outage FailsOpen OOM
readonly-outage FailsOpen READONLY'
echo "$outages" >"$work/outages"
fresh_home
while read -r scenario bug; do
    begin "$scenario" "$lock $bug" --scenario "$scenario" --patience-ms 60000
done <"$work/outages"
begin adds "$lock AddsToItsLease" --scenario late-kill --lease-ms 2000 --patience-ms 60000
begin generous "$lock Generous" --scenario late-kill --patience-ms 60000
echo "A's connections are refused; A tries for up to 10 seconds; A is killed" >"$work/brief"
begin patient "$lock Patient" --scenario "$work/brief" --patience-ms 1000 --json "$work/patient"
connects="bash -c ': <>/dev/tcp/127.0.0.1/\${REDIS_URL##*:}'"
echo "A's connections are refused; A restarts, tries for up to 0 seconds, and is killed" \
    >"$work/start"
begin waits "until $connects; do sleep 1; done; $lock Plain" --scenario "$work/start"
begin exits "$connects || { echo no server; exit 1; }; $lock Plain" --scenario start-outage
begin pings "$lock PingsInItsSleep" --scenario calm --patience-ms 2000
begin cold "$lock SlowAtFirstWait" --scenario odd-lease
begin leaks "$lock LeaksAfterTimeout" --scenario long-lease --timelines
shared_home=$home

# --- a lock that does not use the test's server

judge "redis-cli -u \$REDIS_URL ping >&2; $workers/flock.sh" --scenario release \
    --json "$work/json" --junit "$work/junit" --markdown "$work/markdown"
check 'a PING is no use of the server' ends 0 'in 1 run; the lock did not use REDIS_URL'
for file in junit markdown; do
    check "the $file file says so" grep -q 'did not use .*REDIS_URL' "$work/$file"
done
check 'the JSON says so' grep -q '"without_redis": true' "$work/json"

# --- keyspace notifications

listens="bash -c 'exec 3<>/dev/tcp/127.0.0.1/\${REDIS_URL##*:}
    echo PSUBSCRIBE __keyevent@0__:del >&3; read -r _ <&3'"
judge "$listens; $control none" --scenario release --json "$work/json"
check 'a subscription before the first acquire is named' verdict_says 'to keyspace notifications'
check 'also in the JSON' grep -q '"uses_notifications": true' "$work/json"

# --- signals

for wrapper in 'timeout 1000' 'setsid -w'; do
    judge "$wrapper sh -c '$lock Renewing; sleep 1000'; true" --scenario stop-renewal
    check "$wrapper: the worker is stopped" counts 0 '1 passed'
    leaves_nothing "$wrapper"
done

# As with docker run, other processes copy the lines to and from the worker.
judge "cat | setsid -w sh -c '$lock Plain; sleep 1000' | cat" --scenario stop-renewal
check 'a worker that signals do not reach is named' says 'skipped: SIGSTOP did not reach worker A'
check 'also in the verdict' verdict_says 'signals did not reach the worker'
leaves_nothing 'such a worker'

# --- reasons

judge 'sleep 1000' --lease-ms 200 --patience-ms 100
check 'a slow start points to its option' ends 2 'raise --patience-ms'
judge "$lock HangsInRelease" --scenario release --patience-ms 100
check 'a call that never returns is a hang' ends 2 'not proven: worker A hangs'

judge "exec env -u LD_PRELOAD $control none" --scenario client-ahead
check 'a clock that cannot be shifted is named' says "skipped: B's clock cannot be shifted"
judge "[ -z \"\$ANY_CLOCK\" ] && $control none" --scenario release,client-ahead
check 'a worker that cannot load the library does not fail' counts 0 '1 passed, 1 skipped'
judge "$control absolute" --scenario client-behind --accept client-clock
check 'a team can accept its clocks' ends 0 'accepted: client-clock, in 1 run'

judge "$lock StaysBusy" --scenario client-ahead --patience-ms 100
check 'a bug in a second hold is not blamed on the clock' caught client-ahead starved
judge "$lock GrantsAfterTwoHolds" --scenario client-ahead --accept client-clock
check 'nor is a bug that also shows with equal clocks' caught client-ahead overlap

# Only the workers of one run have the bug, as if it were a matter of chance.
echo "A acquires; B's clock jumps 2 leases forward; A is killed; B acquires" >"$work/story"
once="[ -s '$work/first' ] || echo \$LOCK_DIR >'$work/first'"
judge "$once; grep -qx \$LOCK_DIR '$work/first' && exec $lock NeverExpires; exec $lock Plain" \
    --scenario "$work/story" --lease-ms 1000 --patience-ms 100
check 'nor any bug of a lock that never reads the time of day' eval '! says client-clock'

judge "$lock NeedsWholeSeconds" --scenario odd-lease --patience-ms 100
check 'a lock may refuse a fraction of a second' says 'skipped: with a fraction of a second'

# A limit on the size of files has the effect of a full folder.
echo "trap '' XFSZ; ulimit -f 2; DLOCK_TEST_SERVER='${DLOCK_TEST_SERVER-}'
    exec sh '$server_script' \"\$@\"" >"$work/cramped"
yes 'A acquires; A releases' | head -n 40 >"$work/story"
run 500 env DLOCK_TEST_SERVER="sh $work/cramped" "$any" --lock "$control none" \
    --scenario "$work/story"
check 'a full folder is not blamed on the lock' ends 2 'the server cannot save'

# --- --skip

late=sweep-free/set/delay-reply/late
judge "$control trusting" --scenario release,late-reply,$late,sweep-dead \
    --skip late-reply,delay-reply,sweep-dead --json "$work/json"
check '--skip leaves runs out' counts 0 '1 passed'
check 'the verdict counts them' verdict_says '--skip left out 2 scenarios, 1 situation'
check 'so does the JSON' grep -qF '{"scenarios": 2, "situations": 1, "runs": 0}' "$work/json"

faults=$("$any" --list | sed '1,/The faults of/d; /kill/d; s/ //g' | paste -s -d , -)
judge "$control trusting" --scenario sweep-free --skip "$faults"
check 'the sweep leaves faults out' ends 0 'no violation in 3 runs; --skip left out 34 runs'
judge true --scenario calm --skip calm
check 'without any run, nothing is proven' ends 2 'verdict: not proven'
judge true --skip calm,clam
check 'an unknown name is refused' ends 2 '"clam" is no scenario'

# --- examples

judge "$control no-lock" --scenario contention,calm
check 'a run that repeats is preferred' says 'only this run: --scenario calm'

{ echo 'A acquires; B tries' && yes 'A checks its lock' | head -n 30 && echo 'A is killed'; } \
    >"$work/story"
judge "$control endless" --scenario "$work/story" --patience-ms 100
check 'a long story keeps the last write' says 'runs for A: "SET"'
check 'and the time that the key has left' grep -q 'has "key-.*", with no expiry' "$out"

cat >"$work/database" <<'END'
echo ready database 1
while read -r verb key _; do
    redis-cli -u "$REDIS_URL/3" set "$key" "$(printf 'a\\"\t\001')" >/dev/null
    if [ "$verb" = acquire ]; then echo acquired; else echo done; fi
done
END
judge "sh $work/database" --scenario calm
check 'a command has its sender and its database' says 'runs for B in database 3: "set"'

# --- notes

# Its fence never grows, and it takes each release for a loss.
cat >"$work/noted" <<END
$control "\$1" | sed -u 's/^acquired\$/acquired 7/; s/^released\$/lost/'
END
notes() { sed -n 's/^note \([a-z-]*\), in /\1 /p' "$1" | cut -d : -f 1 | paste -s -d , -; }

judge "sh $work/noted none" --scenario calm,release --lease-ms 10000 --markdown "$work/markdown"
check 'notes do not fail the test' counts 0 '2 passed'
check 'each kind is named once' is "$(notes "$out")" 'false-lost 2 runs,old-fence 2 runs'
check 'in a sentence' says "B's fence is 7, which is not above A's earlier fence, 7."
check 'the Markdown has them too' grep -q 'note old-fence, in 2 runs: ' "$work/markdown"
again=$(sed -n '/^note old-fence/{ n; s/^  to repeat it: //p; }' "$out")
check 'the shorter run is named' is "$again" '--scenario release --timelines'

# shellcheck disable=SC2086 # words
judge "sh $work/noted none" ${again:---scenario calm} --lease-ms 10000
check 'that run shows the note in its timeline' says 'JUDGE  old-fence: '

judge "sh $work/noted trusting" --scenario release,late-reply
check 'timelines do not push the notes off the screen' \
    eval "is $status 1 && tail -n 2 '$out' | grep -q '^note old-fence'"
check 'nor are they repeated with the verdict' is "$(grep -c '^note old-fence' "$out")" 1

# --- outages and long holds

echo "A acquires; A releases; A's connections are refused; A tries once; A is killed" \
    >"$work/story"
judge "$lock Reentrant" --scenario "$work/story" --lease-ms 4000
check 'a re-entry needs no server' counts 0 '1 passed'

refusal="A's connections are refused"
echo "$refusal; A's faults end; $refusal; A tries for up to 60 seconds; B must wait
A's faults end; A releases; B acquires; B releases; A acquires" >"$work/story"
judge "$lock FailsOpen refused" --scenario "$work/story" --accept fail-open
check 'a team can accept fail-open, with its second holder' counts 0 '1 accepted'

home=$shared_home
while read -r scenario _; do
    collect "$scenario"
    check "$scenario finds fail-open after the retries" caught "$scenario" fail-open
done <"$work/outages"
check 'the report explains it' explains 'could use no server'
check 'that outage has tested something' eval '! says "still waited"'

collect patient
check 'an outage that tested nothing is no failure' counts 0 '1 passed'
check 'the verdict names it' verdict_says '1 outage tested nothing, because the client still waited'
check 'the JSON counts it' grep -q '"still_waited": 1' "$work/patient"

collect waits
check 'a worker may wait for its server at its start' counts 0 '1 passed'
check 'the verdict names that too' verdict_says '1 outage tested nothing'
collect exits
check 'a worker may complain and exit at its start' counts 0 '1 passed'

collect pings
check "an excerpt has the waiter's last request" says 'runs for B: "SET"'
check 'and no PING' eval '! says PING && ! says PONG'
collect cold
check 'a slow first wait does not prevent a proof' counts 0 '1 passed'
collect leaks
check 'a count that leaks after a timeout is caught' caught long-lease starved
check '--timelines keeps the remedy' explains 'Count re-entries'

collect adds
check 'renewals that add up are caught within any patience' caught late-kill stuck
check 'the report has the remedy' explains 'not add to it'
collect generous
check 'a long lease that does not grow passes' counts 0 '1 passed'
children=
leaves_nothing 'the outages'

conclude
