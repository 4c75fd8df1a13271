#!/bin/sh
# With vm.mmap_rnd_bits=32, the kernel may put a program or its libraries where the sanitizers of
# gcc 12 and clang 14 keep their own memory. That setting belongs to the whole machine, so this
# checks what prevents it: ASan's programs have a fixed address, and TSan's run without
# randomization.
# shellcheck disable=SC2016 # the stand-ins and eval expand these

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
unset MAKEFLAGS MAKELEVEL MFLAGS CFLAGS LDFLAGS
mkdir "$work/copy" "$work/bin"
copy_sources . "$work/copy"
cd "$work/copy" || exit 1
PATH=$work/bin:$PATH

# stand_in FILE COMMANDS
stand_in() { mkdir -p "${1%/*}" && printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }

# --- ASan

# The compiler makes programs that succeed. It also records the probe for sanitizers.
stand_in "$work/bin/cc" 'echo "$*" >>probes; for word; do
    [ "$last" != -o ] || { echo "#!/bin/sh" >"$word"; chmod +x "$word"; }; last=$word; done'

# plan_links ARGUMENT...: keeps the commands that would link a program with ASan.
plan_links() {
    : >probes
    run 60 make -n CC=cc "$@"
    sed -e :a -e '/\\$/{N; s/\\\n//; ba' -e '}' "$out" probes | grep -e -fsanitize=address |
        grep -v ' -c ' >"$work/links"
    cp "$work/links" "$out"
}
all_are_fixed() { [ -s "$out" ] && ! grep -qv ' -no-pie ' "$out"; }

for target in fuzz-replay fuzz asan test-cxx test-programs check; do
    plan_links "$target"
    check "make $target: ASan's programs have a fixed address" all_are_fixed
done
plan_links test-programs HEADER=dlock.h
check 'so has the test of another header' all_are_fixed

stand_in "$work/bin/uname" 'echo Darwin'
plan_links fuzz-replay fuzz
check 'a Mac does not get that flag' eval '[ -s "$out" ] && ! says -no-pie'
rm "$work/bin/uname"

# --- TSan

stand_in "$work/bin/setarch" '[ "$2" = -R ] && shift 2 && IS_FIXED=yes exec "$@"'
suites='build/tsan/test_books build/cxx/test_cxx-gcc-17-tsan build/programs/tsan'
for suite in $suites build/debug/test_books; do
    stand_in "$suite" '[ "$IS_FIXED" ] && echo "1 passed, 0 failed"'
done
for suite in $suites; do
    run 60 sh tools/run.sh "$work/log" "$suite"
    check "$suite runs without randomization" is "$status" 0
done
run 60 make -o deps TARGET= test-programs SANITIZER=tsan
check 'so does make test-programs SANITIZER=tsan' is "$status" 0
run 60 sh tools/run.sh "$work/log" build/debug/test_books
check 'other suites keep it' is "$status" 1

# As in a container.
stand_in "$work/bin/setarch" 'echo "Operation not permitted" >&2; exit 1'
run 60 sh tools/run.sh "$work/log" build/tsan/test_books
check 'if setarch is refused, a failure names the setting' \
    eval 'is "$status" 1 && says vm.mmap_rnd_bits=28'
run 60 env IS_FIXED=yes sh tools/run.sh "$work/log" build/tsan/test_books
check 'and a suite that works passes quietly' eval 'is "$status" 0 && ! says mmap_rnd_bits'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
