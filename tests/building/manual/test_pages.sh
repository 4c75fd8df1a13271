#!/bin/sh
# Checks the text of all pages: links, samples, and the facts that stand in two places.
# It builds nothing, so it is quick to run after each change to a page.
# shellcheck disable=SC2016 # backticks of Markdown

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh
. tests/harness/shell/pages.sh

# none WHAT FINDINGS
none() { verdict "${#2}" "$1" "$2"; }

# same_set WHAT ONE OTHER: two texts are not empty, and have the same lines in any order.
same_set() {
    echo "${2:-the first list is empty}" | sort -u >"$work/one"
    none "$1" "$(echo "$3" | sort -u | diff "$work/one" -)"
}

# --- links

prose() { sed '/^```/,/^```/d' "$1"; }
links() { prose "$1" | grep -o ']([^)]*)' | sed 's/^](//; s/)$//'; }
anchors() {
    prose "$1" | sed -n 's/^##* //p' | tr '[:upper:]' '[:lower:]' | sed 's/[^a-z0-9 _-]//g; s/ /-/g'
}

resolves() { # PAGE LINK
    case $2 in
    http://* | https://*) true ;; # tests use no network
    \#*) anchors "$1" | grep -qxF -- "${2#\#}" ;;
    *\#*) anchors "$(dirname "$1")/${2%%#*}" | grep -qxF -- "${2#*#}" ;;
    *) [ -e "$(dirname "$1")/$2" ] ;;
    esac
}

broken_links() {
    links "$1" | sort -u | while read -r link; do
        resolves "$1" "$link" || echo "($link)"
    done
}

for page in $pages; do
    none "the links of $page resolve" "$(broken_links "$page")"

    case $page in
    README.md) ;;
    docs/README.md) check "README.md leads to $page" grep -qF "($page)" README.md ;;
    docs/contributing/*)
        check "CONTRIBUTING.md leads to $page" grep -qF "($page)" CONTRIBUTING.md
        ;;
    docs/*) check "docs/README.md leads to $page" grep -qF "(${page#docs/})" docs/README.md ;;
    *) check "docs/README.md leads to $page" grep -qF "(../$page)" docs/README.md ;;
    esac

    case $page in
    docs/contributing/*) ;;
    README.md)
        same_set 'README.md and the top of the header name the same parts of src/' \
            "$(links README.md | grep '^src\>')" "$(grep -o 'src/[a-z./]\+' src/manual.h)"
        ;;
    docs/*)
        none "$page sends no user into src/" "$(links "$page" | grep -E '^(\.\./)?src\>')"
        ;;
    esac
done

# --- samples

# languages PAGE: prints the language of each block of code. GitHub's own parser finds the blocks.
languages() {
    case $1 in
    *.1) sed -nE 's/^\.(nf|EX)$/plain/p' "$1" ;;
    *)
        cmark-gfm --unsafe --github-pre-lang "$1" | grep -o '<pre\>[^>]*' |
            sed 's/^<pre lang="\([^"]*\).*/\1/; s/^<pre.*/plain/'
        ;;
    esac
}

printf '%b\n\n' '    indented' '```c\n```' '\ttab' '~~~sh\n~~~' '- item' '      in a list' \
    '>     quoted' '<pre>HTML</pre>' '- item\n    that continues' >"$work/forms.md"
check 'a block is found in each form' \
    is "$(languages "$work/forms.md" | xargs)" 'plain c plain sh plain plain plain'

# Adds up lines of the form PAGE LANGUAGE COUNT.
totals() { awk '{ sum[$1 " " $2] += $3 } END { for (kind in sum) print kind, sum[kind] }'; }

for page in $pages $(find src cli -name '*.md' -o -name '*.1'); do
    languages "$page" | sed "s|.*|$page & 1|"
done >"$work/found"

list=tests/building/manual/samples.txt
grep '^[^#]' $list >"$work/listed"
same_set "$list lists each block of code" "$(totals <"$work/found")" "$(totals <"$work/listed")"

while read -r page language _ scripts; do
    [ "$scripts" != - ] || continue
    for script in ${scripts:-no-script}; do
        check "$script reads the $language of $page" grep -qF -e "$page" -e '$pages' "tests/$script"
    done
done <"$work/listed"

# quotes PAGE START TEXT: the text contains the page's block.
quotes() {
    case $3 in
    *"$(block "$1" "$2")"*) true ;;
    *) false ;;
    esac
}
check 'the sample dialogue is part of a seed' quotes docs/contributing/fuzzing.md extend \
    "$(grep -v '^=' fuzz/corpus/wire/conduct-replica)"
check 'the sample mutant exists' quotes docs/contributing/testing.md validity-ignored \
    "$(sed '/^[a-z]/s/:.*//' tests/mutants/machine.txt)"

# --- the README's figures

# table PAGE HEADING: the rows of the table with that first heading, without markup.
table() { sed -n "/^| $2 |/,/^\$/p" "$1" | tr -d '*' | sed '1,2d; /^$/d; s/^| //; s/ *| */|/g'; }
measured() { table docs/performance.md "$1"; }
cell() { grep "^$1" | cut -d '|' -f "$2"; } # ROW COLUMN
range() { grep -o '[0-9.]\+' | sort -n | xargs | sed 's/ \(.* \)*/ to /'; }
as_one_line() { tr -s '\n ' ' ' <"$1"; }

# states PAGE WHAT FIGURE: the page has this figure. The sentence around it may change.
states() {
    as_one_line "$1" | grep -qE "[^0-9.,]$(echo "$3" | sed 's/\./\\./g; s/^ /none/')\>"
    verdict $? "$1 has the $2" "expected: $3"
}

states README.md 'cost without contention' "$(measured 'acquire + release' | cell 'dlock|' 2) us"
states README.md 'baseline' "$(measured 'acquire + release' | cell baseline 2) us"
states README.md "server's time for one caller" \
    "$(table docs/contributing/benchmarks.md condition | cell 'one caller' 5 | range) times"

names() { cut -d '|' -f 1; }
fastest_rivals() { measured library | grep -v '^dlock' | sort -t '|' -k 2,2rn -k 3,3rn; }
states README.md 'rate of dlock' "$(measured library | cell 'dlock|' 2) acquisitions"
states README.md 'rate of the fastest rival' "$(fastest_rivals | head -n 1 | cell . 2)"

with_replica() { as_one_line docs/performance.md | sed -n "s/.*Under Sentinel, $1.*/\\1/p"; }
states README.md 'rate with a replica' "$(with_replica '[^.]* dlock makes \([0-9]*\)')"
states README.md 'rates without waiting for it' "$(with_replica '.* make \([0-9]* to [0-9]*\),')"

labels() { grep -o '>[a-z-]\+<' docs/hand-offs.svg | tr -d '><'; }
measured_of_shown() { measured library | grep "$(labels | sed 's/.*/^&|/')"; }
none "the README's picture has the two fastest rivals" \
    "$(fastest_rivals | head -n 2 | names | grep -vxF "$(labels)")"

# The table rounds a small figure to a tenth, so only the larger ones must equal the picture's.
most_hand_offs() { sort -k 2rn | head -n 4; }
same_set 'that picture has the measured figures' \
    "$(grep -o '>[0-9]* ([0-9]*' docs/hand-offs.svg | tr -d '>(' | most_hand_offs)" \
    "$(measured_of_shown | awk -F '|' '{ print $2, $3 }' | most_hand_offs)"

for page in README.md docs/contributing/benchmarks.md; do
    states $page "header's lines" "$((($(wc -l <dlock.h) + 500) / 1000)),000 lines"
    states $page "header's bytes" "$(wc -c <dlock.h | awk '{ printf "%.1f MB", $1 / 1e6 }')"
done

# --- the README's faults

quoted() { grep -o '`[^`]*`' | tr -d '`'; }
claims() { table docs/contributing/testing.md fault; }
same_set 'each fault of the README has tests' \
    "$(table README.md fault | names)" "$(claims | names | grep -vxE 'any|')"
none 'those tests exist' "$(
    claims | cut -d '|' -f 3 | quoted | while read -r name; do
        grep -qrF -e "TEST($name)" -e "TEST($name," -e "check '$name'" -e "check \"$name\"" tests ||
            grep -qE "^ *(\{|WITH_CONTROL\()\"$name\"," stress/network/cases.c || echo "$name"
    done
)"

in_renewal() { as_one_line docs/renewal.md | grep -oE "$1" | grep -oE '[0-9]+ s'; }
states README.md 'outage that a lock survives' "$(in_renewal 'or [0-9]+ s by default')"
states README.md 'outage that a job survives' "$(in_renewal '[0-9]+ s with the default lease')"

# --- the reference and the code

url_options() { table docs/reference.md 'URL option' | names | grep -o '[a-z_]\+'; }
none 'the table of URL options has only names that the parser knows' "$(
    url_options | while read -r name; do
        grep -qE "[(\" ]${name}[)\" ]" src/url/options.h src/url/settings.h || echo "$name"
    done
)"
none 'that table has each setting' \
    "$(sed -n 's/^ *{DLOCKI_SETTING(\([a-z_]*\)).*/\1/p' src/url/settings.h |
        grep -vxF "$(url_options)")"
none 'that table has the defaults of the config' "$(
    table docs/reference.md 'URL option' | grep '|[1-9][0-9]*|$' |
        while IFS='|' read -r name _ default; do
            table docs/reference.md 'field of `dlock_config`' |
                grep -q "^$name|.* ${default%|}\>" || echo "$name"
        done
)"

# --- the header's rules and the pages

during_a_call() { # FILE: the functions that it allows during another call
    as_one_line "$1" | grep -o "Even during another thread's call[^.]*" | grep -o 'dlock_[a-z_]*'
}
same_set 'the header and docs/threads.md allow the same calls during another call' \
    "$(during_a_call src/details.h)" "$(during_a_call docs/threads.md)"

# Prints each page that a section ends with, and the functions, options and macros of that section.
names_of_sections() {
    awk '/^[A-Z][A-Z]/ { text = "" }
        { text = text " " $0 }
        match($0, /docs\/[a-z-]+\.md/) {
            page = substr($0, RSTART, RLENGTH)
            for (i = split(text, words, /[^A-Za-z_]+/); i > 0; i--) {
                if (words[i] ~ /_/) print page, words[i]
            }
        }' src/details.h | sort -u
}
none "the pages have each name of the header's rules" "$(
    names_of_sections | while read -r page name; do
        grep -qw -- "$name" "$page" || echo "$page lacks $name"
    done
)"

# --- the page on reading the code

reading=docs/contributing/reading.md
none "$reading names only files that exist" "$(
    quoted <$reading | grep -E '^[a-z_/]*(/|\.h|\.lua)$' | while read -r path; do
        [ -e "$path" ] || [ -e "src/$path" ] || echo "$path"
    done
)"
none "$reading names only functions that exist" "$(
    quoted <$reading | grep '^dlocki_' | while read -r name; do
        grep -q "^static.* $name(" dlock.h || echo "$name"
    done
)"
deciding() { sed -n '/^| read |/,/^$/p' $reading | cut -d '|' -f "$1" | quoted; } # COLUMN
none "each test of $reading catches a mutant" "$(
    deciding 4 | while read -r name; do
        grep -qrE ":$name( |$)" tests/mutants || echo "$name"
    done
)"

# source_of NAME: a script, or a function with the comment above it.
source_of() {
    case $1 in
    *.lua) cat "src/$1" ;;
    *)
        awk -v name=" $1(" '
            /^(static|DLOCK_DEF) / && index($0, name) && !/;$/ { is_found = 1 }
            { text = $0 == "" && !is_found ? "" : text $0 "\n" }
            is_found && /^}/ { printf "%s", text; exit }' dlock.h
        ;;
    esac
}
lines=$(deciding 2 | while read -r name; do source_of "$name"; done | wc -l)
about=$(((lines + 50) / 100))00
states $reading 'number of deciding lines' "$about lines"
states README.md 'number of deciding lines' "$about lines"

# --- the command's tables and its man page

# Both print one line for each entry: its names, a tab, and its text.
man_entries() { # SECTION
    sed -n "/^\\.SH $1\$/,/^\\.SH/p" cli/share/dlock.1 | sed 's/\\f[BIRP]//g; s/\\-/-/g' | awk '
        /^\.TP/ { getline; sub(/^\.[A-Z]+ /, ""); printf "\n%s\t", $0; next }
        { printf "%s ", $0 }
        END { print "" }' | sed 1d
}
page_entries() { # HEADING of the first column
    sed -n "/^| $1 |/,/^\$/p" docs/command.md | sed -n 's/^| \(`.*`\) | \(.*\) |$/\1\t\2/p'
}

tab=$(printf '\t')
without_markup() {
    while IFS=$tab read -r names text; do
        echo "$(printf '%s' "$names" | tr -d '`",;\\ ')$tab$text"
    done
}

# Prints each number of the page's table that the man page's entry of the same name lacks.
other_numbers() {
    awk -F '\t' '
        { gsub(/[^0-9]+/, " ", $2) }
        NR == FNR { known[$1] = " " $2 " "; next }
        {
            for (i = split($2, numbers, " "); i > 0; i--) {
                if (!index(known[$1], " " numbers[i] " ")) print $1 ": " numbers[i]
            }
        }' "$work/man" "$work/page"
}

compare() { # SECTION HEADING
    man_entries "$1" | without_markup >"$work/man"
    page_entries "$2" | without_markup >"$work/page"

    same_set "docs/command.md has the entries of the man page's $1" \
        "$(cut -f 1 "$work/man")" "$(cut -f 1 "$work/page")"
    none "docs/command.md has the numbers of the man page's $1" "$(other_numbers)"
}
compare OPTIONS option
compare ENVIRONMENT '`dlock` reads'
compare DESCRIPTION 'your command gets'
compare 'EXIT STATUS' status

same_set 'the man page and docs/renewal.md let a job survive the same outage' \
    "$(as_one_line cli/share/dlock.1 | sed -n 's/.*the defaults, that is \([0-9]*\).*/\1/p')" \
    "$(as_one_line docs/renewal.md | sed -n 's/.*: \([0-9]*\) s with the default lease.*/\1/p')"
least_percent=$(as_one_line cli/share/dlock.1 | grep -oE 'outage of [a-z ]*[0-9]+%' |
    grep -oE '[0-9]+' | sort -n | head -n 1)
check 'by the man page, a lease of three times the outage is enough' \
    [ $((3 * least_percent)) -ge 100 ]

# --- the rights of operations.md and of doctor

# doctor sends EVAL, SELECT and CLIENT SETNAME itself, so its table does not have them. The line
# that begins with +info is not for a single server.
same_set 'doctor asks for each right of the smallest user and of several holders' \
    "$(sed -n '/^ *+info /d; /^    ACL SETUSER locker /,/^$/p' docs/operations.md |
        grep -oE '[+][a-z|]+' | grep -vxE '[+](eval|select|client[|]setname)')" \
    "$(sed -n 's/^ *{"\(+[a-z|]*\)", .*ALWAYS},$/\1/p' cli/doctor/doctor_rights.c)"

# --- the man page and the code

same_set 'the man page has the exit statuses of the code' \
    "$(sed -n 's/^ *STATUS_[A-Z_]* = \([1-9][0-9]*\).*/\1/p' cli/base/command.h)" \
    "$(man_entries 'EXIT STATUS' | cut -f 1 | grep -oE '[0-9]+')"
same_set 'the man page has the variables of the code' \
    "$(grep -rhoE --include='*.c' '"(DLOCK|REDIS)_[A-Z_]+"' cli | tr -d '"')" \
    "$({ man_entries DESCRIPTION && man_entries ENVIRONMENT; } | cut -f 1 | grep -oE '[A-Z_]+')"

# An option's later names are aliases. --no-fork is known only so that dlock can refuse it.
same_set 'the man page has the options of the code' \
    "$(awk -F '[ ",}]+' '/_argument, NULL, / && !seen[$6]++ { print "--" $3 }' \
        cli/options/arguments.c | grep -vx -- --no-fork)" \
    "$(man_entries OPTIONS | cut -f 1 | grep -oE -- '--[a-z-]+')"

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
