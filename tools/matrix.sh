#!/bin/sh
# Runs tests against other versions of hiredis, Redis and Valkey, and for other systems.
#
#     matrix.sh fetch DIRECTORY     downloads and unpacks Debian 13's versions; installs nothing
#     matrix.sh run DIRECTORY PART...     prints one line for each part
#
# tests/ports/ports.mk lists the parts; a system for tests/ports/linux.sh is one too. It passes
# these lists in the environment:
#
#     PARSING     suites that run with Debian 13's hiredis
#     SERVED      suites that run with its Redis and its Valkey
#     NEWEST      suites that run with conda-forge's Redis (has DELEX) and Valkey (has DELIFEQ)
#     OLDEST      suites that run with its Redis 6.2, the oldest server that dlock supports
#     PORTABLE    suites whose model server has Lua 5.4
#
# Debian's packages come from the same mirrors as the machine's own: a second list of sources
# is made of the machine's own by replacing the name of the release. apt keeps all that belongs to
# it in DIRECTORY and knows of no installed package, so that it also fetches the libraries. The
# servers run with the C library and the loader they were built for.

release=trixie
directory=$2
here=$PWD/$directory

fail() {
    echo "matrix: $*" >&2
    exit 1
}

# fetch_sources APT_OPTION...: the libraries that tests/ports/linux.sh compiles for each system.
# Only the upstream archives are needed, without Debian's patches.
fetch_sources() {
    apt-get "$@" --print-uris --only-source source hiredis cmocka lua5.1 | tr -d "'" |
        grep '\.orig\.tar\..z ' >"$here/apt/archives.txt" || fail 'apt knows no source packages'
    while read -r url file _ checksum; do
        mkdir -p "$here/sources/${file%%_*}"
        /usr/lib/apt/apt-helper "$@" download-file "$url" "$here/apt/$file" "$checksum" >&2 &&
            tar -xf "$here/apt/$file" -C "$here/sources/${file%%_*}" --strip-components 1 ||
            fail "cannot fetch $file"
    done <"$here/apt/archives.txt"
}

fetch() {
    # shellcheck source=/dev/null
    . /etc/os-release
    [ "$ID" = debian ] || fail "needs the package sources of a Debian, this is $PRETTY_NAME"

    rm -rf "$directory"
    mkdir -p "$directory/apt/lists/partial" "$directory/apt/archives/partial" || exit 1
    : >"$directory/apt/status"
    # Sources come as lines, in *.list, or as paragraphs, in *.sources. Others than those of this
    # release are left out.
    cat /etc/apt/sources.list /etc/apt/sources.list.d/*.list 2>/dev/null |
        grep -E "^deb .*[[:blank:]]$VERSION_CODENAME" |
        sed "s/\([[:blank:]]\)$VERSION_CODENAME/\1$release/g; p; s/^deb/deb-src/" \
            >"$directory/apt/old.list"
    for file in /etc/apt/sources.list.d/*.sources; do
        [ -f "$file" ] || continue
        grep -v '^#' "$file" |
            awk -v name="$VERSION_CODENAME" 'BEGIN { RS = ""; ORS = "\n\n" }
                $0 ~ "Suites:[^\n]*[ \t]" name' |
            sed "/^Suites:/s/$VERSION_CODENAME/$release/g; s/^Types:.*/Types: deb deb-src/"
    done >"$directory/apt/new.sources"
    [ -s "$directory/apt/old.list" ] || [ -s "$directory/apt/new.sources" ] ||
        fail "no package source of $VERSION_CODENAME is known"
    mkdir "$directory/apt/parts"
    mv "$directory/apt/old.list" "$directory/apt/new.sources" "$directory/apt/parts"

    set -- -qq -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts="$here/apt/parts" \
        -o Dir::State::lists="$here/apt/lists" -o Dir::State::status="$here/apt/status" \
        -o Dir::State::extended_states="$here/apt/extended" -o Dir::Cache="$here/apt" \
        -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=3 -o Acquire::Languages=none
    echo "fetching hiredis, Redis and Valkey of Debian's $release"
    apt-get "$@" update # a source without that release is no harm; what counts comes next
    apt-get "$@" -y --no-install-recommends --download-only install \
        libhiredis-dev redis-server valkey-server >/dev/null || fail 'the download failed'
    for package in "$directory"/apt/archives/*.deb; do
        case $(basename "$package") in
        libhiredis*) dpkg -x "$package" "$directory/hiredis" ;;
        *) dpkg -x "$package" "$directory/servers" ;;
        esac || fail "cannot unpack $package"
    done
    fetch_sources "$@"
    rm -rf "$directory/apt"

    root=$here/servers/usr
    for loader in "$root"/lib*/ld-linux*.so.* "$root"/lib/*/ld-linux*.so.*; do
        [ ! -x "$loader" ] || break
    done
    libraries=$(dirname "$(find "$root/lib" -name libc.so.6)")
    for server in redis-server valkey-server; do
        printf '#!/bin/sh\nexec "%s" --inhibit-cache --library-path "%s" "%s" "$@"\n' \
            "$loader" "$libraries" "$root/bin/$server" >"$directory/$server"
        chmod +x "$directory/$server"
        "$directory/$server" --version >/dev/null || fail "$server does not run"
    done
    : >"$directory/ready"
}

server_version() { # a server
    "$1" --version | sed 's/^\([A-Z][a-z]*\) .*v=\([0-9.]*\).*/\1 \2/'
}

hiredis_version() { # flags of the compiler
    printf '#include <hiredis/hiredis.h>\nHIREDIS_MAJOR.HIREDIS_MINOR.HIREDIS_PATCH\n' |
        ${CC:-cc} "$@" -E -P - | tail -n 1 | tr -d ' '
}

passed=0
failed=0

# report TEXT: prints it, and adds the counts in its last line. A text without counts is a failure.
report() {
    echo "$1"
    # shellcheck disable=SC2046 # two words
    set -- $(echo "$1" | sed -n '$s/.*: \([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p')
    passed=$((passed + ${1:-0}))
    failed=$((failed + ${2:-1}))
}

# combination CONFIGURATION TITLE TEST...: one line, and what went wrong.
combination() {
    build=build/$1
    title=$2
    shift 2
    for test; do
        set -- "$@" "$build/$test"
        shift
    done
    report "$(sh tools/run.sh -s "$title" "$logs" "$@")"
}

# port TITLE SCRIPT [ARGUMENT]: one line, after the tests left out, or after all output if it fails.
port() {
    said=$(sh "tests/ports/$2" ${3:+"$3"} 2>&1) &&
        said=$(echo "$said" | sed -n '/^left out: /p; $p')
    report "$(echo "$said" | sed "s/^/$1: /")"
}

# with_server PROGRAM SUITES
with_server() {
    export DLOCK_TEST_SERVER="$1"
    # shellcheck disable=SC2086 # words
    combination debug "hiredis $(hiredis_version -I.), $(server_version "$1")" $2
    unset DLOCK_TEST_SERVER
}

# with_conda PROGRAM VERSION SUITES: a server that cannot be fetched counts as a failure.
with_conda() {
    if server=$(sh tools/packages/conda.sh "$1" "$2"); then
        with_server "$server" "$3"
    else
        report "$1 $2 is missing: 0 passed, 1 failed"
    fi
}

with_new_hiredis() {
    LD_LIBRARY_PATH=$(dirname "$here"/hiredis/usr/lib/*/libhiredis.so)
    export LD_LIBRARY_PATH
    title="hiredis $(hiredis_version "-I$here/hiredis/usr/include"), $(server_version redis-server)"
    # shellcheck disable=SC2086 # words
    combination hiredis "$title" $PARSING
    unset LD_LIBRARY_PATH
}

run() {
    for part; do
        logs=$directory/log/$part
        case $part in
        hiredis) with_new_hiredis ;;
        redis | valkey) with_server "$here/$part-server" "$SERVED" ;;
        oldest-redis) with_conda redis-server 6.2.6 "$OLDEST" ;;
        newest-redis) with_conda redis-server 8.8.0 "$NEWEST" ;;
        newest-valkey) with_conda valkey-server 9.1.0 "$NEWEST" ;;
        kvrocks | twemproxy | haproxy)
            report "$(sh tools/run.sh -s "$part" "$logs" \
                "tests/cli/connection/services.sh build/debug/dlock $part")"
            ;;
        alternatives | two_hiredis)
            report "$(sh tools/run.sh -s "$part" "$logs" tests/building/*/"$part.sh")"
            ;;
        lua54) port 'Lua 5.4' lua54.sh "$PORTABLE" ;;
        macos) port 'macOS, compiled only' zig.sh macos ;;
        freebsd) port 'FreeBSD, compiled only' zig.sh freebsd ;;
        openssl) port 'OpenSSL 4' openssl.sh ;;
        python) port 'the Python package with uv' python.sh ;;
        kqueue) port 'emulated kqueue' kqueue.sh ;;
        *) port "$part" linux.sh "$part" ;;
        esac
    done
    echo "$passed passed, $failed failed"
    [ "$failed" -eq 0 ]
}

case $1 in
fetch) fetch ;;
run) shift 2 && run "$@" ;;
*) fail "fetch or run, not '$1'" ;;
esac
