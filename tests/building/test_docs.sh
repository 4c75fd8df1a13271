#!/bin/sh
# What the header, the pages (README.md, docs/), the Makefile and the licence say about each other
# is true. What the pages show is compiled, and run where a server is all that it needs.

cd "$(dirname "$0")/../.." || exit 1
. tests/support/checks.sh
pages="README.md $(echo docs/*.md)"
reference=docs/reference.md

# same WHAT ONE OTHER: two texts are the same, and not empty.
same() {
    [ -n "$2" ] && [ "$2" = "$3" ]
    verdict $? "$1" "one:
$2
other:
$3"
}

macro() { # its value
    sed -n "s/^#define $1 *(*\(-*[0-9]*\))*.*/\1/p" dlock.h
}

# --- the header about itself ---

sed '/\*\//q' dlock.h >"$work/preamble"
same 'the list of contents names the sections at the end, in their order' \
    "$(sed '1,/end of the file has:$/d; $d' "$work/preamble" | tr -s ' \n' ' ' |
        sed 's/^ //; s/ $//; s/ - /\n/g')" \
    "$(sed -n '/^\/\* The rules in detail/,/^LICENCE/p' dlock.h | grep '^[A-Z][A-Z]')"

version=$(macro DLOCK_VERSION_MAJOR).$(macro DLOCK_VERSION_MINOR).$(macro DLOCK_VERSION_PATCH)
same 'line 1 has the version of the macros' "$version" \
    "$(sed -n '1s/.* - v\([0-9.]*\) - .*/\1/p' dlock.h)"
same 'the newest revision has it, too' "$version" \
    "$(sed -n '/^REVISION HISTORY/,$s/^ *\([0-9][0-9.]*\)  .*/\1/p' dlock.h | head -n 1)"

defaults=$(sed -n 's/^#define DLOCK_DEFAULT_\([A-Z_]*\) .*/\1/p' dlock.h)
for default in $defaults; do
    value=$(macro "DLOCK_DEFAULT_$default")
    case $default in
    RETRY_MIN_MS) field=retry_delay_ms ;;
    RETRY_MAX_MS)
        field=retry_delay_ms
        value="$(macro DLOCK_DEFAULT_RETRY_MIN_MS) to $value"
        ;;
    *) field=$(echo "$default" | tr '[:upper:]' '[:lower:]') ;;
    esac
    comment=$(sed -n "/^ .* \**$field; *\/\*/{/\*\//!N; p}" dlock.h)
    echo "$comment" | grep -q "0 = \(from the URL, or else \)\?$value\([^0-9]\|$\)"
    same "DLOCK_DEFAULT_$default is what the comment of $field says" $? 0
done
zeros=$(sed -n 's|^    [a-z].*/\*.*[ (]0 = \([0-9]\+\)[^0-9].*|\1|p' dlock.h | sort -u)
same 'every number that a zero stands for is a DLOCK_DEFAULT_, or the default port' "$zeros" "$(
    for value in $zeros; do
        sed -n "s/^#define DLOCK_DEFAULT_[A-Z_]* $value$/$value/p
            s/.* ? config->port : $value;$/$value/p" dlock.h
    done | sort -u
)"

# Words only: the one is a comment, with other line ends.
words() {
    tr -s '[:space:]' '\n' | sed 's/^-\{3,\}$//; s/^\/\*$//; s/^\*\/$//; s/^\*$//; /^$/d'
}
words <LICENSE >"$work/licence"
words <dlock.h | tail -n "$(wc -l <"$work/licence")" >"$work/end"
same 'the header ends with the text of LICENSE' \
    "differs:$(diff "$work/licence" "$work/end")" differs:

# --- the code that people copy ---

compiler() { # of a file
    case $1 in
    *.cc) echo "${CXX:-g++} -std=gnu++17" ;;
    *) echo "${CC:-cc}" ;;
    esac
}

# shellcheck disable=SC2086 # words
${CC:-cc} $HIREDIS_CFLAGS -DDLOCK_IMPLEMENTATION -x c -c -o "$work/dlock.o" dlock.h

# builds FILE COMPILER ARGUMENT...: runs the compiler. Making code of the implementation is slow. So
# a C file that includes it is only checked together with it, and is then linked with dlock.o.
builds() {
    source=$1
    driver=$2
    shift 2
    if [ "${source##*.}" = c ] && grep -q '^#define DLOCK_IMPLEMENTATION' "$source"; then
        "$driver" -fsyntax-only -Wno-unused-command-line-argument "$@" &&
            "$driver" -DDLOCKI_IMPLEMENTED "$work/dlock.o" "$@"
    else
        "$driver" "$@"
    fi
}

# compiles WHAT FILE [FLAG]: as a beginner would compile it, but warnings count.
compiles() {
    # shellcheck disable=SC2046,SC2086 # words
    said=$(builds "$2" $(compiler "$2") $3 -I. $HIREDIS_CFLAGS -Wall -Wextra -Wno-unused -Werror \
        "$2" -o "$work/program" ${HIREDIS_LIBS:--lhiredis} -lpthread 2>&1)
    same "$1 compiles and links" "$?$said" 0
}

# includes WHAT FILE: it has all the headers that it needs itself. Where it also gets the
# implementation, that brings many, and what is missing would not be missed.
includes() {
    public=$work/public.${2##*.}
    sed '/^#define DLOCK_IMPLEMENTATION$/d' "$2" >"$public"
    # shellcheck disable=SC2046 # words
    said=$($(compiler "$public") -I. -Wall -Wextra -Wno-unused -Werror -fsyntax-only "$public" 2>&1)
    same "$1 includes what it needs" "$?$said" 0
}

sed -n '/^USE IT/,/^[A-VX-Z]/s/^        //p' "$work/preamble" >"$work/preamble.c"
compiles "the program in the header's preamble" "$work/preamble.c"
includes "the program in the header's preamble" "$work/preamble.c"

# Each block of code of a page becomes a file PAGE-NUMBER.c or .cc. Those of the page on event loops
# belong together, and get the anchors of their headings as names.
for page in $pages; do
    name=$(basename "$page" .md)
    awk -v out="$work/$name" '
        /^## / { heading = "-" tolower(substr($0, 4)); gsub(/ /, "-", heading) }
        /^```(c|c\+\+|cpp)$/ {
            file = out (out ~ /event-loops$/ ? heading : "-" ++n)
            file = file ($0 == "```c" ? ".c" : ".cc")
            next
        }
        /^```/ { file = ""; next }
        file { print >file }' "$page"
done

# One that includes dlock.h is a whole file and is left as it is. Others are lines of a file: they
# get every header, and are wrapped in a function if they have none of their own.
cxx_context() {
    printf '%s\n' '#include <iostream>' '#include <mutex>' 'using namespace std::chrono_literals;'
}
blocks=0
for file in "$work"/*-[0-9]*.c "$work"/*-[0-9]*.cc; do
    [ -f "$file" ] || continue
    blocks=$((blocks + 1))
    block=$(basename "$file")
    case $block in fuzzing-*) continue ;; esac # a fuzz target: see below
    if grep -q '^#include "dlock.h"' "$file"; then
        compiles "$block, as it is," "$file"
        includes "$block" "$file"
        continue
    fi
    mv "$file" "$work/block"
    {
        echo '#define DLOCK_CXX'
        echo '#include "dlock.h"'
        for name in errno poll pthread signal stdio stdlib string time unistd; do
            echo "#include <$name.h>"
        done
        case $file in *.cc) cxx_context ;; esac
        if grep -q '^{' "$work/block"; then
            cat "$work/block"
            grep -q 'main(' "$work/block" || echo 'int main() { return 0; }'
        else
            grep '^#' "$work/block"
            echo 'void sample(dlock_factory *factory, const char *key);'
            echo 'void sample(dlock_factory *factory, const char *key)'
            echo '{ dlock_lock lock = DLOCK_INIT; dlock_options options = {};'
            case $file in *.cc) echo 'dlock::factory locks("redis://127.0.0.1:6379");' ;; esac
            echo '{'
            grep -v '^#' "$work/block"
            echo '} }'
            echo 'int main(int argc, char **argv) {'
            echo 'dlock_factory *factory = dlock_open(argv[argc - 1], NULL, NULL);'
            echo 'sample(factory, "key"); dlock_close(factory); }'
        fi
    } >"$file"
    compiles "$block" "$file" "$work/dlock.o"
    mv "$work/program" "$file.program"
done
same 'the pages have blocks of code' "$([ $blocks -gt 0 ] && echo yes)" yes

start_server
here() { # a program that says where its server is, with this one in that place
    cat "$@" | sed "s|redis://127.0.0.1:6379|unix://$socket|"
}

# The command that README.md gives for them, word by word.
sed -n 's/^    cc /cc /p' README.md >"$work/command"
here "$work/README-1.c" >"$work/program.c" && cp dlock.h "$work"
said=$(cd "$work" && sh -e ./command 2>&1)
same "README.md's command compiles its first block" "$?$said$(wc -l <"$work/command")" 01
run 20 "$work/a.out"
check 'the first program of README.md acquires' says 'acquired, fence 1'
for first in README-1 preamble; do
    sed 's|127.0.0.1:6379|127.0.0.1:port|' "$work/$first.c" >"$work/program.c"
    (cd "$work" && sh -e ./command)
    run 20 "$work/a.out"
    check "$first: a wrong URL gives status 1" is "$status" 1
    check "$first: and the error of dlock_open" says port
done

for file in "$work"/README-*.cc "$work"/cxx-*.cc; do
    here "$file" >"$work/program.cc"
    compiles "$(basename "$file"), with a server," "$work/program.cc" "$(
        grep -q '^#define DLOCK_IMPLEMENTATION' "$file" || echo "$work/dlock.o"
    )"
    run 20 "$work/program" "unix://$socket"
    check "$(basename "$file") runs" is "$status" 0
    ! grep -q fence "$file" || check "$(basename "$file") acquires" says 'acquired, fence 1'
done

# Each of these prints a line once it holds its lock.
for program in "$work"/holders-*.program; do
    run 20 "$program" "unix://$socket"
    check "$(basename "$program" .program) acquires" is "$status $(grep -c . "$out")" '0 1'
done

# --- the connection strings

cat >"$work/opens.c" <<'END'
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
int main(int argc, char **argv) { return argc != 2 || dlock_open(argv[1], NULL, NULL) == NULL; }
END
compiles 'a program that opens its argument' "$work/opens.c"
cp "$work/program" "$work/opens"
for kind in accepted:0 refused:1; do
    # shellcheck disable=SC2016 # backticks of Markdown
    sed -n "/^| ${kind%:*} |/,/^\$/s/^| \(\`[^|]*\) |.*/\1/p" $reference |
        grep -o '`[^`]*`' | tr -d '`' >"$work/strings"
    check "the reference has strings that are ${kind%:*}" [ -s "$work/strings" ]
    while read -r string; do
        "$work/opens" "$string" </dev/null
        same "$string is ${kind%:*}" $? "${kind#*:}"
    done <"$work/strings"
done

sed -n "s/^    export DLOCK_URL='\(.*\)'/\1/p" docs/cluster-and-quorum.md >"$work/strings"
while read -r string; do
    check "$string is accepted" "$work/opens" "$string"
done <"$work/strings"

# --- CMake and Meson

# A user's folder with what the page shows, and with a repository of what lies here.
building=docs/building.md
mkdir -p "$work/user/subprojects" "$work/repository"
tar -c --exclude=./build --exclude=./.git . | tar -x -C "$work/repository"
git -C "$work/repository" init -q -b given
git -C "$work/repository" add -A
git -C "$work/repository" -c user.name=tests -c user.email= -c commit.gpgsign=false commit -qm it
shown() { # LANGUAGE [PAGE]: the block of code in this language
    sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/p" "${2:-$building}" | sed "/^\`\`\`/d
        s|<url>|file://$work/repository|; s|<tag>|given|"
}
shown cmake >"$work/user/CMakeLists.txt"
shown meson >"$work/user/meson.build"
shown ini >"$work/user/subprojects/dlock.wrap"
here "$work/README-1.c" >"$work/user/program.c"
run 200 sh -ec "cd '$work/user'; cmake -S . -B by_cmake; cmake --build by_cmake; by_cmake/program"
check "$building: CMake fetches dlock and builds a program" says 'acquired, fence 1'
run 200 sh -ec "cd '$work/user'; meson setup by_meson; meson compile -C by_meson; by_meson/program"
check "$building: so does Meson" says 'acquired, fence 1'

# --- the steps of the CI workflow, with a shorter run

workflow() { # against this socket, from this step on
    shown yaml docs/stress.md | sed -n 's/^ *- run: //p' | tail -n "+$2" |
        sed "s|redis://[^ ']*|unix://$1|; s/--seconds 60/--seconds 3/" >"$work/steps"
    run 300 env -C "$work/user" MAKEFLAGS= CFLAGS=-O0 GITHUB_STEP_SUMMARY="$work/summary.md" \
        sh -e "$work/steps"
}
workflow "$socket" 1
check 'docs/stress.md: the workflow passes' eval "is $status 0 && says 'verdict: good'"
workflow "$work/no.sock" 2
check 'docs/stress.md: without a server it fails' eval "is $status 2 && says 'mutex: '"

# --- a fuzz target of the user's, in that clone

cp "$work/fuzzing-1.c" "$work/user/dlock/fuzz/mine.c"
run 300 env -C "$work/user/dlock" MAKEFLAGS= CFLAGS=-O0 sh -ec "$(shown sh docs/fuzzing.md)"
check 'docs/fuzzing.md: the fuzzer finds the bug' says heap-buffer-overflow
check 'docs/fuzzing.md: the input is kept' [ -s "$work"/user/dlock/fuzz/findings/mine-* ]
check 'docs/fuzzing.md: make fails' is "$status" 2

# --- the event loops

loops=docs/event-loops.md
column() { # N of the row of the table whose first column links to $anchor, without its backticks
    sed -n "/^|.*(#$anchor)/p" $loops | awk -F ' *[|] *' "{ print \$$1 }" | tr -d '`'
}

# loop FILE: with the first block of the page it is a whole program, built with what the table says.
loop() {
    anchor=$(basename "${1%.*}" | sed 's/^event-loops-//')
    flags=$(column 4)
    case $flags in pkg-config*) flags=$($flags) ;; esac
    first=$work/event-loops.c
    ! grep -q '^int main' "$1" || first=/dev/null # it is a whole program by itself
    whole=$work/loop.${1##*.}
    here "$first" "$1" >"$whole"
    # shellcheck disable=SC2046,SC2086 # words
    said=$(builds "$whole" $(compiler "$1") $flags -I. $HIREDIS_CFLAGS -Wall -Wextra -Wno-unused \
        -Werror "$whole" -o "$work/loop" ${HIREDIS_LIBS:--lhiredis} -lpthread $flags 2>&1)
    same "$anchor: compiles and links" "$?$said" 0
    run 20 "$work/loop"
    check "$anchor: ends" is "$status" 0
    check "$anchor: both have had the lock" is "$(grep -c '^[fs][a-z]* acquired$' "$out")" 2
    package=$(column 3)
    [ -z "$package" ] ||
        check "$anchor: make installs $package" grep -q "=$package\\>" Makefile
}
for file in "$work"/event-loops-*; do
    case $file in
    */event-loops-qt.cc)
        # Qt's package brings a desktop's graphics, 80 MB. So this one is compiled with a stand-in
        # that has as much of Qt as it uses, and is not run. It was seen to run with Qt 6.4.2.
        mkdir "$work/qt"
        cat >"$work/qt/QCoreApplication" <<'END'
struct QEventLoop { enum flags { WaitForMoreEvents }; };
struct QCoreApplication {
    QCoreApplication(int &, char **) {}
    static void processEvents(QEventLoop::flags) {}
};
END
        cat >"$work/qt/QSocketNotifier" <<'END'
struct QSocketNotifier {
    enum type { Read };
    QSocketNotifier(int, type) {}
    void activated() {}
};
struct QObject {
    template <typename F> static void connect(QSocketNotifier *, void (QSocketNotifier::*)(), F) {}
};
END
        cat "$work/event-loops.c" "$file" >"$work/loop.cc"
        compiles 'qt: with a stand-in for Qt, it' "$work/loop.cc" "-I$work/qt"
        ;;
    */event-loops-epoll.c)
        loop "$file"
        sed -i 's/ | EPOLLET//' "$file"
        loop "$file"
        ;;
    *) loop "$file" ;;
    esac
done

# The command that stands in the comment of an example, with another place for the program.
for file in examples/*.c examples/*.cc; do
    command=$(sed -n 's/^ \*  *\(c[c+]* .*\)/\1/p' "$file")
    # shellcheck disable=SC2086 # words
    said=$(builds "$file" $command -Wall -Wextra -Werror -o "$work/program" 2>&1)
    same "the command in $file compiles it" "$?$said" 0
done

# --- the commands that people type ---

: >"$out"

# "make" in backticks, or at the beginning of a line in a block for the shell or in an indented one.
# shellcheck disable=SC2086 # words
commands=$(awk '
    /^```/ { shell = /^```(sh|console|bash)$/; next }
    (shell || /^    /) && sub(/^\$? *make /, "") && $1 !~ /^(build\/|-)/ { print $1 }
    { while (match($0, /`make [a-z-]+[` ]/)) {
        print substr($0, RSTART + 6, RLENGTH - 7); $0 = substr($0, RSTART + RLENGTH) } }
    ' $pages | sort -u)
for target in $commands; do
    same "make $target exists" "$(sed -n "s/^\($target\):.*  ## .*/\1/p" Makefile)" "$target"
done
same 'README.md names make test' "$(sed -n 's/^make \(test\)\>.*/\1/p' README.md)" test

# shellcheck disable=SC2013,SC2086 # words
for word in $(grep -ohE '[A-Z]+_(FLAGS|SECONDS|TARGETS)\>' $pages | sort -u); do
    check "make reads $word" grep -rqE '[$][({]'"$word\>" Makefile fuzz
done
# shellcheck disable=SC2013,SC2086 # words
for word in $(grep -ohE -- '--[a-z][a-z-]+' $pages | sort -u); do
    # Flags of other programs.
    case $word in --cflags | --libs | --depth | --daemonize | --health-*) continue ;; esac
    check "some program knows $word" grep -rqF -- "$word" cli examples stress bench tools \
        tests/servers tests/support src/protocol/url_cli.h
done

# shellcheck disable=SC2086 # words
sed -n 's/^    redis-cli //p' $pages >"$work/asked"
while read -r words; do
    # shellcheck disable=SC2086 # words
    said=$(redis -e $words 2>&1 </dev/null)
    verdict $? "redis-cli $words" "$said"
done <"$work/asked"

# The command dlock: its help, and the lines for a shell, which end well and say what they say.
export PATH="$PWD/build/debug:$PATH"
said=$(MAKEFLAGS='' make --no-print-directory build/debug/dlock 2>&1)
verdict $? 'make build/debug/dlock' "$said"
same 'docs/command.md has what dlock --help prints' "$(dlock --help)" \
    "$(sed -n '/^    usage: dlock/,$s/^    //p' docs/command.md)"
looked_at() { sed -n 's/^ *\(ok\|warning\|problem\)  *\(.\{12\}\).*/\2/p' "$@"; }
same 'docs/command.md has what dlock doctor looks at' \
    "$(dlock -u "unix://$socket" doctor | looked_at)" "$(looked_at docs/command.md)"
# shellcheck disable=SC2016 # backticks of Markdown
sed -n '/^```sh$/,/^```$/p' docs/command.md | sed '/^```/d' >"$work/shell"
here "$work/shell" >"$work/shell.sh"
run 60 sh -e "$work/shell.sh"
check 'docs/command.md: the lines for a shell end well' is "$status" 0
check 'docs/command.md: both commands ran' is "$(grep -c . "$out")" 2
run 60 sh -ec "$(shown sh docs/holders.md | here -)"
check 'docs/holders.md: the command gets a seat' says 'training on GPU 0'

# --- the pages about each other, and about the header ---

anchors() { # of a page, one a line, as they are made of its headings
    awk '/^```/ { code = !code } !code && /^#+ / { sub(/^#+ /, ""); print tolower($0) }' "$1" |
        sed 's/[^a-z0-9 _-]//g; s/ /-/g'
}
for page in $pages; do
    broken=
    # shellcheck disable=SC2016 # backticks of Markdown
    for link in $(sed '/^```/,/^```/d' "$page" | grep -o '](\([^)]*\))' | tr -d '()' |
        sed 's/^]//'); do
        file=${link%%#*}
        target=$(dirname "$page")/$file
        [ -n "$file" ] || target=$page
        case $link in
        http*) continue ;;
        *\#*) anchors "$target" | grep -qxF -- "${link#*#}" || broken="$broken $link" ;;
        *) [ -e "$target" ] || broken="$broken $link" ;;
        esac
    done
    same "the links of $page lead somewhere" "none$broken" none
    [ "$page" = README.md ] || check "README.md leads to $page" grep -qF "($page)" README.md
done
same "README.md has the header's version" "$version" \
    "$(sed -n 's/^This is version \([0-9.]*[0-9]\).*/\1/p' README.md)"

# Each public struct has a table in the reference, with the same members.
sed '/^#endif .* DLOCK_H /q' dlock.h >"$work/public.h"
members() { # of a struct: what stands before ; or [ or is a pointer to a function
    sed -n "/struct dlock_$1 {/,/^}/s/^    \([a-z].*\)/\1/p" "$work/public.h" |
        sed 's|/\*.*||; s/^[^(]*(\*\([a-z_]*\)).*/\1/; s/[[;].*//; s/.*[ *]//' | sort
}
documented() { # what the first column of the struct's table has in backticks
    sed -n "/^| field of .dlock_$1. /,/^\$/s/^| \(\`[^|]*\) |.*/\1/p" $reference |
        grep -o '[a-z_]*' | sort
}
for struct in error config options info stats event; do
    same "the reference has the members of dlock_$struct" "$(members $struct)" \
        "$(documented $struct)"
done

names=$(
    sed -n 's/^DLOCK_DEF .*[ *]\(dlock_[a-z_]*\)(.*/\1(/p; s/^#define \(DLOCK_[A-Z_]*\).*/\1/p
        s/^typedef .*[ *]\(dlock_[a-z]*\)[;(].*/\1/p; s/^    \(DLOCK_[A-Z_]*\)[ (].*/\1/p' \
        "$work/public.h" | grep -vE '^DLOCK_(H|CODE|EVENT|DEFAULT_.*)$'
    sed -n '/^#define DLOCK_CODES/,/^$/s/^    X(\([A-Z]*\),.*/DLOCK_\1/p
        /^#define DLOCK_EVENTS/,/^$/s/^    X(\([A-Z_]*\),.*/DLOCK_EVENT_\1/p' "$work/public.h"
)
missing=
for name in $names; do
    grep -qE "\`([^\`]*[^\`A-Za-z_])?${name%(}([^\`A-Za-z_][^\`]*)?\`" $reference ||
        missing="$missing $name"
done
same 'the reference names each function, type, code, event and macro' "none$missing" none

for default in $defaults; do
    field=$(echo "$default" | tr '[:upper:]' '[:lower:]')
    case $default in RETRY_*) field=retry_delay_ms ;; esac
    check "the reference has the default of $field" \
        grep -qE "^\| \`$field\`.*\| .*\<$(macro "DLOCK_DEFAULT_$default")\>.*\|\$" $reference
done

echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
