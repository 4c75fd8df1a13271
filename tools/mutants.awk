# Reads the lists of mutants for tools/mutants.sh:
#
#     awk -v mode=MODE -v only=NAMES -v paths=PATHS -f tools/mutants.awk SOURCE... LIST...
#
#     mode=check   prints "name file suite..." for each selected mutant
#     mode=list    prints its file, its name and the rule that it breaks
#     mode=apply   changes the sources in place, so run it in a copy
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
    if (found == "") complain("not found in src/: " text)
    return found
}

# Replaces `old` with `new`. The mutant's next text is searched for in the result.
function change(    text, file, at) {
    text = squeezed(old)
    if ((file = source_with(text)) == "") return
    if (home == "") home = substr(file, length("src/") + 1)
    if (!(file in before)) before[file] = flat[file]
    at = index(flat[file], text)
    flat[file] = substr(flat[file], 1, at - 1) squeezed(new) substr(flat[file], at + length(text))
    if (mode != "apply") return
    if (!match(source[file], as_pattern(text))) complain("cannot be applied: " text)
    source[file] = substr(source[file], 1, RSTART - 1) new substr(source[file], RSTART + RLENGTH)
    printf "%s", source[file] >file
    close(file)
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
    for (file in before) {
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
    for (i = 1; ARGV[i] ~ /^src\//; i++) {
        if ((getline text <ARGV[i]) > 0 && text !~ /^\/[*] Generated /) {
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
END { finish(); exit bad }
