#!/bin/sh
# LeakSanitizer needs ptrace. If a sandbox forbids that call, even a correct program fails at its
# exit. Scripts read this file with ".".

# Does the output on standard input show that failure?
leak_check_has_failed() { grep -q 'LeakSanitizer has encountered a fatal error'; }

# drop_broken_leak_check FUZZER: turns the check off, and says so, if it fails without any input.
drop_broken_leak_check() {
    "$1" -help=1 2>&1 </dev/null | leak_check_has_failed || return 0
    echo 'leaks are not checked: LeakSanitizer needs ptrace, which fails here'
    export LSAN_OPTIONS="${LSAN_OPTIONS:+$LSAN_OPTIONS:}detect_leaks=0"
}
