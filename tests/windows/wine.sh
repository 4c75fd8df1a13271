#!/bin/sh
# Runs the programs in build/windows under Wine, against real servers on Linux. `make test-windows`
# builds them, and the Linux programs in build/debug.
# shellcheck disable=SC2016 # eval expands these later

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh
. tests/harness/shell/closed.sh
exes=$PWD/build/windows
dlock=build/debug/dlock
export WINEPREFIX="$work/wine" WINEDEBUG=-all LC_ALL=C.UTF-8
export WINEDLLOVERRIDES='mscoree,mshtml,winemenubuilder.exe='
unset DISPLAY WAYLAND_DISPLAY

# Wine's server belongs to this prefix. Closing the orders ends the Redis servers.
trap 'exec 7>&-; wineserver -k; wineserver -w; tidy' EXIT

# servers PROGRAM ARGUMENT...: replaces the running servers, and sets `url`.
servers() {
    exec 7>&-
    [ -z "${group-}" ] || wait "$group"
    rm -f "$work/orders" && mkfifo "$work/orders" && : >"$work/servers" || exit 1
    program=$1
    shift
    "build/debug/$program" "$@" <"$work/orders" >"$work/servers" 2>&1 &
    group=$!
    exec 7>"$work/orders"
    until_true 60 eval '[ "$(grep -c . "$work/servers")" -gt 2 ]' || exit 1
    url=$(sed -n 1p "$work/servers")
    socket=$(sed -n '2s/.* //p' "$work/servers")
}

# Wine finds its server through TMPDIR, which `run` would change.
under_wine() {
    exe=$1
    shift
    timeout "$(stretched 90)" wine "$exes/$exe.exe" "$@" >"$out" 2>&1 </dev/null 7>&-
    status=$?
    return $status
}

# passes WHAT PROGRAM URL CASE...
passes() {
    title=$1 name=$2 target=$3
    shift 3
    for case; do check "$title: $case" under_wine "$name" "$target" "$case"; done
}

fails_with() { # TEXT URL
    ! under_wine live "$2" once && says "$1"
}

mkdir "$WINEPREFIX" && wineserver -p60 && wine wineboot >"$out" 2>&1
check 'Wine starts' is $? 0

# --- one server

servers nodes --servers 1
passes 'one server' live "$url" once threads loop renew cancel leave
passes 'clang, DLOCK_NO_THREADS' alone "$url" once loop
passes 'the code for MSVC' msvc "$url" threads loop cancel
passes 'a host name' live "$(echo "$url" | sed 's/127.0.0.1/localhost/')" once
passes 'no server' live "redis://127.0.0.1:$closed_port" refused
check 'the C++ layer' under_wine layer "$url"

(while redis client kill type normal && redis client kill type pubsub; do sleep 0.3; done) \
    >/dev/null 2>&1 7>&- &
children=$!
passes 'connections are killed' live "$url" killed
kill "$children"

# The queue is Linux, Windows, Linux. The first holder leaves when it sees the name of the second.
"$dlock" -u "$url" shared sh -c 'echo "$DLOCK_FENCE" >"$1/first"
    until "$2" -u "$3" status shared | grep -q ":[0-9]* live"; do sleep 0.1; done
    "$2" -u "$3" -w 90 shared sh -c "echo \$DLOCK_FENCE >$1/new && mv $1/new $1/third" 2>&1 &
    ' sh "$work" "$dlock" "$url" >"$work/linux" 2>&1 7>&- &
children=$!
until_true 30 test -s "$work/first"
passes 'between two Linux processes' live "$url" between
tr -cd 0-9 <"$out" >"$work/second"
check 'their fences grow in that order' eval '[ -s "$work/second" ] &&
    until_true 30 test -s "$work/third" &&
    grep -h . "$work/first" "$work/second" "$work/third" | sort -cnu'

# --- builds

cat >"$work/scoped.c" <<'END'
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
int main(void) { DLOCK_SCOPED(lock); return dlock_is_acquired(&lock); }
END
run 60 sh tests/windows/build.sh as-msvc -std=c11 -fsyntax-only "$work/scoped.c"
check 'DLOCK_SCOPED in the C of MSVC is a clear error' says 'MSVC has no DLOCK_SCOPED'
run 60 sh tests/windows/build.sh as-msvc -x c++ -fsyntax-only "$work/scoped.c"
check 'in its C++ it compiles, and so does the implementation' is "$status" 0
run 60 sh tests/windows/build.sh layer-as-msvc
check 'so does the C++ layer' is "$status" 0
for system in cmake meson; do
    run 200 sh tests/windows/consumer.sh $system "$work/$system" "$url"
    check "$system builds the guide's first program" is "$status" 0
    check "$system: it acquires" eval 'exes=$work/$system/build under_wine program && says acquired'
done

# --- TLS, with a path that no code page has

servers nodes --servers 1 --tls
folder=$work/$(printf '\303\274\344\270\255')
coded=$work/%C3%BC%E4%B8%AD
mkdir "$folder"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout "$folder/key" \
    -out "$folder/cert.pem" -days 2 -subj /CN=test -addext subjectAltName=IP:127.0.0.1 2>/dev/null
openssl rehash "$folder" 2>/dev/null
redis config set tls-cert-file "$folder/cert.pem" tls-key-file "$folder/key" \
    tls-ca-cert-file "$folder/cert.pem" tls-auth-clients yes >/dev/null
url="${url%%\?*}?tls_cert_file=$coded/cert.pem&tls_key_file=$coded/key"
passes 'TLS, with a certificate' live "$url&tls_ca_file=$coded/cert.pem" threads loop
passes 'TLS, with a directory' live "$url&tls_ca_dir=$coded" once
check 'TLS: an unknown authority is refused' fails_with tls_ca_file "$url"
check 'TLS: a missing file is named' fails_with 'does not exist' "$url&tls_ca_file=$coded/none"
check 'TLS: a directory is no file' fails_with 'is a directory' "$url&tls_ca_file=$coded"

# --- several servers

servers nodes --cluster 3
passes 'a cluster' live "$url" threads loop
servers nodes --servers 3
passes 'a quorum' live "$url?abstain_ms=0" threads loop
servers sentinels
passes 'Sentinel' live "$url" threads loop
exec 7>&-

build/debug/any --lock "wine $exes/worker.exe" --scenario calm,kill-holder,cut-reply >"$out" 2>&1
check 'make stress-any, with a Windows worker' says 'verdict: good'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
