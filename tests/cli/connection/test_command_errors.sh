#!/bin/sh
# What the command and its doctor say about servers that deny, lack or do not understand something.
#
#     sh tests/cli/connection/test_command_errors.sh build/debug/dlock
#
# Needs redis-server, redis-cli and python3; uses only servers of its own.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/connection/test_command_errors.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

key=job
last_line_is() { is "$(tail -n 1 "$out" | sed 's/^[a-z]* *works here *//')" "$1"; }

run 60 "$dlock" doctor
check 'doctor: ends with what works' \
    last_line_is 'exclusion: yes, fence: yes, queue: yes, several holders: yes'
run 60 "$dlock" doctor --json
check 'doctor --json: the same' /usr/bin/python3 -c '
import json, sys
assert json.load(open(sys.argv[1]))[-1]["check"] == "works here"' "$out"

# An acquire and a release need one reply each.
/usr/bin/python3 tests/cli/connection/slow.py "$work/far.sock" "$socket" 0.011 \
    >"$work/port" 2>"$work/far.log" &
children="$children $!"
until_true 60 [ -s "$work/port" ]
run 60 "$dlock" doctor -u "unix://$work/far.sock"
check 'a slow lock: doctor names the limit, and what to do' \
    finds warning 'lock .* over 20 ms .*: use a closer'

# ------------------------------------------------------------------------------ missing rights

# as RULE...: the URL of a user who has all commands and keys, and then these rules.
as() {
    redis acl setuser app reset on '>hunter2' '~*' '&*' +@all "$@" >/dev/null
    echo "unix://app:hunter2@$socket"
}

url=$(as resetchannels)
client first
holds first
client second -v -u "$url"
check 'no channels: -v names the right' until_true 30 grep -qF '&dlock:*' "$work/client.second.out"
check 'no channels: the waiter is served' eval 'leaves first && holds second && leaves second'
check 'no channels: it is said once' is "$(grep -cF '&dlock:*' "$out")" 1
run 60 "$dlock" doctor -u "$url"
check 'no channels: doctor names the right' \
    eval 'finds warning rights && says "allow +subscribe &dlock:*"'
check 'no channels: everything but the queue works' \
    last_line_is 'exclusion: yes, fence: yes, queue: no, several holders: yes'

run 60 "$dlock" doctor -u "$(as '-pubsub')"
check 'no PUBSUB: doctor names the right' eval 'says "+pubsub|numsub" && says "queue: no"'

redis config set slowlog-log-slower-than 0 slowlog-max-len 10000 >/dev/null
run 60 "$dlock" doctor
check 'doctor: its exclusive lock has a label, as that of the command has' \
    eval 'redis slowlog get 10000 | grep -x -A 2 SET | grep -q " dlock doctor$"'

run 60 "$dlock" doctor -u "$(as -eval)"
check 'EVALSHA without EVAL: a problem' eval 'finds problem rights && says "allow +eval"'

run 20 "$dlock" -u "$(as -time)" "$key" true
check 'no TIME: is named, with advice' eval 'says "allow TIME" && says "try --no-scripts"'
check 'no TIME: the right is named' says 'needs +time'

url=$(as -zadd)
run 60 "$dlock" doctor -u "$url"
check 'no ZADD: doctor finds the lock that still works' finds problem 'lock  *only --no-scripts'
check 'no ZADD: there is only exclusion' \
    last_line_is 'exclusion: yes, fence: no, queue: no, several holders: no'
run 60 "$dlock" doctor --no-scripts -u "$url"
check 'no ZADD: that is fine with --no-scripts' not finds problem lock

for rules in resetkeys 'resetkeys -eval' 'resetkeys -evalsha' 'resetkeys -@scripting'; do
    # shellcheck disable=SC2086 # words
    run 60 "$dlock" -u "$(as $rules)" --no-scripts "$key" true
    check "$rules: the database is not blamed" eval 'is "$status" 77 && ! says database'
done

run 60 "$dlock" doctor -u "$(as -select)?db=1"
check 'a denied SELECT is named' says "denies this user the URL's database, or SELECT"

redis config set maxmemory 1gb maxmemory-policy allkeys-lru >/dev/null
run 60 "$dlock" doctor
check 'eviction: exclusion is at risk' says 'exclusion: at risk'
redis config set maxmemory 0 >/dev/null

# ------------------------------------------------------------------------------- other servers

/usr/bin/python3 tests/cli/connection/front.py "$work/front.sock" "$socket" "$work/rules" &
children="$children $!"
# replies COMMAND BYTES: the front replies with these bytes, given as for printf's %b.
replies() { printf '%s %b' "$1" "$2" >"$work/rules"; }
replies NONE ''
until_true 60 [ -S "$work/front.sock" ]
export DLOCK_URL="unix://$work/front.sock"

replies EVALSHA '-ERR tenant is suspended\r\n'
run 20 "$dlock" "$key" true
check 'an unknown error: the words need -v' eval 'says "-v shows" && ! says tenant'
for action in "status $key" "$key true" "break $key"; do
    [ "$action" = "status $key" ] && first=EVAL || first=EVALSHA
    replies "$first" '-ERR tenant is suspended\r\n'
    # shellcheck disable=SC2086 # words
    run 20 "$dlock" -v $action
    check "an unknown error: -v $action shows it" says 'the server said: ERR tenant is suspended'
done
run 60 "$dlock" doctor
check 'an unknown error: doctor shows it' says 'the server said: ERR tenant is suspended'

replies EVAL,EVALSHA,SCAN '-NOPERM No permissions to access database\r\n'
names_database() { is "$status" 77 && says "may not use the URL's database"; }
for action in "$key true" "--once 1 $key true" status "status $key" 'status --watch' "break $key" \
    doctor; do
    # shellcheck disable=SC2086 # words
    run 60 "$dlock" $action
    check "a denied database: $action names it" names_database
done
run 60 "$dlock" doctor -u "$DLOCK_URL unix://$socket"
check 'a denied database in a quorum: doctor names it' finds problem "rights .*front.sock: .* URL's"

redis set nameless "dl1-$(printf '%032d' 0 | tr 0 a)" ex 600 >/dev/null
replies 'CLIENT|LIST' 'garbage\r\n'
run 20 "$dlock" -v -n nameless true
check "-v: a failed request for the holder's name prints nothing" \
    eval 'says "held by (name unavailable)" && ! says invalid'

replies EVALSHA "-ERR \\033[2J\\0233 $(printf '%0300d' 0 | tr 0 x)\\r\\n"
run 20 "$dlock" -v "$key" true
check 'an unknown error: is escaped and shortened' \
    eval 'says "ERR \\x1b[2J\\x9b xxx" && says "xx..." && ! LC_ALL=C grep -q "[^ -~]" "$out"'

owner=dl1-0123456789abcdef0123456789abcdef
replies AUTH "-ERR bad token 'hunter2 sesame' or 'hunt' or hunter2%20se for $owner here\\r\\n"
for action in "-v $key true" doctor; do
    # shellcheck disable=SC2086 # words
    run 60 "$dlock" -u "unix://:hunter2%20sesame@$work/front.sock" $action
    check "an unknown error: $action hides secrets" \
        says 'the server said: ERR bad token *** *** or *** or *** for *** here'
done

replies AUTH "-ERR unknown command 'AUTH', with args beginning with: 'ab cd ef'\r\n"
run 20 "$dlock" -v -u "unix://:ab%0Acd%0Def@$work/front.sock" "$key" true
check 'a password with line breaks is hidden' \
    eval 'says "not accept AUTH" && says "with: *** *** ***"'

for _ in 1 2 3 4 5 6 7 8; do
    port=$((12000 + $(od -An -N2 -tu2 /dev/urandom) % 18000))
    is "$(redis config set bind '127.0.0.1 -::1' port "$port")" OK && break
done
run 20 "$dlock" -u "redis+cluster://127.0.0.1:$port,localhost:$port" "$key" true
check 'an error that dlock has expected is not offered' eval 'says "in no cluster" && ! says "-v"'

replies EVALSHA 'HTTP/1.1 400 Bad Request\r\n\r\n'
run 20 "$dlock" "$key" true
check 'a web server is called that' eval 'is "$status" 69 && says "is a web server"'

# claims FIELDS: the reply to INFO.
claims() { replies INFO "\$${#1}\\r\\n$1\\r\\n"; }
claims garnet_version:1.0.0
run 60 "$dlock" doctor
check 'Garnet: doctor warns' \
    eval 'finds warning safety && says --lua-transaction-mode && says "exclusion: at risk"'
check 'Garnet: doctor invents no facts about it' \
    eval '! grep -q ^problem "$out" && ! finds ok replicas && ! finds ok clients'
claims redis_version:6.0.16
run 60 "$dlock" doctor
check 'an old Redis: a problem' finds problem version

replies EVALSHA '-ERR Connection refused\r\n'
run 20 "$dlock" "$key" true
check 'a proxy without its server: status 69' eval 'is "$status" 69 && says "is a proxy"'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
