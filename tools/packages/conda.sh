#!/bin/sh
# Prints the path of a program that Debian does not have in this version. The first call fetches it
# from conda-forge into build/conda, with micromamba.
#
#     conda.sh PROGRAM VERSION [PLATFORM]     the package has the name of the program

fail() {
    echo "conda.sh: $*" >&2
    exit 1
}

[ $# -eq 2 ] || [ $# -eq 3 ] || fail 'usage: conda.sh PROGRAM VERSION [PLATFORM]'
cd "$(dirname "$0")/../.." || exit 1
root=$PWD/build/conda
prefix=$root/$1-$2${3:+-$3}
# Suites that run side by side may ask for the same program.
mkdir -p "$root" && exec 9>"$root/lock"
flock 9 || fail "cannot lock $root"
if [ ! -f "$prefix/ready" ]; then
    command -v micromamba >/dev/null ||
        fail "install micromamba: it is needed to fetch $1 $2 from conda-forge"
    rm -rf "$prefix"
    micromamba create --quiet --yes --root-prefix "$root" --prefix "$prefix" \
        ${3:+--platform "$3"} --override-channels --channel conda-forge "$1=$2" >&2 ||
        fail "cannot fetch $1 $2"
    : >"$prefix/ready"
fi
echo "$prefix/bin/$1"
