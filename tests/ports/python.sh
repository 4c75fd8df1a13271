#!/bin/sh
# Installs the Python package with uv, which Debian does not have.

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/checks.sh
. tests/harness/shell/pages.sh
# uv builds with the setuptools of build/venv, so nothing is downloaded.
python=$PWD/build/venv/bin/python
tools=$("$python" -c 'import sysconfig; print(sysconfig.get_path("purelib"))') &&
    uv=$(sh tools/packages/conda.sh uv 0.12.21) || exit 1
export PYTHONDONTWRITEBYTECODE=1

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
    run 200 env -C "$work/app" CC="$work/cc" LDSHARED="$work/cc" UV_OFFLINE=1 UV_PYTHON="$python" \
        PYTHONPATH="$tools" UV_CACHE_DIR="$work/cache" UV_NO_BUILD_ISOLATION=1 "$uv" "$@"
}
run_uv init --bare
run_uv venv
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
