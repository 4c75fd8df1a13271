# Reads the lists of mutants for tools/mutants.sh:
#
#     awk -v mode=MODE -v only=NAMES -v paths=PATHS -f tools/mutants/lists.awk SOURCE... LIST...
#
#     mode=check   prints "name file suite..." for each selected mutant
#     mode=list    prints its file, its name and the rule that it breaks
#     mode=apply   changes the sources in place, so run it in a copy
#     mode=plant   also in a copy: adds all mutants that change only the bodies of C functions, and
#                  prints "name file number place suite...". The number, 0 for other mutants, is the
#                  value of dlocki_mutant that activates it. The place is the line in its list.
#
# A mutant names no file. Its text is searched for in all sources, so it stays valid when code
# moves. Its file is the one with its first text.

function complain(text) {
    print where ": " name ": " text | "cat >&2"
    bad = broken = 1
}

# Removes the differences that formatting makes. The result can be searched with index(), which is
# much faster than a pattern.
function squeezed(text) {
    gsub(/[ \t\n]+/, " ", text)
    gsub(/[(] /, "(", text)
    sub(/^ /, "", text)
    sub(/ $/, "", text)
    return text
}

# Returns a pattern for all texts that are squeezed to this one.
function as_pattern(text,    i, c, pattern) {
    for (i = 1; i <= length(text); i++) {
        c = substr(text, i, 1)
        if (c == " ") c = "[ \t\n]+"
        else if (c == "\\" || c == "^") c = "\\" c
        else if (c !~ /[A-Za-z0-9_]/) c = "[" c "]"
        pattern = pattern c (c == "[(]" ? "[ \t\n]*" : "")
    }
    return pattern
}

# Returns the one source that has the text, or complains and returns "".
function source_with(text,    file, at, found) {
    for (file in flat) {
        if (text == "" || !(at = index(flat[file], text))) continue
        if (found != "" || index(substr(flat[file], at + 1), text)) {
            complain("found more than once in " (found == "" ? "" : found " and ") file ": " text)
            return ""
        }
        found = file
    }
    if (found == "") complain("not found in the sources: " text)
    return found
}

# Replaces `old` with `new`. The mutant's next text is searched for in the result.
function change(    text, file, at) {
    text = squeezed(old)
    if ((file = source_with(text)) == "") return
    if (home == "") home = file ~ /^src/ ? substr(file, length("src/") + 1) : file
    if (!(file in before)) before[file] = flat[file]
    at = index(flat[file], text)
    flat[file] = substr(flat[file], 1, at - 1) squeezed(new) substr(flat[file], at + length(text))
    if (mode != "apply" && mode != "plant") return
    if (!(file in original)) original[file] = source[file]
    if (!match(source[file], as_pattern(text))) complain("cannot be applied: " text)
    source[file] = substr(source[file], 1, RSTART - 1) new substr(source[file], RSTART + RLENGTH)
    if (mode == "apply") write(file, source[file])
}

function write(file, text) {
    printf "%s", text >file
    close(file)
}

# Cuts a source into pieces, and returns their number. The even pieces are the bodies of functions,
# whose braces the formatter puts on lines of their own.
function cut(text, pieces) {
    return split(text, pieces, /\n[{}]\n/)
}

function changes_only_bodies(file,    was, is, count, i) {
    if (file !~ /[.][ch]$/ || file ~ /^src\/cxx\//) return 0
    count = cut(original[file], was)
    if (count % 2 == 0 || count != cut(source[file], is)) return 0
    for (i = 1; i <= count; i += 2) if (was[i] != is[i]) return 0
    return 1
}

# Returns the body as a block. Its labels are local, because the other blocks have the same labels.
function as_block(body,    rest, labels) {
    for (rest = body; match(rest, /\n[a-z_]+:/); rest = substr(rest, RSTART + RLENGTH)) {
        labels = labels " __label__ " substr(rest, RSTART + 1, RLENGTH - 2) ";"
    }
    return "    {" labels "\n" body "\n    }"
}

# Keeps the bodies that the current mutant has changed, and returns its number, or 0 if it changes
# more than bodies. With #line, a compiler's error names the mutant.
function plant(    file, was, is, i) {
    for (file in before) if (!changes_only_bodies(file)) return 0
    planted++
    for (file in before) {
        cut(source[file], is)
        for (i = cut(original[file], was); i > 0; i--) {
            if (was[i] == is[i]) continue
            choices[file, i] = choices[file, i] "#line 1 \"mutant " name "\"\n" \
                "    if (dlocki_mutant == " planted ")\n" as_block(is[i]) " else\n"
        }
    }
    return planted
}

function write_planted(file,    pieces, count, i, text) {
    count = cut(original[file], pieces)
    text = pieces[1]
    for (i = 2; i < count; i += 2) {
        if ((file, i) in choices) {
            pieces[i] = "    extern int dlocki_mutant;\n" choices[file, i] \
                "#line 1 \"" file "\"\n" as_block(pieces[i])
        }
        text = text "\n{\n" pieces[i] "\n}\n" pieces[i + 1]
    }
    write(file, text)
}

function is_selected(file,    wanted, i) {
    for (i = split(paths, wanted, " "); i > 0; i--) {
        if (index(file "/", wanted[i] "/") == 1) return 1
    }
    return paths == ""
}

function finish(    file, differs) {
    if (name == "") return
    change()
    if (mode == "plant" && is_selected(home)) print name, home, plant(), where suites
    for (file in before) {
        if (mode == "plant") source[file] = original[file]
        if (flat[file] != before[file]) differs = 1
        flat[file] = before[file]
    }
    split("", before)
    if (seen[name]++) complain("there are two of this name")
    if (rule == "") complain("it does not say which rule it breaks")
    if (!differs && !broken) complain("it changes nothing")
    if (mode == "check" && is_selected(home)) print name, home suites
    if (mode == "list" && is_selected(home)) printf "%-36s %-34s %s\n", home, name, rule
}

BEGIN {
    RS = "\001"   # read each source at once
    for (i = 1; ARGV[i] ~ /^(src|cli)\//; i++) {
        if ((getline text <ARGV[i]) > 0) {
            source[ARGV[i]] = text
            flat[ARGV[i]] = squeezed(text)
        }
        close(ARGV[i])
        ARGV[i] = ""
    }
    RS = "\n"
}

/^#/ || /^[ \t]*$/ { next }
/^[^ \t+-]/ {
    finish()
    name = only == "" || index("," only ",", "," $1 ",") ? $1 : ""
    where = FILENAME ":" FNR
    $1 = ""
    suites = $0
    old = new = rule = sign = home = broken = ""
    next
}
name == "" { next }
/^[ \t]/ { rule = squeezed(rule $0); next }
/^-/ && sign == "+" { change(); old = new = "" }
{
    sign = substr($0, 1, 1)
    text = substr($0, 2)
    sub(/^ +/, " ", text)
    if (sign == "-") old = old "\n" text
    else new = new (new == "" ? "" : "\n") text
}
END {
    finish()
    if (mode == "plant") for (file in original) if (changes_only_bodies(file)) write_planted(file)
    exit bad
}
