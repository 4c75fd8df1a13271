#!/bin/sh
# The first command on other people's machines. Stand-ins play apt, the compilers, the servers and a
# fuzzer, so nothing is built or installed.
# shellcheck disable=SC2016 # the stand-ins and eval expand these

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tools/packages/clang.sh
unset MAKEFLAGS MAKELEVEL MFLAGS NO_INSTALL DLOCK_TEST_SERVER CC CXX CLANG LSAN_OPTIONS LC_ALL
top=$PWD
bin=$work/bin
mkdir "$bin"
for tool in sh make sed sort paste uname id mkdir env cat grep find dirname; do
    ln -s "$(command -v $tool)" "$bin"
done

# stand_in NAME COMMANDS
stand_in() { printf '#!/bin/sh\n%s\n' "$2" >"$bin/$1" && chmod +x "$bin/$1"; }
there() { run 60 env PATH="$bin" "$@"; }

# --- Git for Windows

mkdir -p "$work/origin/fuzz/corpus/wire"
cp .gitattributes tools/run.sh "$work/origin"
printf '+OK\r\n' >"$work/origin/fuzz/corpus/wire/reply"
printf 'line\n' >"$work/origin/fuzz/corpus/wire/line"
run 60 env -C "$work/origin" sh -ec 'git init -q; git -c core.autocrlf=true add .
    git -c core.autocrlf=true checkout-index -a --prefix=../windows/'
check 'autocrlf changes no script and no seed' diff -rq -x .git "$work/origin" "$work/windows"

# --- a container, in which root works in another user's folder

mkdir "$work/copied"
[ "$(id -u)" != 0 ] || chown -R 65534 "$work/origin"
copy_sources "$work/origin" "$work/copied"
run 60 env -C "$work/copied" GIT_CONFIG_GLOBAL=/dev/null sh -ec 'git init -q; git add run.sh'
check 'git works in a copy of the sources, whichever user owns them' is "$status" 0

# --- apt

stand_in sudo 'exec "$@"'
stand_in apt-get 'case $* in *update) exit 100 ;; esac; echo "$*"'
# installs PACKAGES NEED...
installs() {
    expected=$1
    shift
    there env -C "$work" sh "$top/tools/packages/deps.sh" install "$@"
    is "$status $(sed 's/.*recommends //' "$work/build/apt.log")" "0 $expected"
}
check 'a dead source does not stop installing' installs wanted absent=wanted

# at_terminal ANSWER [VARIABLE=VALUE]: true if the package was installed.
at_terminal() {
    rm -f "$work/build/apt.log"
    printf '%s\n' "$1" | env -u CI -C "$work" ${2:+"$2"} SHELL=/bin/sh script -qec \
        "PATH=$bin sh $top/tools/packages/deps.sh install absent=wanted" /dev/null >"$out"
    status=$?
    [ -e "$work/build/apt.log" ]
}
check 'at a terminal, it names the packages and asks' \
    eval 'at_terminal "" && says "Missing packages: wanted" && is "$status" 0'
check 'a no installs nothing, and fails' eval '! at_terminal n && is "$status" 1'
check "it does not ask at a CI service's terminal" eval 'at_terminal n CI=true && ! says Missing'

set -- chosen_clang=clang clang_rt=libclang-rt-dev
stand_in apt-cache 'exit 100'
check "clang's libraries need no package of their own" installs clang "$@"
stand_in apt-cache 'echo "Package: $2"'
check 'our version is installed where it exists' \
    installs "$clang libclang-rt-$clang_version-dev" "$@"
stand_in apt-cache 'case $2 in *[0-9]*) exit 100 ;; esac; echo "Package: $2"'
check "elsewhere the system's version is installed" installs 'clang libclang-rt-dev' "$@"

# As apt does it: with -y, a conflict removes the installed package, unless that is forbidden.
stand_in apt-get 'case $* in
*install*--no-remove*) echo "E: Packages need to be removed but remove is disabled." && exit 100 ;;
*install*) : >removed ;;
esac'
there env -C "$work" sh "$top/tools/packages/deps.sh" install absent=wanted
check 'apt may remove no package' eval '[ "$status" != 0 ] && [ ! -e "$work/removed" ]'
check 'a conflict of packages is explained' \
    eval 'says "would remove" && says "sudo apt-get install wanted"'
stand_in apt-get 'echo "E: Unable to locate package wanted" && exit 100'
there env -C "$work" sh "$top/tools/packages/deps.sh" install absent=wanted
check "another failure has only apt's words" eval 'says "Unable to locate" && ! says remove'

# --- compilers

stand_in cc true
there make fuzz NO_INSTALL=1
check 'make fuzz asks for any clang' says 'packages: clang lib'
stand_in clang true
there make -nB fuzz FUZZ_TARGETS=url
check "make fuzz uses the system's clang" says 'clang -std'
there make test-programs NO_INSTALL=1
check 'other targets ask for our version' says "packages: $clang "
stand_in "$clang" true
there make -nB fuzz FUZZ_TARGETS=url
check 'make fuzz prefers our version' eval 'says "$clang -std" && ! says "clang -"'

there make deps DEPS_FOR=fuzz CC=clang-99 NO_INSTALL=1
check "CC selects clang's packages" says libclang-rt-99-dev
stand_in clang-99 true
there make -nB fuzz test-programs FUZZ_TARGETS=url CC=clang-99
check 'CC selects the clang that builds' \
    eval 'says "clang-99 -std" && says "clang++-99 -std" && ! grep -qE "clang(\+\+)? -" "$out"'

# The ASan of an older compiler needs a fixed address: see NO_PIE in tools/make/programs.mk.
there make -nB build/fuzz/url build/asan/replay_url
check "a user's fuzzers have a fixed address" is "$(grep -c ' -no-pie .*-o build/' "$out")" 2
rm "$bin/uname" && stand_in uname 'echo Darwin'
there make -nB build/fuzz/url build/asan/replay_url
check 'a Mac does not get that flag' eval 'says "-o build/fuzz/url " && ! says -no-pie'
rm "$bin/uname" && ln -s "$(command -v uname)" "$bin"

# --- servers

needs() { there make deps NO_INSTALL=1 CXX=cc DEPS_FOR='demo test stress stress-any' "$@"; }
needs
check 'a missing server is named' says 'packages: redis-server'
stand_in valkey-server 'echo "Valkey server v=8.1.1"'
needs
check 'valkey-server is enough' is "$status" 0

stand_in redis-server 'echo "Redis server v=6.0.16 sha=0"'
needs
check 'an old server is refused once, with advice' \
    eval 'is "$status $(grep -c "6.0.16 is too old" "$out")" "2 1" && says DLOCK_TEST_SERVER='
needs DEPS_FOR='sim fuzz stress' STRESS_FLAGS=--url=x CC=clang-99
check 'targets without a private server ignore it' is "$status" 0
for version in 6.2.0 10.0.0; do
    needs DLOCK_TEST_SERVER="sh -c 'echo Redis server v=$version'"
    check "DLOCK_TEST_SERVER names Redis $version instead" is "$status" 0
done
needs DLOCK_TEST_SERVER=absent
check 'a wrong DLOCK_TEST_SERVER is named' says 'cannot run the server absent'

stand_in failing 'echo "The locale is $LC_ALL."; exit 1'
export DLOCK_TEST_SERVER="$bin/failing"
launch_server failing --port 0 2>"$out"
children=$server_pid
check "a script's server needs no locale, and its last words are shown" says 'The locale is C.'

# --- a sandbox without ptrace

stand_in fuzzer 'case $LSAN_OPTIONS in *detect_leaks=0) exit 0 ;; esac
    echo "==1==LeakSanitizer has encountered a fatal error." >&2; exit 1'
run 60 sh fuzz/run.sh "$bin" fuzzer
check 'fuzzing goes on without the check for leaks' eval 'is "$status" 0 && says "needs ptrace"'
run 60 sh tools/run.sh "$work/log" "$bin/fuzzer"
check 'a suite fails, and names the remedy' eval 'is "$status" 1 && says detect_leaks=0'
stand_in fuzzer '[ -z "$LSAN_OPTIONS" ]'
run 60 sh fuzz/run.sh "$bin" fuzzer
check 'elsewhere the check stays on' is "$status" 0

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
