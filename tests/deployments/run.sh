#!/bin/sh
# Runs each part of parts/ in a fresh guest, and counts the verdicts that guest/main.sh prints.
#
#     run.sh [PART...]     DLOCK_TEST=NAME runs only the check of that name

cd "$(dirname "$0")/../.." || exit 1
. tests/harness/shell/load.sh

HERE=tests/deployments
GUEST=build/deployments
ALL_PARTS='systemd docker deployment cronjob'
SECONDS_FOR_A_PART=1800 # only against hanging

passed=0
failed=0
qemu=

refuse() {
    echo "run.sh: $*" >&2
    exit 2
}

has_chosen_check() {
    [ -z "$DLOCK_TEST" ] || grep -qF "check_$DLOCK_TEST() {" "$HERE/parts/$1.sh"
}

tidy() {
    trap '' INT TERM HUP
    [ -z "$qemu" ] || { kill "$qemu" && wait "$qemu"; } 2>/dev/null
    rm -rf "$work"
}

# The guest's clock counts instructions and skips idle time, so a busy host makes a check slower,
# but not late. The guest's writes go to a file that QEMU has already unlinked.
start_guest() {
    kernel_options='root=/dev/vda console=ttyS0 quiet mitigations=off apparmor=0
        cryptomgr.notests no_timer_check tsc=reliable nowatchdog'
    TMPDIR=$work timeout --foreground "$(stretched $SECONDS_FOR_A_PART)" qemu-system-x86_64 \
        -nodefaults -display none -nic none -machine q35,smm=off,sata=off -m 2048 \
        -accel tcg -cpu qemu64,+rdrand -icount shift=0,sleep=off -rtc clock=vm \
        -kernel $GUEST/kernel -initrd $GUEST/initrd \
        -append "$(echo "$kernel_options" | xargs) PART=$1 CHECK=$DLOCK_TEST" \
        -snapshot -drive file=$GUEST/disk,format=raw,if=virtio \
        -drive file="$work/files.tar",format=raw,if=virtio \
        -serial file:"$work/console" -serial stdio </dev/null >"$work/lines" 2>"$work/errors" &
    qemu=$!
}

count_verdicts() {
    is_complete=
    while IFS= read -r line; do
        line=${line%"$(printf '\r')"}
        case $line in
        'ok - '*) passed=$((passed + 1)) ;;
        'not ok - '*) failed=$((failed + 1)) ;;
        'end of part') is_complete=1 && continue ;;
        esac
        printf '%s\n' "$line"
    done <"$work/lines"
}

report_early_end() { # PART STATUS
    failed=$((failed + 1))
    if [ "$2" -eq 124 ]; then
        echo "not ok - $1: the guest has run out of time"
    else
        echo "not ok - $1: the guest has stopped early, and QEMU's status is $2"
    fi
    tail -q -n 15 "$work/errors" "$work/console" | sed 's/^/    | /'
}

run_part() {
    began=$(date +%s)
    echo "# $1: booting"
    start_guest "$1"
    count_verdicts
    wait "$qemu"
    status=$?
    qemu=
    [ "$is_complete" ] || report_early_end "$1" "$status"
    echo "# $1 took $(($(date +%s) - began)) s"
}

parts=${*:-$ALL_PARTS}
chosen=
for part in $parts; do
    [ -f "$HERE/parts/$part.sh" ] || refuse "there is no part '$part'; the parts are: $ALL_PARTS"
    ! has_chosen_check "$part" || chosen="$chosen $part"
done
[ "$chosen" ] || refuse "these parts have no check '$DLOCK_TEST'"

work=$(mktemp -d) || exit 2
trap tidy EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

mkfifo "$work/lines" || exit 2
tar -cf "$work/files.tar" $HERE build/release/dlock docs/containers.md examples/leader.service ||
    exit 2
for part in $chosen; do
    run_part "$part"
done

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
