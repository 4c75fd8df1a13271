#!/bin/sh
# The one rule for the numbers that the build's scripts take. They read this file with ".".
# Many programs stop reading at the first letter, and would take 2h for 2, or 1e6 for 1.

# whole_number NAME TEXT LEAST [MOST [UNIT]]: prints the number in plain digits, or says why not and
# fails. UNIT is a pattern for what may follow it. By default, the number must fit into an int.
whole_number() {
    NAME=$1 TEXT=$2 awk -v least="$3" -v most="${4:-2147483647}" -v unit="${5-}" '
        # Long numbers are compared as text, because awk would round them.
        function is_above(a, b) { return length(a) == length(b) ? (a "") > (b "") : a + 0 > b + 0 }
        BEGIN {
            number = tolower(ENVIRON["TEXT"])
            is_whole = number ~ ("^ *[-+]?[0-9]+([.]0*)? *" (unit ? "(" unit ")?" : "") " *$")
            is_negative = number ~ /^ *-0*[1-9]/
            sub(/^[-+ 0]*/, "", number)
            sub(/[^0-9].*/, "", number)
            number = is_negative ? "-" number : number == "" ? 0 : number

            is_in_range = number + 0 >= least + 0 && (is_negative || !is_above(number, most))
            if (is_whole && is_in_range) {
                print number
                exit
            }
            printf "%s takes a whole number from %s to %s, not \"%s\"\n", ENVIRON["NAME"], least,
                most, ENVIRON["TEXT"] >"/dev/stderr"
            exit 1
        }'
}

# whole_seconds NAME TEXT LEAST
whole_seconds() { whole_number "$1 (in seconds)" "$2" "$3" '' 's|secs?|seconds?'; }

# whole_seed NAME TEXT
whole_seed() { whole_number "$1" "$2" 0 18446744073709551615; }
