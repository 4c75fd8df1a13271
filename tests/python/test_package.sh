#!/bin/sh
# Installs the Python package in each way, and runs its tests. They include docs/python.md.
#
#     sh tests/python/test_package.sh build/debug/any
# shellcheck source=tests/stress/any.sh
. "$(dirname "$0")/../stress/any.sh"
# shellcheck source=tests/python/package.sh
. tests/python/package.sh
# shellcheck source=tests/harness/shell/pages.sh
. tests/harness/shell/pages.sh
export CFLAGS='-O0 -g0'
version=$(sed -n '1s/.* - v\([0-9.]*\) - .*/\1/p' dlock.h)

imports() { # FOLDER
    is "$(PYTHONPATH=$1 "$python" -c 'import dlock; print(dlock.__version__)')" "$version"
}

# --- the commands of the page

check_out
borrow_venv
borrow build/release/any "$any" '--lease-ms 400 --attempts 8 --scenario calm,stop-holder,cut-reply'
# The pip and setuptools of build/venv are visible in this environment, so nothing is downloaded.
"$python" -m venv --without-pip "$work/venv"
packages=$(echo "$work"/venv/lib/*/site-packages)
echo "$venv"/lib/*/site-packages >"$packages/tools.pth"
activate=". '$work/venv/bin/activate'"

# Git for Windows checks out a link as a file of text.
mv "$checkout/python/cli/base" "$work/link" && readlink "$work/link" >"$checkout/python/cli/base"
typed "$activate; $(block docs/contributing/testing.md 'make python')"
mv "$work/link" "$checkout/python/cli/base"
check 'its worker passes some scenarios of make stress-any' ends 0 'no violation in 3 runs'
check 'make python installs the package' imports "$checkout/build/python"

# With these objects pip does not compile again. It does for the git URL below.
cp -R "$checkout/build/python-source/build" "$checkout/python"
typed "$activate; apt() { echo \"\$*\" >'$work/apt'; }
    pip() { python3 -m pip \"\$@\" $offline; }
    $(block docs/python.md 'sudo apt install')"
check 'pip installs from a checkout' imports "$packages"

typed 'make -n deps DEPS_FOR=python'
# build-essential brings the compiler and libc6-dev.
check 'the page installs the headers that the Makefile does' is \
    "$(sed 's/^install //; s/build-essential/libc6-dev/; s/ /\n/g' "$work/apt" | sort)" \
    "$(grep -o '[^=]*-dev\>' "$out" | sort -u)"

# --- other ways to install

mkdir "$work/repository"
cp -RP .gitignore LICENSE dlock.h cli python tools "$work/repository"
(cd "$work/repository" && git init -q && git add . &&
    git -c user.name=test -c user.email= -c commit.gpgsign=false commit -qm test)
requirement=$(block docs/python.md 'pip install "dlock @' | cut -d '"' -f 2 |
    sed "s|<url>|file://localhost$work/repository|
        s|<commit>|$(git -C "$work/repository" rev-parse HEAD)|")
pip install --target "$work/from-git" "$requirement"
check 'pip installs from a git URL' imports "$work/from-git"

# pip unpacks each link as a file of text.
git -C "$work/repository" archive --prefix=dlock/ -o "$work/dlock.zip" HEAD
pip install --target "$work/from-zip" "file://$work/dlock.zip#subdirectory=python"
check 'pip installs from a zip' imports "$work/from-zip"
check 'that package has the licence' cmp LICENSE "$(find "$work/from-zip" -name LICENSE)"
check 'its metadata names the licence' \
    grep -qx 'License-Expression: MIT OR Unlicense' "$work"/from-zip/dlock-*/METADATA
check 'its metadata makes pip refuse a Python that is too old' \
    grep -qx "Requires-Python: >=$(cat .python-version)" "$work"/from-zip/dlock-*/METADATA

run 100 env -C "$work/repository/python" "$python" -c \
    'import setuptools.build_meta as backend, sys; backend.build_sdist(sys.argv[1])' "$work"
rm -rf "$work/repository"
archive=$work/dlock-$version.tar.gz
pip wheel --wheel-dir "$work" "$archive"
check 'pip builds a wheel from the source archive alone' is "$status" 0
run 100 "$python" -m twine check --strict "$archive" "$work"/dlock-*.whl
check 'twine finds no fault in the archive or the wheel' is "$status" 0
pip install --target "$PYTHONPATH" "$work/dlock-$version"-*.whl
check 'pip installs the wheel' imports "$PYTHONPATH"
check 'the extension exports one symbol' \
    is "$(nm -D --defined-only "$PYTHONPATH"/dlock/*.so | cut -d ' ' -f 3)" PyInit__native
check 'the extension needs no shared hiredis' \
    is "$(nm -D --undefined-only "$PYTHONPATH"/dlock/*.so | grep redisReader)" ''
libraries() { readelf -d "$@" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'; }
libraries "$python" "$("$python" -c 'import _ssl; print(_ssl.__file__)')" >"$work/libraries"
check 'it needs only libraries that Python needs too' \
    is "$(libraries "$PYTHONPATH"/dlock/*.so | grep -v '^ld-' | grep -vxFf "$work/libraries")" ''
check "the wheel has hiredis's licence" \
    cmp tools/hiredis/copyright.hiredis "$PYTHONPATH/dlock/copyright.hiredis"

mkdir "$work/hiredis"
echo '#include <missing.h>' >"$work/hiredis/hiredis.h"
CFLAGS="-I$work"
pip install --target "$work/none" "$archive"
check 'without hiredis, the first line of the build names the package' is \
    "$(sed -n '/lines of output/{ n; s/^ *//; s/ (.*//p; }' "$out")" 'Install libhiredis-dev'

run 100 env -C python "$python" -c 'import runpy, sysconfig
sysconfig.get_config_vars()["Py_GIL_DISABLED"] = 1
runpy.run_path("setup.py")'
check 'a free-threaded Python is refused in one line' is "$status $(sed 's/,.*//' "$out")" \
    '1 dlock does not support a free-threaded Python'

# --- using

run 200 env -C "$work" "$python" -m mypy --strict --cache-dir=/dev/null \
    "$PWD/tests/python/typed.py"
check 'mypy checks a program against the installed package' is "$status" 0

# test_package_asan.sh runs these long tests, which interrupt or crowd the extension. With QUICK
# set, none of its other tests is repeated here either.
chosen='not ctrl_c_at_each_bytecode and not 5000_tasks'
[ -z "${QUICK-}" ] || chosen="$chosen and ($plain)"
run_pytest "$python" -m pytest -k "$chosen"

conclude
