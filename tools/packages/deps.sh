#!/bin/sh
# Finds out which Debian packages are missing, and installs them.
#
#     deps.sh missing NEED...     prints the missing packages
#     deps.sh require NEED...     fails, and names them, if any are missing
#     deps.sh install NEED...     installs them with apt-get, through sudo unless run by root
#
# A need is THING=PACKAGE. The thing is a header, a Python module (NAME.py), a PHP file (/PATH.php)
# or extension (php:NAME), a command, or clang_rt: the libraries for clang's sanitizers, fuzzer and
# coverage.
#
# On a Mac it installs nothing, and uses Homebrew's names for what the demo and the command need.

is_installed() {
    case $1 in
    /*.h | /*.php) [ -f "$1" ] ;;
    *.h | *.hpp)
        # shellcheck disable=SC2086 # flags are words
        printf '#if !__has_include(<%s>)\n#error\n#endif\n' "$1" |
            ${CC:-cc} $HIREDIS_CFLAGS $CPPFLAGS $CFLAGS -E -
        ;;
    clang_rt) echo 'int main(void) { return 0; }' | clang -fsanitize=address -x c -o /dev/null - ;;
    *.py) /usr/bin/python3 -c "import ${1%.py}" ;;
    php:*) php --ri "${1#php:}" ;;
    *) command -v "$1" ;;
    esac >/dev/null 2>&1
}

is_mac() { [ "$(uname -s)" = Darwin ]; }

local_names() {
    if is_mac; then
        sed 's/^libhiredis-dev$/hiredis/; s/^libssl-dev$/openssl/; s/^redis-server$/redis/
            /^libc6-dev$/d'
    else
        cat
    fi
}

missing() {
    for need; do
        is_installed "${need%=*}" || echo "${need#*=}"
    done | local_names | sort -u | paste -s -d ' ' -
}

require() {
    packages=$(missing "$@")
    [ -n "$packages" ] || return 0
    if is_mac; then
        echo "missing: $packages. For the demo, run: brew install hiredis redis" >&2
        echo 'The tests need Linux.' >&2
    else
        echo "missing, by the names of Debian's packages: $packages" >&2
    fi
    return 1
}

apt_get() {
    $root env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 "$@"
}

install() {
    root=
    [ "$(id -u)" -eq 0 ] || root=sudo
    if is_mac || ! command -v apt-get >/dev/null || ! command -v ${root:-env} >/dev/null; then
        require "$@"
        return
    fi
    packages=$(missing "$@")
    [ -n "$packages" ] || return 0
    echo "installing: $packages"
    mkdir -p build
    # shellcheck disable=SC2086 # words
    { apt_get update && apt_get install -y --no-install-recommends $packages; } \
        >build/apt.log 2>&1 </dev/null || { cat build/apt.log && return 1; }

    # Debian's package starts a server for the whole machine, now and at every boot. The tests start
    # their own, so a server that came with this installation is stopped and disabled.
    case $packages in
    *redis-server*)
        $root service redis-server stop
        $root update-rc.d redis-server disable
        ;;
    esac >/dev/null 2>&1
    return 0
}

case $1 in
missing | require | install) "$@" ;;
*) echo "deps.sh: expected missing, require or install, not '$1'" >&2 && exit 2 ;;
esac
