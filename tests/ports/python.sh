#!/bin/sh
# Builds a wheel with conda-forge's newest Python, and uses it there and on the oldest. It also
# installs the package with uv, which Debian does not have.

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh
. tests/harness/shell/pages.sh
export CC="${CC:-cc}" CFLAGS='-O0 -g0' PYTHONDONTWRITEBYTECODE=1 PIP_ROOT_USER_ACTION=ignore
# conda's own command would link its OpenSSL, and not the system's.
export LDSHARED="$CC -shared"

oldest=$(sh tools/packages/conda.sh python 3.9) &&
    newest=$(sh tools/packages/conda.sh python 3.15) &&
    uv=$(sh tools/packages/conda.sh uv 0.12.21) &&
    threaded=$(sh tools/packages/conda.sh python-freethreading 3.14) || exit 1

# Only the oldest comes with setuptools.
mkdir "$work/tools"
cp -R "${oldest%/bin/*}"/lib/python3.9/site-packages/setuptools* \
    "${oldest%/bin/*}"/lib/python3.9/site-packages/_distutils_hack "$work/tools"
cp -RL python "$work/source"
rm -rf "$work/source/build"

build_with() {
    run 400 env PYTHONPATH="$work/tools" "$1" -m pip wheel --quiet --no-index --no-cache-dir \
        --no-build-isolation --wheel-dir "$work" "$work/source"
}

build_with "${threaded%/*}/python"
check 'a free-threaded Python is refused in one line' \
    eval "says '[1 lines of output]' && says 'dlock does not support a free-threaded Python'"

build_with "$newest"
check 'the newest Python builds a wheel' is "$status" 0
run 100 "$oldest" -m pip install --quiet --no-index --target "$work/installed" "$work"/dlock-*.whl
check 'the oldest installs it' is "$status" 0

start_server
for python in "$oldest" "$newest"; do
    version=$("$python" --version)
    run 100 env PYTHONPATH="$work/installed" "$python" -W error tests/python/tour.py \
        "unix://$socket?command_timeout_ms=20000"
    check "$version: the calls work" is "$status $(cat "$out")" '0 finalized with the lock'
    check "$version: the exit releases" is "$(redis exists until-exit)" 0
done

# --- uv

# The extension is never loaded, so a compiler that writes empty files saves the time.
cat >"$work/cc" <<'END'
#!/bin/sh
while [ $# -gt 1 ]; do
    [ "$1" != -o ] || : >"$2"
    shift
done
END
chmod +x "$work/cc"
mkdir "$work/checkout" "$work/app"
cp -RP dlock.h cli python tools "$work/checkout"
rm -rf "$work/checkout/python/build"

run_uv() {
    run 200 env -C "$work/app" CC="$work/cc" LDSHARED="$work/cc" UV_OFFLINE=1 UV_PYTHON="$oldest" \
        UV_CACHE_DIR="$work/cache" UV_NO_BUILD_ISOLATION=1 "$uv" "$@"
}
run_uv init --bare
run_uv venv --system-site-packages
(cd "$work/checkout" && git init -q && git add . &&
    git -c user.name=test -c user.email= -c commit.gpgsign=false commit -qm test)
arguments=$(block docs/python.md 'uv add' | sed "s/^uv //; s|<url>|file://localhost$work/checkout|
    s|<commit>|$(git -C "$work/checkout" rev-parse HEAD)|")
eval "run_uv $arguments"
check "the page's uv add records the URL" grep -q '"dlock @ git+' "$work/app/pyproject.toml"

run_uv remove dlock
run_uv add ../checkout/python
for file in dlock.h cli/base/clock.c python/native/bell.h python/dlock/_lock.py; do
    echo >>"$work/checkout/$file"
    run_uv sync
    check "uv builds again after a change of $file" says 'Built dlock'
done
run_uv sync
check 'uv builds nothing without a change' eval "is $status 0 && ! says 'Built dlock'"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
