#!/bin/sh
# Every report of the stress test says what was not proved, and why a run failed.
#
#     sh tests/stress/test_mutex_reports.sh build/mutex
#
# A few seconds. Needs redis-server, redis-cli and timeout.
set -u

mutex=${1:?usage: sh tests/stress/test_mutex_reports.sh PATH-OF-MUTEX}
. tests/harness/shell/checks.sh

stress() {
    run 60 "$mutex" --json "$work/json" --junit "$work/xml" --markdown "$work/md" \
        --svg "$work/svg" --seconds 2 --processes 2 --hold-us 20000 --faults none "$@"
}

# all_say NAME PATTERN
all_say() {
    for report in "$out" "$work/json" "$work/xml" "$work/md" "$work/svg"; do
        check "$1: ${report##*/}" grep -qi "$2" "$report"
    done
}

hides_password() { ! grep -q hunter77 "$work/json" "$work/xml" "$work/md" "$work/svg"; }

start_server

stress --url "unix://$socket" --require-exercised
check 'missed situations: status 2' is "$status" 2
check 'missed situations: the last line' eval "tail -n 1 '$out' | grep -q 'were not exercised'"
all_say 'missed situations' 'not.exercised'
begins_with() { head -n 1 "$out" | grep -q "$1"; }
check '--url: the first line says what the run will do' \
    begins_with '^For 2 s, .* of --url .* 2 processes, .* "mutex-[0-9a-f]*" in their names, and'

export DLOCK_URL="unix://$socket"
stress --seconds 1
unset DLOCK_URL
check 'a complaint: the run has a verdict' says 'verdict: '
all_say 'a complaint' 'DLOCK_URL is ignored'
check 'a private server: nothing is said about --url' eval "! says 'the test will'"

stress --url "unix://tester:hunter77@$socket" --faults all,flushall,script-flush,client-pause
check '--url: each fault that hits the server is named, before the first request' \
    begins_with 'own connections, flush .* scripts, DELETE ALL .* DATA, pause all '
all_say 'a wrong password' password
check 'a wrong password is in no report' hides_password

stress "unix://tester:hunter77@$socket"
all_say 'a URL without --url' 'unexpected argument'
check 'its password is in no report' hides_password

run 60 "$mutex" --seconds soon --json "$work/json"
check 'a mistake ahead of the path of a report' grep -q 'takes a number' "$work/json"

# A limit on the size of files has the effect of a full folder. The run must end by itself.
echo "trap '' XFSZ; ulimit -f 2; DLOCK_TEST_SERVER='${DLOCK_TEST_SERVER-}'
    exec sh '$server_script' \"\$@\"" >"$work/cramped"
run 60 env DLOCK_TEST_SERVER="sh $work/cramped" "$mutex" --seconds 3600 --processes 2 --faults none
check 'a server that cannot save: the run proves too little' \
    eval "is $status 2 && says 'proves too little' && says MISCONF && ! says 'verdict: good'"
leaves_nothing 'a server that cannot save'

for setup in --processes=2 --sentinel --quorum=3; do
    shows_last_words "$setup" "$mutex" "$setup"
done

# Each value exceeds the memory, so the next command evicts it.
redis config set maxmemory-policy allkeys-random >/dev/null
redis config set maxmemory 4mb >/dev/null
redis-cli -s "$socket" -r -1 -i 0.1 setrange page 5000000 x >/dev/null 2>&1 &
filler=$!
stress --url "unix://$socket"
kill "$filler"
all_say eviction 'evicted keys\|"eviction"'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
