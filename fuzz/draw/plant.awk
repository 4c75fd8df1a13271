# Plants small faults at random places of C files, for fuzz/draw.sh. Run it in a copy:
#
#     awk -v first=1 -v last=40 -f plant.awk FILE...
#
# A place is a comparison, a "+ 1" or a check for NULL in the body of a function. All places are
# numbered in the order of a hash of their text, so two ranges have no place in common. A fault is
# active if fuzz_fault(NUMBER) says so. Prints "NUMBER FILE:LINE OLD -> NEW" for each.

BEGIN {
    count = split("< <= <= < > >= >= > == != != ==", words, " ")
    for (i = 1; i < count; i += 2) changed[words[i]] = words[i + 1]

    split("&& || ? : , ; { } = += -= |= &= ^ | return", words, " ")
    for (i in words) ends_operand[words[i]] = 1

    nesting["("] = nesting["["] = 1
    nesting[")"] = nesting["]"] = -1
    for (i = 1; i < 256; i++) code[sprintf("%c", i)] = i
}

# --- reading: token[n], and in gap[n] the blanks, comments and directives before it

function gap_length(text) {
    if (in_comment || text ~ /^\/\*/) {
        in_comment = !index(text, "*/")
        return in_comment ? length(text) : index(text, "*/") + 1
    }
    return match(text, /^ +/) ? RLENGTH : 0
}

function token_length(text) {
    if (match(text, /^([A-Za-z0-9_]+|"([^"\\]|\\.)*"|'([^'\\]|\\.)*')/)) return RLENGTH
    return match(text, /^(->|\+\+|--|&&|\|\||<<=?|>>=?|[-+<>=!|&]=)/) ? RLENGTH : 1
}

function read_tokens(text,    size) {
    for (; text != ""; text = substr(text, size + 1)) {
        size = gap_length(text)
        if (size > 0) {
            tail[FILENAME] = tail[FILENAME] substr(text, 1, size)
            continue
        }

        size = token_length(text)
        token[++tokens] = substr(text, 1, size)
        gap[tokens] = tail[FILENAME]
        tail[FILENAME] = ""
        file[tokens] = FILENAME
        line[tokens] = FNR

        # A constant cannot be switched at run time.
        if (token[tokens] ~ /^(static|enum|case)$/) is_constant = 1
        if (token[tokens] == ";" || $0 == "{") is_constant = 0
        if (in_body && !is_constant) source[tokens] = $0
    }
}

/^[{]$/ { in_body = 1 }
/^[}]/ { in_body = 0 }
/^#/ || in_directive {
    in_directive = /\\$/
    tail[FILENAME] = tail[FILENAME] $0 "\n"
    next
}
{
    read_tokens($0)
    tail[FILENAME] = tail[FILENAME] "\n"
}

# --- places

# Returns the outermost token of the operand to the left (step -1) or the right (step 1) of `at`.
function operand_end(at, step,    depth, next_token) {
    for (;; at += step) {
        next_token = token[at + step]
        if (next_token in nesting) depth += step * nesting[next_token]
        if (depth < 0) return at
        if (depth == 0 && (next_token in ends_operand || next_token in changed)) return at
    }
}

# Is the token in the brackets of a declaration, such as "char text[MAX + 1]"?
function is_in_array_size(at) {
    at = operand_end(at, -1) - 1
    if (token[at] != "[") return 0

    for (at -= 2; token[at] == "*" && gap[at + 1] == ""; at--) continue
    return token[at] ~ /^[a-z]/ && token[at] != "return"
}

function is_place(at) {
    if (token[at] == "+") return token[at + 1] == "1" && !is_in_array_size(at)
    if (!(token[at] in changed)) return 0

    # In a chain of comparisons, operand_end would need their precedence.
    return !(token[operand_end(at, -1) - 1] in changed || token[operand_end(at, 1) + 1] in changed)
}

# The same in every awk, which rand() is not. The square scatters the places of one line.
function hash(text,    i, sum) {
    for (i = 1; i <= length(text); i++) {
        sum = (sum * sum + 48271 * code[substr(text, i, 1)] + i) % 67108859
    }
    return sum
}

# Removes the place with the lowest hash, and returns it; 0 if none is left.
function next_place(    at, best) {
    for (at in order) {
        if (!best || order[at] < order[best]) best = at
    }
    delete order[best]
    return best + 0
}

# --- planting

function text_of(from, to,    text) {
    for (text = token[from]; from++ < to;) text = text (gap[from] == "" ? "" : " ") token[from]
    return text
}

function plant(at, number,    from, to, left, faulty, shown) {
    from = operand_end(at, -1)
    to = operand_end(at, 1)
    left = text_of(from, at - 1)
    printf "%d %s:%d ", number, file[at], line[at]

    if (token[at] == "+") {
        before[at + 1] = "(fuzz_fault(" number ") ? 0 : "
        after[at + 1] = ")" after[at + 1]
        print left " + 1  ->  + 0"
        return
    }

    shown = changed[token[at]]
    faulty = left " " shown " " text_of(at + 1, to)
    if (token[at + 1] == "NULL") {
        shown = token[at] == "!=" ? "true" : "false"
        faulty = "((void)(" left "), " (shown == "true") ")"
    }
    before[from] = "(fuzz_fault(" number ") ? " faulty " : "
    after[to] = after[to] ")"
    print text_of(from, to) "  ->  " shown
}

END {
    for (at = 1; at <= tokens; at++) {
        if (!(at in source) || !is_place(at)) continue
        name = file[at] source[at]
        order[at] = hash(++seen[name] name) + at / (tokens + 1)   # the fraction breaks ties
    }

    for (number = 1; number <= last && (at = next_place()); number++) {
        if (number >= first) plant(at, number)
    }

    for (at = 1; at <= tokens; at++) {
        printf "%s", gap[at] before[at] token[at] after[at] > file[at]
        if (file[at + 1] != file[at]) {
            printf "%s", tail[file[at]] > file[at]
            close(file[at])
        }
    }
}
