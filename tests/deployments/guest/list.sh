#!/bin/bash
# Lists the checks of a part that has been read with ".".

# Prints their names in the file's order, or only $CHECK. It asks bash for its functions, because a
# pattern for the file's lines would silently miss a check that is written in another way.
checks() (
    shopt -s extdebug # so that declare prints a function's line
    for name in $(compgen -A function check_); do
        [[ -n ${CHECK-} && $name != "check_$CHECK" ]] || declare -F "$name"
    done | sort -k 2n | sed 's/^check_//; s/ .*//'
)
