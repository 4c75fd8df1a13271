#!/bin/sh
# One dlock inside another, for a test that reads this file with "." after command.sh.
# shellcheck disable=SC2016,SC2034,SC2086,SC2154

# Prints the variables of the lock, and then runs its arguments.
show=$work/show
cat >"$show" <<'END'
#!/bin/sh
echo "$DLOCK_REDIS_KEY ${DLOCK_FENCE-none} ${DLOCK_SEAT-none} ${DLOCK_IF_HELD:+if-held}" \
    "$(echo "$DLOCK_OWNER" | cut -c "1-${owner_length-36}")"
exec "$@"
END
chmod +x "$show"

# nests OUTER INNER: each has the arguments of one dlock, up to its command.
nests() { run 60 "$dlock" $1 "$show" "$dlock" $2 "$show"; }
has_reentered() { is "$status $(wc -l <"$out") $(uniq "$out" | wc -l)" '0 2 1'; }
has_own_lock() { is "$status $(awk '{ print $NF }' "$out" | uniq | wc -l)" '0 2'; }

# reports_wait OUTER INNER [ADVICE]: for the key k. The inner dlock goes on waiting.
reports_wait() {
    start "$dlock" $1 k "$dlock" $2 k true
    until_true 30 says 'an enclosing dlock' && ! has_ended &&
        says_only "dlock: waiting for k, which an enclosing dlock holds${3-}"
    reported=$?
    end TERM
    return $reported
}
advice='; --reenter would run at once'

# For a cluster or a quorum. The servers of a quorum agree only on the first half of an owner.
check_nesting() {
    export owner_length=20
    nests a "b $dlock --reenter -n a"
    check '--reenter: runs under the enclosing lock' has_reentered
    check 'a wait for an enclosing dlock is reported' reports_wait '' '' "$advice"
    check 'so it is with --no-scripts' reports_wait '' --no-scripts
}
