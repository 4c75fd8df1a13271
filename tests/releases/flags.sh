#!/bin/sh
# Prints each flag of a released command that the current one does not take in the same way.
#
#     flags.sh COMMAND RELEASE     the status is 0 if there is none
#
# It reads the tables for getopt in the release's folder, because --help omits some spellings.
# No call here has a key, so none connects to a server.

dlock=$1
tables=$(find "$2" -name arguments.c -type f -exec cat {} +)
status=0

# Both print a line for each flag. A colon follows a flag that has a value.
short_flags() {
    echo "$tables" | sed -n 's/.* letters\[\] = "\(.*\)";/\1/p' | grep -oE '[A-Za-z]:?' |
        sed 's/^/-/'
}
long_flags() {
    echo "$tables" | sed -n 's/.*{"\(.*\)", no_argument,.*/--\1/p
        s/.*{"\(.*\)", required_argument,.*/--\1:/p'
}

# answers ARGUMENT PATTERN
answers() { "$dlock" "$1" 2>&1 | grep -qE -- "$2"; }

is_taken() {
    case $1 in
    *:) answers "${1%:}" "${1%:} needs a value" ;;
    --*) answers "$1=x" "$1 takes no value" ;;
    *) ! answers "$1" "$1 (is not an option|needs a value)" ;;
    esac
}

complain() { echo "$1" && status=1; }

[ -n "$(short_flags)" ] || complain "$2 has no table of short flags"
[ -n "$(long_flags)" ] || complain "$2 has no table of long flags"
! is_taken -% || complain 'an unknown flag is not recognized as one'
for flag in $(short_flags) $(long_flags); do
    is_taken "$flag" || complain "${flag%:} is gone, or has gained or lost its value"
done
exit $status
