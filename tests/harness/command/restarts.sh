#!/bin/sh
# Servers that have a configuration file and a directory of their own, so that they can restart.
# A test reads this file with "." after command.sh. A server is named by its URL.
# shellcheck disable=SC2016,SC2034,SC2154 # strings for eval; variables of the other files

home_of() { echo "$work/port-${1##*:}"; }
# ask URL COMMAND...
ask() {
    asked=$work/port-${1##*:}/socket
    shift
    redis-cli -s "$asked" "$@" 2>&1
}
# replies URL TEXT COMMAND...
replies() {
    replier=$1 wanted=$2
    shift 2
    ask "$replier" "$@" | grep -q -- "$wanted"
}

# boot URL: fails if the server does not start.
boot() {
    booted=$(home_of "$1")
    # shellcheck disable=SC2046 # words
    sh "$server_script" $(cat "$booted/arguments") --port "${1##*:}" --bind 127.0.0.1 \
        --dir "$booted" --unixsocket "$booted/socket" >>"$booted/log" 2>&1 &
    booted_pid=$!
    echo "$booted_pid" >"$booted/pid"
    until_true 60 eval "has_exited $booted_pid || replies $1 PONG ping"
    replies "$1" PONG ping || server_failed "$booted/log"
}
# halt URL [SIGNAL]
halt() {
    halted=$(cat "$(home_of "$1")/pid")
    kill -s "${2:-TERM}" "$halted" && until_true 60 has_exited "$halted" &&
        rm "$(home_of "$1")/pid"
}
restart() { halt "$@" && boot "$1"; }

# serve SETTINGS [ARGUMENTS]: starts a server on a free port, and sets url. With empty SETTINGS it
# has no configuration file. The port of a cluster's bus stays below the ephemeral ports too.
serve() {
    for _ in 1 2 3 4 5 6 7 8; do
        url=redis://127.0.0.1:$((12000 + $(od -An -N2 -tu2 /dev/urandom) % 10000))
        served=$(home_of "$url")
        mkdir "$served" 2>/dev/null || continue
        echo "$1" >"$served/conf"
        echo "${1:+$served/conf} ${2-}" >"$served/arguments"
        boot "$url" && return
        rm "$served/pid"
    done
    return 1
}

# A subshell may have restarted a server, so only the files know the process ids.
stop_servers() {
    # shellcheck disable=SC2046,SC2086 # words
    kill_own $children $(cat "$work"/port-*/pid 2>/dev/null)
    children=
}
trap 'stop_servers; tidy' EXIT

# documented HEADING: the first block for a shell under this heading of the pages for operators.
documented() {
    sed -n "/^##* $1\$/,/^\`\`\`\$/p" docs/operations.md docs/maintenance.md |
        sed '1,/^```sh$/d; $d'
}
