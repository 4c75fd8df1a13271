# Prints the Lua scripts as a C table, with their SHA-1s. tools/header.sh runs it:
#
#     awk -v work=DIRECTORY -v sha1=COMMAND -f tools/header/scripts.awk HEADER... src/scripts/*.lua
#
# The headers and constants.lua give the values of the constants. Each script, and each file that it
# includes, becomes one row, in which two bytes stand for each included file. So a program stores
# each file once. DIRECTORY receives the scripts as the server sees them.
# src/scripts/README.md describes the Lua that this program accepts.

function fail(text) {
    print "scripts: " text | "cat >&2"
    failed = 1
    exit 1
}

function name_of(file) {
    sub(/.*\//, "", file)
    return file
}

function macro_of(file) {
    return "DLOCKI_LUA_" toupper(name_of(file))
}

# A constant may be defined as another one. Adds the name to line["constants"].
function value_of(name, line,    value, hops) {
    for (value = name; (value in constants) && hops++ < 10;) value = constants[value]
    if (value ~ /^INT64_C[(][0-9]+[)]$/) value = substr(value, 9, length(value) - 9)
    # With a leading zero, C would read an octal number and Lua a decimal one.
    if (value !~ /^(0|-?[1-9][0-9]*)$/) fail(line["where"] ": " name " is not an integer constant")
    if (!index(", " line["constants"] ",", " " name ",")) {
        line["constants"] = line["constants"] (line["constants"] == "" ? "" : ", ") name
    }
    return value
}

# Returns a name or a string, with values in place of constants.
function substitute(token, line,    name, value) {
    if (token ~ /^[A-Z][A-Z_0-9]+$/ && token != "KEYS" && token != "ARGV") {
        token = value_of(token, line)
        # After another minus sign, a negative number would begin a comment.
        return token ~ /^-/ ? "(" token ")" : token
    }
    while (match(token, /[$][{][^}]*[}]/)) {
        name = substr(token, RSTART + 2, RLENGTH - 3)
        value = value_of(name, line)
        sub(/[$][{][^}]*[}]/, value, token)
    }
    return token
}

# Splits a line of Lua into line["indent"], line["code"] and line["comment"].
function parse(text, line,    code, token) {
    line["comment"] = line["constants"] = ""
    if (text ~ /[?][?]|\/[*]|[*]\/|[^ -~]/) {
        fail(line["where"] ": C needs printable ASCII without ??, /* and */")
    }
    match(text, /^ */)
    line["indent"] = "    " substr(text, 1, RLENGTH)
    text = substr(text, RLENGTH + 1)
    while (match(text, /'[^']*'|--(\[=*\[)?|"|\[=*\[|[A-Za-z_0-9]+/)) {
        code = code substr(text, 1, RSTART - 1)
        token = substr(text, RSTART, RLENGTH)
        text = substr(text, RSTART + RLENGTH)
        if (token ~ /"|\[$|\\'/) fail(line["where"] ": only plain '...' and -- are supported")
        if (token == "--") {
            line["comment"] = text " "
            token = text = ""
        }
        code = code substitute(token, line)
    }
    line["code"] = code text
    sub(/ +$/, "", line["code"])
}

# Returns a further line of a row.
function continued(text, line) {
    if (length(line["indent"] text) > WIDTH) fail(line["where"] ": the line is too long for C")
    return "\n" line["indent"] text
}

# Returns the lines of a row for one line of Lua, whose code is `c` in C. Readers of dlock.h get
# the comment and the names of the constants, but the server does not.
function annotated(c, line,    above, note) {
    if (line["comment"] != "") note = "/*" line["comment"] "*/"
    if (c == "") return note == "" ? "\n" : continued(note, line)
    if (line["constants"] != "") {
        if (note != "") above = continued(note, line)
        note = "/* " line["constants"] " */"
    }
    if (note == "") return continued(c, line)
    if (length(line["indent"] c "  " note) <= WIDTH) return above continued(c "  " note, line)
    return above continued(note, line) continued(c, line)
}

# Returns the file that this line includes, or "".
function included_by(line,    words, quoted) {
    if (line["code"] !~ /(^|[^a-z_])include *['(]/) return ""
    split(line["code"], quoted, "'")
    words = "include '" quoted[2] "'"
    if (quoted[2] ~ /\//) words = "local " name_of(quoted[2]) " = " words
    if (line["code"] != words) fail(line["where"] ": expected: " words)
    return quoted[2]
}

# Translates a file that another one includes. Returns the two bytes that stand for it in C:
# DLOCKI_INCLUDE_MARK, and the number of its row. A comment names the file.
function inclusion(file) {
    translate(file)
    return sprintf("DLOCKI_INCLUDE_MARK \"\\%03o\"  /* %s */", number_of(file), name_of(file))
}

# The scripts have the first rows, because FNR == 1 numbers them before any is translated.
function number_of(file) {
    if (!(file in numbers)) {
        if (rows == 255) fail("there are more than 255 files")
        files[numbers[file] = ++rows] = file
    }
    return numbers[file]
}

# Sets row[file] to the text of a file in C, and sent[file] to the text that the server gets.
function translate(file,    path, text, line, number, other, c, lines, lua) {
    if (file in sent) return
    path = folder file ".lua"
    if (macro_of(file) in taken) fail(path " includes itself, or its name is used twice")
    taken[macro_of(file)] = 1
    if (file !~ /\//) {
        lines = "\n    " inclusion(PRELUDE)
        lua = sent[PRELUDE]
    }
    while ((getline text <path) > 0) {
        line["where"] = path ":" (++number)
        # This line makes the file a valid module for luacheck, but would end the script.
        if (text == "return " name_of(file)) continue
        parse(text, line)
        c = line["code"]
        if ((other = included_by(line)) != "") {
            c = inclusion(other)
            lua = lua sent[other]
        } else if (c != "") {
            lua = lua c "\n"
            gsub(/\\/, "&&", c)
            c = "\"" c "\\n\""
        }
        lines = lines annotated(c, line)
    }
    if (!number) fail("cannot read " path)
    close(path)
    sub(/\n+$/, "", lines)
    row[file] = "   /* " path " */" lines "},"
    sent[file] = lua
}

function sha1_of(script,    path, command, sum) {
    path = work "/" script ".lua"
    printf "%s", sent[script] >path
    close(path)
    command = sha1 " <'" path "'"
    command | getline sum
    close(command)
    if (!match(sum, /^[0-9a-f]+/) || RLENGTH != 40) fail(sha1 " has failed")
    return substr(sum, 1, 40)
}

BEGIN {
    PRELUDE = "shared/prelude"
    WIDTH = 100
    print "/* Generated from src/scripts/ by `make header`. Do not edit. */"
    print "#pragma once\n"
    print "/* The Lua scripts. A comment in capitals names the constants whose values a line has. */"
    print "/* clang-format off */"
    print "#define DLOCKI_INCLUDE_MARK \"\\001\"   /* the next byte is the row of an included file */"
}

FILENAME ~ /[.]h$/ {
    if ($1 == "#define") constants[$2] = NF == 3 || $4 == "/*" ? $3 : "an expression"
    next
}

# The C code reads the replies with the same constants.
FILENAME ~ /constants[.]lua$/ {
    text = $0
    if (sub(/--/, "/*", text)) text = text " */"
    if ($2 == "=") {
        constants[$1] = NF == 3 || $4 == "--" ? $3 : "an expression"
        taken[macro_of($1)] = 1
        sub(/^[^=]*= *[^ ]+/, "", text)
        text = "#define " macro_of($1) " " ($3 ~ /^-/ ? "(" $3 ")" : $3) text
    }
    if (text == "") after_introduction = 1
    if (after_introduction) print text
    next
}

FNR == 1 {
    folder = FILENAME
    sub(/[^\/]*$/, "", folder)
    file = name_of(FILENAME)
    sub(/[.]lua$/, "", file)
    count = number_of(file)
}

END {
    if (failed) exit 1
    for (i = 1; i <= count; i++) translate(files[i])
    print ""
    for (i = 1; i <= count; i++) {
        print "#define " macro_of(files[i]) "_SHA1 \"" sha1_of(files[i]) "\""
        if (length(sent[files[i]]) > longest) longest = length(sent[files[i]])
    }
    print "#define DLOCKI_SCRIPT_MAX ((size_t)" longest ")   /* bytes of the longest script */"
    printf "\nenum dlocki_script_name {\n    DLOCKI_SCRIPT_NONE,"
    for (i = 1; i <= count; i++) {
        printf "%sDLOCKI_SCRIPT_%s,", (i % 3 ? " " : "\n    "), toupper(files[i])
    }
    print "\n    DLOCKI_SCRIPTS\n};\n"
    print "/* The scripts in that order, and then the files that they share. */"
    print "static const struct dlocki_script {\n    const char *sha1;"
    print "    const char *source;   /* without the files that it includes: see dlocki_lua_expand */"
    print "} dlocki_scripts[] = {{\"\", \"\"},"
    for (i = 1; i <= rows; i++) {
        print "\n  {" (i <= count ? macro_of(files[i]) "_SHA1" : "\"\"") "," row[files[i]]
    }
    print "};"
    print "/* clang-format on */"
}
