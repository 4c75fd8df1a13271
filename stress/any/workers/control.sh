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
defect=${1:?usage: control.sh DEFECT}
compare_and_delete="if redis.call('GET', KEYS[1]) == ARGV[1] then \
return redis.call('DEL', KEYS[1]) end return 0"
trap '' PIPE

# Sets reply to the last line of the server's reply, or to nothing. It starts no process, which
# keeps the tests cheap.
redis() {
    reply=
    {
        echo "$*" >&3 && read -r reply <&3 &&
            { [[ $reply != '$'[0-9]* ]] || read -r reply <&3; }
    } 3<>"/dev/tcp/127.0.0.1/${REDIS_URL##*:}" || reply=
    reply=${reply%$'\r'}
}

read_clock() { now_ms=$((${EPOCHREALTIME//[!0-9]/} / 1000)); }
in_lease() { read_clock && ((now_ms < end_ms)); }

acquire() {
    local expiry="PX $lease_ms"
    case $defect in
    no-lock) echo acquired && return ;;
    short) expiry="PX $((lease_ms / 2))" ;;
    endless) expiry= ;;
    esac
    owner=$$-$((++attempts))
    read_clock
    end_ms=$((now_ms + lease_ms))
    redis SET "$key" "$owner" NX "$expiry"
    case $defect:$reply in
    trusting:+OK) echo acquired ;;
    *:+OK) if in_lease; then echo acquired; else echo 'error the reply came too late'; fi ;;
    sleepy:\$-1) ;;
    all-errors:*) echo 'error not acquired' ;;
    all-busy:* | *:\$-1) echo busy ;;
    *) echo "error ${reply:-no reply}" ;;
    esac
}

release() {
    case $defect in
    no-lock) reply=:1 ;;
    any-owner) redis DEL "$key" ;;
    two-step) redis GET "$key" && [[ $reply == "$owner" ]] && redis DEL "$key" ;;
    *) redis EVAL "\"$compare_and_delete\"" 1 "$key" "$owner" ;;
    esac
    case $reply in
    :1) echo released ;;
    '' | -*) echo "error ${reply:-no reply}" ;;
    *) echo lost ;;
    esac
}

echo "ready control $defect"
while read -r verb key lease_ms; do
    case $verb in
    acquire) acquire ;;
    release) release ;;
    held) if in_lease; then echo yes; else echo no; fi ;;
    esac
done
