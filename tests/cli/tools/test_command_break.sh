#!/bin/sh
# What `dlock break` removes, and whom it names.
#
#     sh tests/cli/tools/test_command_break.sh build/debug/dlock
#
# Needs redis-server, redis-cli and python3; uses only its own servers.
# shellcheck disable=SC2016 # many strings are for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/tools/test_command_break.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh

# breaks PATTERN ARGUMENT...: the break succeeds, and prints just this line.
breaks() {
    pattern=$1
    shift
    run 20 "$dlock" break "$@"
    is "$status $(wc -l <"$out")" '0 1' && grep -qE "^dlock: $pattern\$" "$out"
}
any_owner='dl1-[0-9a-fA-F]{32}'
first=dl1-0123456789abcdef0123456789abcdef
second=dl1-fedcba9876543210fedcba9876543210

# --- whose lock it was

key=job
client holder
holds holder
client waiter
until_true 20 eval 'is "$(redis zcard "{job}:queue")" 1'
check 'names the holder, not its successor' \
    breaks "broke job, held by [^ ]+:$(pid_of holder) sh, owner $(redis get job)" job
check 'the waiter gets the lock' eval 'exits holder 75 && holds waiter && leaves waiter'

"$dlock" --keep 600 kept true
check 'names a finished job' \
    breaks "broke kept, held by .* true \(finished\), owner $any_owner" kept

key=seats
for name in one two three; do
    client $name --holders 3
    holds $name
done
check 'counts the other holders' \
    breaks "broke seats, held by [^ ]+:[0-9]+ sh, owner $any_owner, and by 2 more" seats
check 'all holders end' eval 'exits one 75 && exits two 75 && exits three 75'

# This reader has died, and only a later script would remove it.
key=readers
client reader -s
holds reader
redis zadd '{readers}:fence' -2000000 $first >/dev/null
check 'an expired reader is not counted' \
    breaks "broke readers, held by [^ ]+:$(pid_of reader) [^,]*, owner $any_owner" readers
check 'the reader ends' exits reader 75

redis set bare $first >/dev/null
check 'a holder without a name has its owner' breaks "broke bare, held by owner $first" bare

escape=$(printf '\033')
redis set "a$escape" $first >/dev/null
redis set "{a$escape}:label" "$first %s${escape}[2J (finished) x" >/dev/null
check 'a key and a label stay text' \
    breaks "broke a.x1b, held by %s.\[2J \[finished\] x, owner $first" "a$escape"

# This proxy replaces the holder while the reply with its label is on the way to dlock.
cat >"$work/swap.py" <<'PYTHON'
import os, select, socket, sys
path, server_path, owner = sys.argv[1:]
listener = socket.socket(socket.AF_UNIX)
listener.bind(path + '.new')
listener.listen()
os.rename(path + '.new', path)


def connect():
    server = socket.socket(socket.AF_UNIX)
    server.connect(server_path)
    return server


client, server, rival = listener.accept()[0], connect(), connect()
while True:
    for source in select.select([client, server], [], [])[0]:
        data = source.recv(1 << 20)
        if not data:
            sys.exit()
        if source is server and b'former' in data:
            rival.sendall(f'SET raced {owner}\r\n'.encode())
            rival.recv(99)
        (client if source is server else server).sendall(data)
PYTHON
redis set raced $first px 600000 >/dev/null
redis set '{raced}:label' "$first former" >/dev/null
python3 "$work/swap.py" "$work/proxy" "$socket" $second &
children="$children $!"
until_true 20 [ -S "$work/proxy" ]
check 'a holder that has just left is not named' \
    breaks "broke raced, held by owner $second" -u "unix://$work/proxy" raced

# --- other values

redis set mail alice@example.org px 600000 >/dev/null
run 20 "$dlock" break mail
check 'other values are refused' eval 'is "$status $(redis exists mail)" "77 1" && says --force'
check '--force does not show the value' \
    breaks 'removed mail, which was not set by dlock' --force mail
redis set forced $first >/dev/null
check '--force names a holder too' breaks "broke forced, held by owner $first" --force forced

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
