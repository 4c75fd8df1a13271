#!/bin/sh
# stress/network: what it says, how it ends, what it leaves behind; and, where hosts can be made,
# that a lock survives a cable that is pulled, and that one which is none is seen.
#
#     sh tests/stress/test_network.sh build/network
#
# About a minute and a half. Needs timeout, unshare, setpriv and a C compiler; as root
# /dev/net/tun and redis-server, too.
set -u

network=${1:?usage: sh tests/stress/test_network.sh PATH-OF-NETWORK}
. tests/harness/shell/story.sh

# ------------------------------------------------------------------------------- what is wrong

run 10 "$network" --help
check '--help: status 0' is "$status" 0
check '--help: names the options' says '--cases LIST'
run 10 "$network" --list
check '--list: status 0' is "$status" 0
check '--list: says what a case does' says 'the server is unplugged'

for arguments in --cases '--cases what' '--cases cut,' '--cases cut,,line' '--jobs 0' \
    '--svg /nowhere/at/all' '--what now' cut; do
    # shellcheck disable=SC2086 # several words are meant
    run 20 "$network" $arguments
    check "$arguments: status 2" is "$status" 2
    check "$arguments: says why" says 'network: '
    leaves_nothing "$arguments"
done

# ------------------------------------------------------------------------------- where it may not

# refuses WHO TEXT COMMAND...
refuses() {
    who=$1
    text=$2
    shift 2
    run 20 "$@" --cases refused-4
    check "$who: status 2" is "$status" 2
    check "$who: says why" says "$text"
    leaves_nothing "$who"
}

if [ "$(id -u)" -ne 0 ]; then
    refuses 'not root' 'network: only root may make networks' "$network"
    echo 'Without root no hosts can be made: it was tested that this is said, and no more.'
    end_here
fi
if ! unshare --net --mount true 2>"$out"; then
    refuses 'no networks here' 'of its own are not allowed here' "$network"
    echo 'No hosts can be made here: it was tested that this is said, and no more.'
    end_here
fi
if ! [ -c /dev/net/tun ]; then
    refuses 'no interfaces here' 'network: there is no /dev/net/tun' "$network"
    echo 'Hosts get no interfaces here: it was tested that this is said, and no more.'
    end_here
fi

cp "$network" "$work/network"
chmod 711 "$work"
refuses 'somebody else' 'network: only root may make networks' \
    setpriv --reuid 65534 --regid 65534 --clear-groups "$work/network"
refuses 'root without rights' 'network: networks of its own are not allowed here' \
    setpriv --inh-caps=-all --bounding-set=-all "$network"

# ------------------------------------------------------------------------------- whole cases

echo 'Hosts can be made here: whole cases are played.'
machine() {
    sed 's/:.*//' /proc/net/dev
    grep ' /etc/hosts ' /proc/self/mounts
}
machine >"$work/before"
untouched() { machine | cmp -s - "$work/before"; }

mkdir "$work/pictures"
run 60 "$network" --cases cut,overflow,refused-6 --svg "$work/pictures"
check 'cases: status 0' is "$status" 0
check 'cases: says how far it is' says ' of 3 cases played'
check 'cases: a verdict' says 'verdict: good: '
acquired() { [ "$(awk -v name="$1" '$1 == name { print $2 }' "$out")" -ge "$2" ]; }
check 'cases: the lock was had while its holder was cut off' acquired cut 8
check 'cases: and at a name with an address that refuses' acquired refused-6 100
check 'cases: a picture of each' test "$(ls "$work/pictures" | wc -l)" = 3
check "cases: the machine's interfaces and hosts are as before" untouched
leaves_nothing cases

in_the_middle() { grep -qs . "$home"/*/appendonlydir/*.incr.aof "$home"/*/appendonly.aof; }
ends_early "$network" --cases cut,line
check "ended early: the machine's interfaces and hosts are as before" untouched

# ---------------------------------------------------------------------------- a replica takes over

# The cases mostly wait, so all run at once.
failovers=$("$network" --list | awk '$1 ~ /^(split|lost)/ { print $1 }' | paste -sd,)
run 300 "$network" --jobs 14 --cases "$failovers"
check 'failovers: no second holder without an option' is "$status" 0
check 'failovers: each control has two holders' is "$(grep -c 'replicas=0: two holders' "$out")" 7
leaves_nothing failovers

# --------------------------------------------------------------------------- a lock that is none

. tests/stress/planted.sh
check 'the other files compile' find_objects network
check 'whoever asks is granted: builds' plants network \
    "s/if kind ~= '' or call('EXISTS', lock_key, queue_key) > 0/if false/; s/expiry, 'NX'/expiry/"
run 60 "$work/network" --cases refused-4
check 'whoever asks is granted: status 1' is "$status" 1
check 'whoever asks is granted: says so' says 'held the lock at the same time'
leaves_nothing 'whoever asks is granted'

end_here
