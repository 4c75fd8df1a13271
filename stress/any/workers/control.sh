#!/bin/bash
# A Redis lock with one chosen defect, which the judge must find: control.sh DEFECT
#
#     none         a correct lock
#     no-lock      every acquire succeeds
#     any-owner    a release does not compare the owner
#     two-step     a release compares the owner, and deletes the key with a second command
#     trusting     a grant is accepted however late it arrives
#     short        the key gets half of the lease
#     endless      the key gets no expiry
#     sleepy       a waiter never tries again
#     all-busy     a failure is reported as a busy lock
#     all-errors   a busy lock is reported as a failure
#     ageless      a holder never doubts its lock
#
# On a quorum it is a Redlock, which can also have these defects:
#
#     unanimous    a lock needs all servers
#     patient      a request has no timeout
#     one-vote     any one server is enough
#     reachable    a majority of the servers that reply is enough
#     forgetful    a server counts right after its restart
#     absolute     the key expires at a time of day that the client computes
#     untidy       an acquire that fails does not release what it got
defect=${1:?usage: control.sh DEFECT}
read -ra urls <<<"${REDIS_URLS:-$REDIS_URL}"
servers=${#urls[@]}
majority=$((servers / 2 + 1))
compare_and_delete="if redis.call('GET', KEYS[1]) == ARGV[1] then \
return redis.call('DEL', KEYS[1]) end return 0"
# The uptime is in seconds, and can be one too many.
set_unless_new="local up = redis.call('INFO', 'server'):match('uptime_in_seconds:(.-)%s') \
if (up - 1) * 1000 < tonumber(ARGV[1]) then return {err = 'the server has just started'} end \
return redis.call('SET', KEYS[1], unpack(ARGV, 2))"
trap '' PIPE

read_clock() { now_ms=$((${EPOCHREALTIME//[!0-9]/} / 1000)); }
in_lease() { read_clock && ((now_ms < end_ms)); }

# read_line FD DEADLINE_MS: sets reply. One server gets all the time that it needs. So does a quorum
# if a timeout could hide the defect.
read_line() {
    local timeout=()
    if ((servers > 1)) && [[ ! $defect =~ patient|trusting|endless ]]; then
        read_clock
        timeout=(-t "$(($2 > now_ms + 2 ? $2 - now_ms : 2))")
        printf -v 'timeout[1]' %d.%03d $((timeout[1] / 1000)) $((timeout[1] % 1000))
    fi
    read -r "${timeout[@]}" -u "$1" reply
}

# redis WANTED WORD...: sends a command to all servers at once. Counts the replies that are WANTED
# in `yes`, and the others in `no`, except for failures. It starts no process, which keeps the tests
# cheap.
redis() {
    local wanted=$1 url fd fds=() deadline_ms
    shift
    yes=0 no=0 failure='no reply'
    for url in "${urls[@]}"; do
        exec {fd}<>"/dev/tcp/127.0.0.1/${url##*:}" && fds+=("$fd") && echo "$*" >&"$fd"
    done
    read_clock
    deadline_ms=$((now_ms + timeout_ms))
    for fd in "${fds[@]}"; do
        read_line "$fd" $deadline_ms &&
            { [[ $reply != '$'[0-9]* ]] || read_line "$fd" $deadline_ms; } || reply=
        exec {fd}>&-
        case ${reply%$'\r'} in
        "$wanted") ((++yes)) ;;
        '') ;;
        -*) failure=${reply%$'\r'} ;;
        *) ((++no)) ;;
        esac
    done
}

delete_own() { redis :1 EVAL "\"$compare_and_delete\"" 1 "$key" "$owner"; }

set_key() {
    local expiry="PX $lease_ms"
    case $defect in
    short) expiry="PX $((lease_ms / 2))" ;;
    endless) expiry= ;;
    absolute) expiry="PXAT $end_ms" ;;
    esac
    if ((servers == 1)) || [[ $defect == forgetful || $defect == one-vote ]]; then
        redis +OK SET "$key" "$owner" NX "$expiry"
    else
        redis +OK EVAL "\"$set_unless_new\"" 1 "$key" "$lease_ms" "$owner" NX "$expiry"
    fi
}

acquire() {
    local needed=$majority answer
    [[ $defect != no-lock ]] || { echo acquired && return; }
    owner=$$-$((++attempts))
    read_clock
    end_ms=$((now_ms + lease_ms))
    timeout_ms=$((lease_ms / 5))
    set_key
    case $defect in
    unanimous) needed=$servers ;;
    one-vote) needed=1 ;;
    reachable) needed=$(((yes + no) / 2 + 1)) ;;
    esac
    if ((yes < needed)); then
        answer="error $failure"
        ((no == 0)) || answer=busy
    elif in_lease || [[ $defect == trusting ]]; then
        echo acquired && return
    else
        answer='error the reply came too late'
    fi
    ((servers == 1)) || [[ $defect == untidy ]] || delete_own
    case $defect:$answer in
    sleepy:busy) ;;
    all-errors:*) echo 'error not acquired' ;;
    all-busy:*) echo busy ;;
    *) echo "$answer" ;;
    esac
}

release() {
    case $defect in
    no-lock) yes=$servers ;;
    any-owner) redis :1 DEL "$key" ;;
    two-step) redis "$owner" GET "$key" && ((yes > 0)) && redis :1 DEL "$key" ;;
    *) delete_own ;;
    esac
    if ((yes >= majority)); then
        echo released
    elif ((servers - no < majority)); then
        echo lost
    else
        echo "error $failure"
    fi
}

echo "ready control $defect"
while read -r verb key lease_ms; do
    case $verb in
    acquire) acquire ;;
    release) release ;;
    held) if in_lease || [[ $defect == ageless ]]; then echo yes; else echo no; fi ;;
    esac
done
