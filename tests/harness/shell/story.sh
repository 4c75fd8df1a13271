#!/bin/sh
# For a script in which each check depends on the ones before it. Read with ".".

. tests/harness/shell/checks.sh

summarize() {
    echo "$passed passed, $failed failed"
    [ "$failed" -eq 0 ]
}

end_here() {
    summarize
    exit
}

# require WHAT COMMAND...: a check without which the later checks would only wait in vain.
require() {
    failed_before=$failed
    check "$@"
    [ "$failed" -eq "$failed_before" ] || end_here
}
