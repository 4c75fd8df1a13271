#!/bin/sh
# stress/mutex, the stress test: what it says, how it ends, what it leaves behind; and that it sees
# a lock that is none.
#
#     sh tests/stress/test_mutex.sh build/mutex
#
# Less than a minute. Needs redis-server, redis-cli, timeout, a C compiler and /proc; starts its own
# servers only.
set -u

mutex=${1:?usage: sh tests/stress/test_mutex.sh PATH-OF-MUTEX}
. tests/harness/shell/checks.sh
. tests/harness/shell/closed.sh
. tests/stress/events.sh

# json_parses FILE: strings, then numbers and words become one letter, then what holds only such
# becomes one, again and again.
json_parses() {
    [ "$(tr -d '\n' <"$1" | sed -E '
        s/"([^"\\]|\\.)*"/S/g
        s/-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?/V/g
        s/true|false|null/V/g
        s/[[:blank:]]//g
        :again
        s/\[\]|\{\}|\[[SV](,[SV])*\]|\{S:[SV](,S:[SV])*\}/V/
        t again')" = V ]
}
json_names_differ() { [ -z "$(grep -o '^ *"[a-z_]*":' "$1" | sort | uniq -d)" ]; }

# json NAME VALUE, of the last --json; lost WHICH NUMBER, of its ledgers
json() { grep -qE "\"$1\": *$2(,|\$)" "$work/json"; }
lost() { json "$1\": \{\"writes\": [0-9]*, \"lost" "$2"; }

number() { sed -n "s/.*\"$1\": \([0-9]*\).*/\1/p" "$work/json"; }

# junit FAILURES ERRORS SKIPPED, of the last --junit; patterns
junit() {
    xml_closes "$work/xml" && grep -qE "failures=.$1. errors=.$2. skipped=\"($3)\"" "$work/xml"
}

# xml_closes FILE: every tag that opens is closed, in order; no bare ampersand.
xml_closes() {
    ! grep -E '&' "$1" | grep -qvE '&(amp|lt|gt|quot|#[0-9]+);' &&
        grep -o '<[^>]*>' "$1" | awk '
            /^<[?!]/ || /\/>$/ { next }
            /^<\// { if (open[depth--] != substr($0, 3, length($0) - 3)) bad = 1; next }
            { name = $1; gsub(/[<>]/, "", name); open[++depth] = name; seen++ }
            END { exit bad || depth != 0 || seen == 0 }'
}

# What the last --svg says: the verdict as the terminal has it, and at each event that a title names
# the same words, and a pointer at the event's beginning.
svg_says() { grep -qF -- "$1" "$work/svg"; }
svg_has_the_verdict() { svg_says ">$(grep -m 1 '^verdict: ' "$out")<"; }
svg_marks_what_it_names() {
    named=$(sed -n "s/.*class='title'.*: \(.*\), at [0-9.]* s.*/\1/p" "$work/svg")
    marked=$(sed -n "s/.*class='event'[^>]*>\([^<]*\)<.*/\1/p" "$work/svg")
    [ -n "$named" ] && [ "$named" = "$marked" ] &&
        sed -n "s/^<rect x='\([0-9.]*\)'.*class='event'.*/\1/p" "$work/svg" |
        while read -r x; do svg_says "class='pointer' d='M$x " || exit 1; done
}

# The busiest part of a run, of which there are 320, has at least the average, and at most all. Few
# acquisitions need no curve: they are shown one by one.
svg_scale_fits() {
    svg_says 'The whole run' || {
        most=$(sed -n "s/.*class='scale'[^>]*>\([0-9.]*\)<.*/\1/p" "$work/svg")
        acquired=$(sed -n 's/.*"acquisitions": \([0-9]*\).*/\1/p' "$work/json")
        lasted=$(sed -n 's/.*"lasted_us": \([0-9]*\).*/\1/p' "$work/json")
        awk -v most="${most:-0}" -v mean="$acquired" -v us="$lasted" 'BEGIN {
            mean *= 1000000 / us
            exit !(most + 1 >= mean && most - 1 <= 320 * mean) }'
    }
}

# ------------------------------------------------------------------------------- what is wrong

run 10 "$mutex" --help
check '--help: status 0' is "$status" 0
check '--help: names the options' says '--processes N'
run 10 "$mutex" --list-faults
check '--list-faults: status 0' is "$status" 0
check '--list-faults: names them' says 'proxy-swallow'

for arguments in --processes '--processes 0' '--processes 65' '--processes x' '--keys 3x' \
    '--seconds -1' '--expiry-ms 2' '--seed -1' --url --what now '--faults what' \
    '--faults stop-holder,,' '--demo --faults all' '--url what://is/this' \
    "--url redis://127.0.0.1:$closed_port" "--url unix://$missing_socket" \
    "--url redis://127.0.0.1:$closed_port --faults restart-server" '--json /nowhere/at/all' \
    '--junit /nowhere/at/all' '--markdown /nowhere/at/all' \
    '--svg /nowhere/at/all' '--holders 0' '--holders 65' '--holders 2,' '--holders share' \
    '--holders 2,2,2,2,2,2,2,2,2'; do
    # shellcheck disable=SC2086 # several words are meant
    run 20 "$mutex" $arguments
    check "$arguments: status 2" is "$status" 2
    check "$arguments: says why" says 'mutex: '
    leaves_nothing "$arguments"
done

run 20 env PATH=/nowhere "$mutex" --seconds 2 --junit "$work/xml"
check 'no redis-server: JUnit has an error' junit 0 1 0
check 'no redis-server: status 2' is "$status" 2
check 'no redis-server: says so' says 'redis-server'
leaves_nothing 'no redis-server'

run 20 env TMPDIR=/nowhere/at/all "DLOCK_URL=unix://$missing_socket" "$mutex" --seconds 2
check 'no TMPDIR: status 2' is "$status" 2
check 'DLOCK_URL: the test says that it needs --url' says 'DLOCK_URL is ignored; '

# -------------------------------------------------------------------------------- whole runs

run 60 "$mutex" --seconds 2 --faults none --seed 7 --json "$work/json" --svg "$work/svg" \
    --junit "$work/xml" --markdown "$work/md"
check 'no faults: status 0' is "$status" 0
check 'no faults: says what was not exercised' says 'NOT exercised'
check 'no faults: JUnit skips those cases' junit 0 0 '[89]'
check 'no faults: Markdown: verdict first' eval "head -n 1 '$work/md' | grep -q 'verdict: good'"
check 'no faults: no anomaly is announced' eval '! says "has seen an anomaly"'
check 'no faults: says the seed' says 'seed 7'
check 'no faults: JSON' json_parses "$work/json"
check 'no faults: JSON: good' json verdict '"good"'
check 'no faults: JSON: the seed' json seed 7
check 'no faults: nothing was lost' lost unfenced 0
check 'no faults: DLOCK_IF_HELD has written' json 'if_held": \{"writes' '[1-9][0-9]*'
check 'no faults: SVG: the verdict' svg_has_the_verdict
check 'no faults: SVG: how many in what time' svg_scale_fits
leaves_nothing 'no faults'

run 90 "$mutex" --seconds 8 --faults all --json "$work/json" --svg "$work/svg"
check 'all faults: status 0' is "$status" 0
check 'all faults: says how far it is' says ' of 8 s: '
check 'all faults: JSON' json_parses "$work/json"
check 'all faults: JSON: no name twice' json_names_differ "$work/json"
check 'all faults: JSON: good' json verdict '"good"'
check 'all faults: locks were put back after a crash' json put_back '[1-9][0-9]*'
check 'all faults: SVG' xml_closes "$work/svg"
check 'all faults: SVG: is one' grep -q '<svg ' "$work/svg"
check 'all faults: SVG: the verdict' svg_has_the_verdict
check 'all faults: SVG: marks what it names' svg_marks_what_it_names
leaves_nothing 'all faults'

# On a slow machine a short run may miss a situation.
aimed=stop-holder,kill-waiter,lose-acquire,lose-release,lose-hand-off,delay-extend
aimed=$aimed,clock-back,lose-server
for seconds in 3 10 30; do
    run 120 sh -c '"$@" 2>/dev/null' sh "$mutex" --seconds $seconds --expiry-ms 200 \
        --faults "$aimed" --junit "$work/xml"
    says 'NOT exercised' || break
done
check 'aimed faults: provoke each situation' junit 0 0 0
check 'aimed faults: the verdict is the first line and the last' \
    is "$(sed -n '1s/good: .*//p; $s/good: .*//p' "$out" | tr -d '\n')" 'verdict: verdict: '

# One holder is stopped for the first three quarters of the run.
run 60 "$mutex" --seconds 4 --faults stop-holder --expiry-ms 5000 --json "$work/json"
check 'one key is blocked: the others stay busy' \
    [ $((4 * $(number during_faults))) -gt "$(number acquisitions)" ]

run 90 "$mutex" --seconds 3 --holders 2,3,shared --keys 1 --hold-us 5000 --json "$work/json"
check '--holders: status 0' is "$status" 0
check '--holders: locks were shared' json shared '[1-9][0-9]*'

run 60 "$mutex" --seconds 2 --holders 5 --hold-us 50000 --faults none --json "$work/json"
check '--holders: all seats are used' json most_sharers 5

run 60 "$mutex" --seconds 2 --keys 1 --expiry-ms 10000 --faults none --json "$work/json"
check 'a long lease: no hold takes the whole run' [ "$(number acquisitions)" -gt 32 ]

run 20 "$mutex" --url "unix://$work/no.sock" --json "$work/json"
check 'no server: the cause replaces the earlier JSON' json error '".*cannot be found.*"'
check 'no server: that is all of the JSON' json_parses "$work/json"
run 20 "$mutex" --json "$work/json" --junit "$work/./json"
check 'one file for two reports is refused' eval "is $status 2 && says 'two reports'"

mkfifo "$work/pipe"
timeout "$(stretched 60)" cat "$work/pipe" >"$work/json" &
reader=$!
run 60 "$mutex" --seconds 1 --faults none --json "$work/pipe"
wait "$reader"
check '--json into a named pipe' json verdict '"good"'

run 60 "$mutex" --demo --seconds 6 --json "$work/json"
check '--demo: status 0' is "$status" 0
check '--demo: without a fence, updates are lost' lost unfenced '[1-9][0-9]*'
check '--demo: with a fence, none is' lost fenced 0
check '--demo: says both' says 'with a fence '
leaves_nothing '--demo'

# -------------------------------------------------------------------------------- ended early

in_the_middle() { grep -q 's: [1-9][0-9]* acquisitions' "$out"; }
ends_early "$mutex" --seconds 20 --json "$work/json" --junit "$work/xml"
# JUnit skips one case for each missed situation, and one more if a chosen fault did not happen.
missed=$(sed -n 's/.*"not_exercised": \[\([^]]*\)\].*/\1/p' "$work/json" | tr , ' ' | wc -w)
check 'SIGINT: JUnit has an error' junit 0 1 "$missed|$((missed + 1))"
check 'SIGINT: the report says so' says 'it was interrupted'
check 'SIGINT: within 20 s' fast 20
check 'SIGINT: a verdict all the same' json verdict '"good"'
check 'SIGINT: that says so' json interrupted true

# As early as can be, while the server starts: hardly ever is a process so quick that it acquires
# something all the same.
mkdir "$work/bin"
cat >"$work/bin/redis-server" <<'end'
#!/bin/sh
kill -s INT "$PPID"
PATH=${PATH#*:} exec redis-server "$@"
end
chmod +x "$work/bin/redis-server"
acquires_nothing() {
    run 60 env "PATH=$work/bin:$PATH" "$mutex" --processes 1 --faults none --json "$work/json"
    json acquisitions 0
}
check 'SIGINT at once: nothing was acquired' until_true 1 acquires_nothing
check 'SIGINT at once: status 130' is "$status" 130
leaves_nothing 'SIGINT at once'

# --------------------------------------------------------------------- a server of the user's

start_server
no_key_but_theirs() { [ "$(redis keys '*')" = theirs ]; }
redis set theirs 1 >/dev/null
redis config resetstat >/dev/null

for seconds in 4 20; do
    run 90 "$mutex" --url "unix://$socket?prefix=tenant:" --seconds $seconds --json "$work/json"
    is "$status" 0 && ! json kill-holder '[1-9][0-9]*' || break
done
check "a server of the user's: status 0" is "$status" 0
check "a server of the user's: processes were killed" json 'kill-holder' '[1-9][0-9]*'
check "a server of the user's: our keys are gone, theirs is not" no_key_but_theirs
unharmed() { ! redis info commandstats | grep -E 'flushall|flushdb|pause|shutdown'; }
check "a server of the user's: nothing was done to it" unharmed
check "a server of the user's: no event" json server_events '\[\]'
leaves_nothing "a server of the user's"

# A single server works without the rights of the last line.
sed -n '/^ *+info /d; /^    ACL SETUSER locker reset/,/^$/p' docs/operations.md | tr '\n' ' ' |
    redis >/dev/null
locker="unix://locker:password@$socket?prefix=orders:"
run 60 "$mutex" --url "$locker" --seconds 2 --processes 4 --json "$work/json"
check 'the ACL user of the docs: status 0' is "$status" 0
check 'the ACL user of the docs: DLOCK_IF_HELD has written' json 'if_held": \{"writes' '[1-9][0-9]*'
check 'the ACL user of the docs: the report names what needs more rights' \
    eval "says 'the right +info' && says 'the rights +client|list'"
check 'the ACL user of the docs: our keys are gone' no_key_but_theirs
run 60 "$mutex" --url "$locker" --seconds 20 --processes 2 --faults kill-clients
check 'the ACL user of the docs: a named fault is not left out' is "$status" 2
run 60 "$mutex" --url "${locker%\?*}"
check 'the ACL user of the docs: is told of a missing prefix' says 'add ?prefix='

# restarts PROGRAM HOW: the server restarts during a run, after SHUTDOWN HOW.
is_observed() { [ -n "$(redis keys '*:seen')" ]; }
beats() { redis keys '*:seen' | xargs redis-cli -s "$socket" get; }
restarts() {
    start "$1" --url "unix://$socket" --processes 2 --keys 1 --hold-us 20000 --faults none \
        --json "$work/json" --junit "$work/xml" --markdown "$work/md" --svg "$work/svg"
    until_true 60 in_the_middle
    redis shutdown "$2" >/dev/null 2>&1
    wait "$server_pid"
    start_server
    rm -f "$work/dump.rdb"
    beat=$(beats 2>/dev/null)
    until_true 60 eval 'is_observed && ! is "$(beats)" "$beat"'
    end INT
}
all_reports_say() {
    for report in "$out" "$work/xml" "$work/md" "$work/svg"; do
        grep -q "[0-9] s to [0-9.]* s: .*own.sock.* $1" "$report" || return 1
    done
}
event() { grep -q "^{.kind.: .$1., .*.excuses.: $2," "$work/json"; }
restarts "$mutex" save
check 'a restart with the data: no violation' is "$status" 130
check 'a restart with the data: all reports name it' all_reports_say 'restarted with its data'
check 'a restart with the data: excuses nothing' event restart false
restarts "$mutex" nosave
check 'a restart without data: no violation that it does not explain' is_explained
check 'a restart without data: all reports name it' all_reports_say 'restarted, and lost data'
check 'a restart without data: can excuse' event restart-with-loss true
check 'a restart without data: JSON' json_parses "$work/json"

# two_holders EVENT FLAG...: repeats EVENT during a run, until a holder has seen a second one.
two_holders() {
    repeated=$1
    shift
    start "$mutex" --url "unix://$socket" --seconds 20 --processes 8 --keys 4 --hold-us 1000000 \
        --expiry-ms 5000 --json "$work/json" --junit "$work/xml" --markdown "$work/md" \
        --svg "$work/svg" "$@"
    until_true 60 in_the_middle
    until_true 60 eval "says 'has seen an anomaly' || says 'verdict: ' || { $repeated; false; }"
    end INT
}
flush() {
    redis flushall >/dev/null
    until_true 60 eval "is_observed || says 'verdict: '"
    sleep 0.3
}
two_holders flush --faults none
check "two holders after the user's FLUSHALL: status 1" is "$status" 1
check "two holders after the user's FLUSHALL: it explains them" is_explained
check "two holders after the user's FLUSHALL: all reports name it" all_reports_say 'ran FLUSHALL'
check "two holders after the user's FLUSHALL: the setting is named" says 'rules -flushall -flushdb'
check "two holders after the user's FLUSHALL: JSON" json_parses "$work/json"
two_holders true --faults flushall
check 'two holders after --faults flushall: no violation' json violations 0
check 'two holders after --faults flushall: they are excused' json excused '[1-9][0-9]*'
redis set theirs 1 >/dev/null

# The check after a run waits for a dead holder's lease, which here is too long to wait for.
plants_a_holder() {
    key=$(redis keys '*:fence' | sed -n '1s/^{\(.*\)}:fence$/\1/p')
    [ -n "$key" ] && is "$(redis set "$key" dead nx px 600000)" OK
}
start "$mutex" --url "unix://$socket" --processes 1 --keys 1 --faults none --expiry-ms 60000
check 'a dead holder: it gets the lock' until_true 60 plants_a_holder
end INT
check 'a dead holder: SIGINT ends the run all the same' is "$status" 130
check 'a dead holder: our keys are gone' no_key_but_theirs

# Nor does it wait once for each key if the server is gone.
has_begun() { [ -n "$(redis keys '*:fence')" ]; }
start "$mutex" --url "unix://$socket" --processes 1 --keys 64 --faults none
check 'a server that is gone: the run begins' until_true 60 has_begun
mv "$socket" "$socket.away"
end INT
mv "$socket.away" "$socket"
check 'a server that is gone: SIGINT ends the run soon' eval "is $status 130 && fast 10"

# --------------------------------------------------------------------------- a lock that is none

# broken DEFECT SED OPTIONS...: a program whose header was changed so has to find it out.
broken() {
    defect=$1
    change=$2
    shift 2
    rm -f "$work/mutex" "$work/json"
    check "$defect: builds" plants mutex "$change"
    run 60 "$work/mutex" --json "$work/json" --svg "$work/svg" --junit "$work/xml" "$@"
    check "$defect: JUnit has a failure" junit '[1-6]' 0 '[0-9]*'
    check "$defect: status 1" is "$status" 1
    check "$defect: the verdict says so" json verdict '"bad"'
    check "$defect: so does the picture" svg_has_the_verdict
    check "$defect: the picture names a violation" \
        grep -qE '(The first|A) violation: ' "$work/svg"
    check "$defect: and marks it" svg_marks_what_it_names
    leaves_nothing "$defect"
}

. tests/stress/planted.sh
check 'the other files compile' find_objects mutex
broken 'whoever asks is granted' \
    "s/if kind ~= '' or call('EXISTS', lock_key, queue_key) > 0/if false/; s/expiry, 'NX'/expiry/" \
    --seconds 2 --faults none
redis script flush >/dev/null   # else the server runs the correct scripts until it restarts
restarts "$work/mutex" nosave
check 'whoever asks is granted: a restart does not hide that' is "$status" 1
check 'whoever asks is granted: the progress counts anomalies' grep -q '[1-9][0-9]* anomal' "$out"
check 'whoever asks is granted: and explains them once' \
    is "$(grep -c 'wait for the verdict' "$out")" 1
broken 'a release takes what is not its own' \
    's/was_held = holder == owner/was_held = holder/' \
    --seconds 4 --faults stop-holder --expiry-ms 100
broken 'fences do not grow' \
    "s/ahead = now, nil/ahead = '5000000000'/; /ZINCRBY/s/'1'/'0'/" \
    --seconds 2 --faults none
broken 'DLOCK_IF_HELD checks nothing' \
    's/"if holder ~= owner or owner == .. then "/"if false then "/' \
    --seconds 4 --faults stop-holder --expiry-ms 50 --processes 4 --keys 1 --hold-us 2000
check 'DLOCK_IF_HELD checks nothing: updates are lost' json lost_if_held '[1-9][0-9]*'
broken 'all holders get one seat' 's/if taken > probe then/if false then/' \
    --seconds 2 --faults none --holders 4 --keys 1 --hold-us 20000
check 'all holders get one seat: the judge sees it' json seats_twice '[1-9][0-9]*'
check 'all holders get one seat: so does the witness' json clashes '[1-9][0-9]*'
broken 'an extend sends the first lease' \
    's/command.expiry_ms = lock->_lease_ms;/command.expiry_ms = lock->_options.expiry_ms;/' \
    --seconds 40 --fail-fast --faults none --holders shared --keys 1
check 'an extend sends the first lease: holders see it' json overlong '[1-9][0-9]*'
broken 'extends add up' "s/'PEXPIRE', lock_key, expiry)/'PEXPIRE', lock_key, expiry + left)/" \
    --seconds 40 --fail-fast --faults none
check 'extends add up: holders see it' json overdrawn '[1-9][0-9]*'
crash='--seconds 40 --fail-fast --faults lose-server --processes 1 --hold-us 20000'
# shellcheck disable=SC2086 # words
broken 'no lock is put back' 's/&& dlocki_may_put_back(node, lock)/\&\& false/' $crash
check 'no lock is put back: the crashes show it' json not_put_back 1
# shellcheck disable=SC2086 # words
broken 'no rival waits after a crash' 's/has_grace ? DLOCKI_NEVER : 0/0 * has_grace/' $crash
check 'no rival waits after a crash: the crashes show it' json '(early_rivals|not_put_back)' 1

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
