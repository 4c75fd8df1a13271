#!/bin/sh
# Compiles and runs the small programs in compile/, in the directory $place. Read with ".".

here=tests/building/compile
libraries=${HIREDIS_LIBS:--lhiredis}
TLS_LIBS=${TLS_LIBS:--lssl -lcrypto}
. tests/harness/shell/checks.sh

# compile FILE [FLAG]: makes FILE.o with $c or $cxx, their standards $c_std and $cxx_std and $flags,
# unless the same command has made it. Strict standards hide POSIX's names, so POSIX is asked for.
posix=-D_POSIX_C_SOURCE=200809L
compile() {
    mode=${2:--c}
    case $1 in
    *.cc) set -- "$1" "$cxx -std=$cxx_std $flags $mode" ;;
    *) set -- "$1" "$c -std=$c_std $posix $flags $mode" ;;
    esac
    ! grep -qsxF -- "$2" "$place/$1.made" || return 0
    rm -f "$place/$1.made"
    # shellcheck disable=SC2086 # flags are words
    $2 $HIREDIS_CFLAGS -I. -Wall -Wextra -Wpedantic -Werror -DDLOCKI_WARNINGS \
        -o "$place/$1.o" "$here/$1" && echo "$2" >"$place/$1.made"
}

# parses WHAT FILE: the compiler has nothing to warn of. It makes no code, which takes far longer.
parses() {
    said=$(compile "$2" -fsyntax-only 2>&1)
    verdict $? "$1, syntax only" "$said"
}

# works WHAT FILE...: they compile, link, run, and the program finds nothing wrong.
works() {
    what=$1
    shift
    objects=
    linker=$c
    for file; do
        case $file in *.cc) linker=$cxx ;; esac
        said=$(compile "$file" 2>&1)
        status=$?
        if [ $status -ne 0 ]; then
            verdict $status "$what" "$said"
            return
        fi
        objects="$objects $place/$file.o"
    done
    # shellcheck disable=SC2086 # objects and libraries are words
    said=$($linker -o "$place/program" $objects $libraries $threads 2>&1 && "$place/program" 2>&1)
    verdict $? "$what" "$said
(the exit status counts what was wrong)"
}

# refuses WHAT TEXT FILE: it does not compile, and the compiler repeats the header's text.
refuses() {
    if said=$(compile "$3" 2>&1); then
        verdict 1 "$1" 'it compiled'
    else
        echo "$said" | grep -q "error.*dlock.h.*$2"
        verdict $? "$1" "expected an error with the text: $2
$said"
    fi
}
