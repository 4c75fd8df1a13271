#!/bin/sh
# Runs the recipes' samples for PostgreSQL and etcd. `make matrix` runs it, because both come from
# conda-forge: Debian's packages would start servers for the whole machine.
cd "$(dirname "$0")/../../.." || exit 1
. tests/harness/shell/checks.sh

postgresql=$(sh tools/packages/conda.sh postgresql 18.6) &&
    etcd=$(sh tools/packages/conda.sh etcd 3.4.16) || exit 1
PATH=${postgresql%/*}:${etcd%/*}:$PATH

sample() { # LANGUAGE
    sed -n '/^## When another lock is better/,$p' docs/recipes.md |
        awk -v language="$1" '/^```/ { on = $0 == "```" language; next } on'
}

# --- PostgreSQL

# It refuses to run as root. In a user namespace it sees another user, and keeps root's files.
as_user=
[ "$(id -u)" -ne 0 ] || as_user='unshare --map-user=1000 --map-group=1000'
export PGHOST="$work" PGDATA="$work/data" PGUSER=tests PGDATABASE=postgres
sql() { psql -X -q -A -t -v ON_ERROR_STOP=1 "$@"; }
has_locks() { is "$(sql -c "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'")" "$1"; }
# shellcheck disable=SC2086 # words
run 120 $as_user initdb --no-sync --auth=trust --username=tests
$as_user postgres -F -k "$work" -c listen_addresses= >>"$out" 2>&1 </dev/null &
server=$!
children=$server
check 'PostgreSQL starts' until_true 60 pg_isready -q
sql -c 'CREATE TABLE invoices (order_id BIGINT)'

# The first client stops before its COMMIT, so the second cannot see its row yet.
{
    sample sql | sed '$d'
    until_true 60 [ -e "$work/commit" ]
    sample sql | tail -n 1
} | sql >/dev/null &
first=$!
check 'PostgreSQL: the first client holds the lock' until_true 60 has_locks 1
sample sql | sql >/dev/null &
second=$!
check 'PostgreSQL: the second waits' until_true 60 has_locks 2
touch "$work/commit"
check 'PostgreSQL: both end well' eval "wait $first && wait $second"
check 'PostgreSQL: only one has written' is "$(sql -c 'SELECT count(*) FROM invoices')" 1
kill -s INT "$server"
wait "$server"

# --- etcd

sample sh >"$work/locked.sh"
cd "$work" || exit 1
cat >deploy.sh <<'END'
#!/bin/sh
echo begins >>log
until [ -e finish ]; do sleep 0.1; done
echo ends >>log
END
chmod +x deploy.sh

# etcd names a unix socket like a host and a port, in the working directory.
export ETCDCTL_ENDPOINTS=unix://client:0
peer=unix://peer:0
etcd --listen-client-urls $ETCDCTL_ENDPOINTS --advertise-client-urls $ETCDCTL_ENDPOINTS \
    --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer \
    >"$out" 2>&1 </dev/null &
children=$!
has_clients() { is "$(etcdctl get --prefix --keys-only deploy/ 2>&1 | grep -c ^deploy/)" "$1"; }
check 'etcd starts' until_true 60 eval 'etcdctl endpoint health >/dev/null 2>&1'
sh locked.sh &
first=$!
sh locked.sh &
second=$!
check 'etcd: one client holds the lock, and one waits' until_true 60 has_clients 2
touch finish
check 'etcd: both end well' eval "wait $first && wait $second"
check 'etcd: one after the other' is "$(xargs <log)" 'begins ends begins ends'

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
