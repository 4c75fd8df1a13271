#!/bin/sh
# Prints the path of the static hiredis that libdlock and the Python extension should contain. If
# they must use the shared one, it prints nothing. make, CMake, Meson and pip all ask this script.
#
#     archive.sh COMPILER FLAG...     the flags must link hiredis, as -lhiredis does
#
# DLOCK_SHARED_HIREDIS=1 in the environment asks for the shared one. A Mac gets that too: its linker
# binds each function to one library, so a program's own hiredis does no harm.

if [ "${DLOCK_SHARED_HIREDIS:-0}" != 0 ] || [ "$(uname -s)" = Darwin ]; then
    exit 0
fi
work=$(mktemp -d) || exit 0
trap 'rm -rf "$work"' EXIT

# links COMMAND...: links the reader into a library. Text relocations count as a failure.
links() {
    "$@" -shared -Wl,-z,text,--exclude-libs,ALL,-u,redisReaderFeed -o "$work/probe.so" 2>/dev/null
}

# Only the archive beside the library that the linker chooses belongs to the same headers. Linkers
# print that library as PATH, PATH(MEMBER), (PATH)MEMBER or -lhiredis (PATH).
archive=$(links "$@" -Wl,--trace </dev/null |
    sed -nE 's/^(-lhiredis )?\(?(.*libhiredis)\.(so|a).*/\2.a/p' | sed -n 1p)
[ -f "$archive" ] || exit 0

# The archive replaces the shared library, and fails to link unless it is position independent.
for word; do
    shift
    case $word in
    -lhiredis | *libhiredis.so | *libhiredis.so.[0-9]*) word=$archive ;;
    esac
    set -- "$@" "$word"
done
if links "$@" </dev/null >/dev/null; then
    echo "$archive"
fi
