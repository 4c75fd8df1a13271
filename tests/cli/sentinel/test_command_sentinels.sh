#!/bin/sh
# dlock doctor compares the sentinels that the URL reaches with those that exist, and their
# down-after-milliseconds with the default lease.
#
#     sh tests/cli/sentinel/test_command_sentinels.sh build/debug/dlock
#
# shellcheck disable=SC2016,SC2034,SC2154 # strings and variables for eval
set -u

dlock=$(realpath "${1:?usage: sh tests/cli/sentinel/test_command_sentinels.sh PROGRAM}")
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/command/command.sh
. tests/harness/command/restarts.sh
. tests/harness/command/forward.sh

# doctor has no warning about this master, so its exit status shows that of the sentinels.
serve 'appendonly yes
tcp-keepalive 10'
monitor="sentinel monitor m 127.0.0.1 ${url##*:} 2"
serve "$monitor" --sentinel && one=${url#redis://}
serve "$monitor" --sentinel && two=${url#redis://}
serve "$monitor" --sentinel && three=${url#redis://}
for sentinel in "$one" "$two" "$three"; do
    until_true 60 replies "$sentinel" sentinels=3 info sentinel
done

# doctor HOSTS [MORE-OPTIONS]
doctor() {
    run 120 "$dlock" doctor \
        -u "redis+sentinel://$1/m?connect_timeout_ms=30000&command_timeout_ms=30000${2-}"
}
reaches() { finds warning "sentinels  *the URL reaches $1 of $2,"; }
reaches_all() { is "$(grep -c '^ok  *sentinel ' "$out")" "$1" && ! finds warning 'sentinels*'; }

doctor "$one,$two,$three"
check 'all are listed: no warning' reaches_all 3

check 'the default down-after-milliseconds: the default lease is enough' not finds warning failover
ask "$one" sentinel set m down-after-milliseconds 40000 >/dev/null
doctor "$one,$two,$three"
check 'a longer down-after-milliseconds: a warning, with a lease that survives' \
    finds warning 'failover  *down-after-milliseconds is 40000, .* lease_ms=100000'

doctor "$one"
check 'one is listed: a warning' reaches 1 3
check 'one is listed: the advice' eval 'says "list each of them" && says "SENTINEL RESET m "'
# On a loaded machine the warning that a lock is slow is correct.
slow=$(grep -c '^warning  *lock  *acquired and released' "$out")
check 'the warning does not raise the status' is "$status" "$slow"

ask "$two" sentinel set m down-after-milliseconds 5000 >/dev/null
doctor "$one,$two"
check 'two are listed: one warning' eval 'reaches 2 3 && is "$(grep -c "URL reaches" "$out")" 1'
check 'the slowest sentinel counts' finds warning 'failover .* is 40000,'

ask "$one" sentinel set m down-after-milliseconds 5000 >/dev/null
doctor "$one,localhost:${one##*:},$two"
check 'one is listed twice: it counts once' reaches 2 3
check 'a quick failover: no warning' not finds warning failover

forward "$three" 2
doctor "$one,$two,$forwarded"
check 'a slow sentinel: no warning' reaches_all 3

# as_finder RULE...: the user has these rules on the first sentinel, and all rights on the others.
as_finder() {
    for sentinel in "$one" "$two" "$three"; do
        ask "$sentinel" acl setuser finder reset on '>word' +@all '&*' >/dev/null
    done
    ask "$one" acl setuser finder "$@" >/dev/null
    doctor "$one,$two,$three" '&sentinel_username=finder&sentinel_password=word'
}
for rule in -subscribe resetchannels; do
    as_finder $rule
    check "$rule: doctor names the right, and nothing else" \
        eval 'finds warning "sentinel .*SETUSER finder +subscribe" && not says "not connected" &&
            not says "URL reaches"'
    # shellcheck disable=SC2046 # words
    as_finder $rule $(sed -n 's/.*SETUSER finder \([^,]*\),.*/\1/p' "$out")
    check "$rule: its advice helps" reaches_all 3
done

halt "$three"
doctor "$one,$two"
check 'a sentinel is gone: a warning' reaches 2 3
for sentinel in "$one" "$two"; do
    ask "$sentinel" sentinel reset m >/dev/null
done
for sentinel in "$one" "$two"; do
    until_true 60 replies "$sentinel" sentinels=2 info sentinel
done
doctor "$one,$two"
check 'a sentinel is gone: SENTINEL RESET ends the warning' reaches_all 2

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
