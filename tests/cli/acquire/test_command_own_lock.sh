#!/bin/sh
# Before it waits, skips or fails, dlock asks whether its own caller holds the lock.
#
#     sh tests/cli/acquire/test_command_own_lock.sh build/debug/dlock
# shellcheck disable=SC2016,SC2086 # many strings are for eval, or are lists of words
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/acquire/test_command_own_lock.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
key=k

# ------------------------------------------------------------------------------------------ skips

run 60 "$dlock" k "$dlock" -n -E 0 k echo it ran
check 'a skip is reported' eval 'is "$status" 0 && says_only "dlock: skipped the command for k, \
which an enclosing dlock holds; --reenter would run at once"'
for options in '--once v1' --no-scripts -s; do
    run 60 "$dlock" k "$dlock" -n $options k true
    check "so it is with $options" says 'an enclosing dlock holds'
done

# --------------------------------------------------------------------------------------- attempts

attempt='echo "${DLOCK_ATTEMPT-none}"'
run 60 "$dlock" --once v2 k false
run 60 "$dlock" --once v2 k "$dlock" --once v2 b "$dlock" --reenter k -c "$attempt"
check 'the attempt is that of the reentered lock' says_only 2
run 60 "$dlock" k "$dlock" --once v3 b "$dlock" --reenter k -c "$attempt"
check 'a lock without --once has none' says_only none

# -------------------------------------------------------------------------- a cleaned environment

clean='env -u DLOCK_OUTER -u DLOCK_OWNER'
suspects() { is "$status" 1 && says 'an enclosing dlock may hold' && ! says 'it ran'; }
is_silent() { is "$status" 1 && says_nothing; }

while IFS='|' read -r name outer inner; do
    run 60 "$dlock" $outer k $clean "$dlock" -n $inner k echo it ran
    check "a hidden $name is reported" suspects
done <<END
writer||--reenter
reader|-s|
seat|--holders 2|
holder without scripts|--no-scripts|--no-scripts
dlock beyond a known one||b $dlock --reenter -n
END
ln -s "$dlock" "$work/renamed"
run 60 "$work/renamed" k $clean "$dlock" -n k echo it ran
check 'so is one with another name' suspects
run 60 "$dlock" -s k $clean "$dlock" b "$dlock" --reenter -s k echo it ran
check 'a second reader has nothing to report' says_only 'it ran'

for mode in exclusive shared; do
    client $mode --$mode
    holds $mode
    run 60 "$dlock" other $clean "$dlock" -n k true
    check "the $mode lock of a stranger is skipped silently" is_silent
    leaves $mode
done

start "$dlock" k $clean "$dlock" --reenter k echo it ran
check 'a wait names the missing variable' until_true 30 says 'needs $DLOCK_OUTER'
end TERM

documented_user "$(sed -n 's/^    ACL SETUSER locker +/+/p' docs/operations.md)" '-client|list' |
    redis >/dev/null
run 60 "$dlock" -s orders:1 $clean "$dlock" -u "unix://locker:password@$socket" -n orders:1 true
check 'a holder without a name is reported' suspects
check 'and nothing was denied' is "$(redis acl log)" ''

# ---------------------------------------------------------------------------------------- outages

away="-u unix://$work/away.sock --reenter -v"
has_run() { is "$status" 0 && says 'it ran'; }
awaits_server() { until_true 30 eval 'has_ended || says "for the server"'; }

for option in exclusive nonblock; do
    start "$dlock" --lease 600 k "$dlock" b "$dlock" $away --$option k echo it ran
    awaits_server
    ln -s "$socket" "$work/away.sock"
    ends
    check "--reenter --$option outlasts an outage" has_run
    rm "$work/away.sock"
done
run 60 "$dlock" --lease 3 --on-lost ignore other "$dlock" $away k true
check 'another key does not wait for the server' eval 'is "$status" 69 && ! says "waiting up to"'
run 60 "$dlock" --lease 3 --on-lost ignore k "$dlock" $away k true
check 'the enclosing lease limits the wait' eval 'is "$status" 69 && says "waiting up to 3s"'

echo expired >"$work/token"
start "$dlock" --lease 600 orders:1 "$dlock" -u "unix://locker@$socket" \
    --password-file "$work/token" --reenter -v orders:1 echo it ran
awaits_server
echo password >"$work/token"
ends
check '--reenter outlasts a late token' has_run

# reads_below DEPTH: how often a dlock under this number of shells reads before its job begins.
cat >"$work/deep" <<'END'
[ "$1" -gt 0 ] || exec "$dlock" shallow sh -c \
    'sed -n "s/^syscr: //p" "/proc/$(cut -d " " -f 4 "/proc/$PPID/stat")/io"'
sh "$0" $(($1 - 1))
exit
END
reads_below() { sh "$work/deep" "$1"; }
check 'a free lock needs no search of the ancestors' \
    [ "$(reads_below 100)" -lt $(($(reads_below 0) + 50)) ]

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
