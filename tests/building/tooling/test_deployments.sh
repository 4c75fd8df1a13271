#!/bin/sh
# `make test-deployments` runs each check of a part, however it is written. This boots no guest.
# shellcheck disable=SC2016 # the inner shell expands these

cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh

# checks_of FILE [CHOSEN]
checks_of() {
    CHECK=${2-} bash -c '. tests/deployments/guest/list.sh && . "$0" && checks' "$1" | xargs
}

cat >"$work/part" <<'END'
check_plain() {
    true
}
check_after_60_s() { true; }
not_a_check_at_all() { true; }
function check_TERM {
    true
}
END
check 'a name may have a digit or a capital' is "$(checks_of "$work/part")" 'plain after_60_s TERM'
check 'one check can be chosen' is "$(checks_of "$work/part" TERM)" TERM

# Of two checks with one name, only the second would run.
for part in tests/deployments/parts/*.sh; do
    check "$part: all its checks run" \
        is "$(checks_of "$part")" "$(sed -n 's/^check_\([^ (]*\).*/\1/p' "$part" | xargs)"
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
