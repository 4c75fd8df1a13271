#!/bin/sh
# Servers whose user "app" has tokens that expire. A test reads this file with "." after command.sh.
# SERVER is a name that was given to launch_server; the first server's is "own".
# shellcheck disable=SC2016,SC2034,SC2154 # strings for eval; variables of the other files

unset DLOCK_PASSWORD_FILE
app=unix://app@$socket
token=$work/token
file=$work/url
lease=$(stretched 4)

# Without a password for the default user, commands would still run after a refused login.
redis config set requirepass admin >/dev/null
export REDISCLI_AUTH=admin DLOCK_URL="unix://:admin@$socket"
# another NAME [ARGUMENT...]: starts one more server.
another() {
    launch_server "$@" --port 0 --save '' --requirepass admin
    children="$children $server_pid"
}

on() {
    asked=$1
    shift
    redis-cli -s "$work/$asked.sock" "$@"
}
# put FILE TEXT: replaces the file in one step.
put() { printf '%s\n' "$2" >"$1.new" && mv "$1.new" "$1"; }
# accept SERVER TOKEN: from now on it accepts no other.
accept() { on "$1" acl setuser app on resetpass ">$2" '~*' '&*' +@all >/dev/null; }
disconnect() { on "$1" acl log reset >/dev/null && on "$1" client kill user app >/dev/null; }
# A connection gets its name when a lock command has worked on it, and that hides the command.
is_connected() { on "$1" client list | grep -qE '( name=[^ ].* sub=0| cmd=eval).* user=app '; }
is_subscribed() { on "$1" client list | grep -q ' sub=1 .* user=app '; }
# A holder renews at once if it loses its subscription too.
reconnects() {
    until_true 15 is_subscribed "$1" && disconnect "$1" && until_true 15 is_connected "$1"
}
# refuses SERVER: it has refused several logins since `disconnect`.
refuses() { until_true 15 has_refused "$1"; }
has_refused() { [ "$(on "$1" acl log | sed -n 2p)" -ge 4 ] 2>/dev/null; }
