#!/bin/sh
# A command with many kinds of descendants, and the events that must end them. A test reads this
# file with "." after command.sh.
# shellcheck disable=SC2016,SC2034,SC2154

# Each case has a directory, $TMPDIR. Its processes run only until the file "go" is removed, in
# case dlock fails to end them. "hidden" ignores TERM: if it exited right after a fork, it would
# leave an orphan without DLOCK_OWNER, which a guard that cannot adopt orphans is known to miss.
cat >"$work/worker" <<'END'
case $1 in
    deaf | forks | hidden | hops) trap '' TERM ;;
    *) trap 'echo "$1" >>terms; exit' TERM ;;
esac
echo $$ >"$1.pid"
echo "$1" >>ready
case $1 in
    stopped) kill -s STOP $$ ;;
    forks) while [ -e go ]; do (setsid sleep 0.5 &); sleep 0.02; done ;;
    hops) exec sh "$work/hop" ;;
esac
while [ -e go ]; do sleep 1 & wait; done
END
echo '[ ! -e go ] || { setsid sh "$0" & }' >"$work/hop"
cat >"$work/family" <<'END'
cd "$TMPDIR" && : >go && exec 9>alive && flock 9 || exit
ln -s /bin/sh 'a) Z 1 (b'
for kind; do
    case $kind in
        timeout) timeout 600 sh "$work/worker" "$kind" & ;;
        orphan) (env -i PATH="$PATH" setsid sh "$work/worker" "$kind" &) ;;
        daemon) (setsid sh "$work/worker" "$kind" &) ;;
        hidden) env -i PATH="$PATH" setsid sh "$work/worker" "$kind" & ;;
        job) set -m; sh "$work/worker" "$kind" & set +m ;;
        named) setsid './a) Z 1 (b' "$work/worker" "$kind" & ;;
        *) setsid sh "$work/worker" "$kind" & ;;
    esac
done
exec sh "$work/worker" command
END
polite='job named orphan session stopped timeout'
stubborn='deaf forks hops orphan'

# family KINDS DLOCK...: runs one worker of each kind under a new lock.
family() {
    kinds=$1
    shift
    rm -f "$work"/h*/go
    key=family$homes
    # shellcheck disable=SC2086 # words
    start "$@" "$key" bash "$work/family" $kinds
    until_true 60 all_are_in ready || verdict 1 'the workers start' "$(cat "$out")"
    case $kinds in *stopped*)
        until_true 60 grep -q '^State:.T' "/proc/$(cat "$home/stopped.pid")/status" ;;
    esac
}
all_are_in() {
    is "$(sort -u "$home/$1" 2>/dev/null | xargs)" "$(echo "command $kinds" | xargs)"
}
none_is_left() { flock -n "$home/alive" true; }

# Each of these returns when no descendant may be left.
lock_broken() { "$dlock" break "$key" && ends && is "$status" 75; }
dlock_terminated() { end TERM && free; }
dlock_killed() { end KILL && until_true 20 none_is_left; }
group_killed() { kill -s KILL -- "-$running" && ends && until_true 20 none_is_left; }
guard_stopped() { kill -s STOP "$(guard)"; }
