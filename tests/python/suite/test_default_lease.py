"""A lock that names no lease gets a longer one where the server has a replica."""
import dlock
from support import add_replica, running_server, until


def test_the_default_lease_is_30_s_without_a_replica(server, locks):
    with locks.acquire("key"):
        assert 10000 < int(server("pttl", "key")) <= 30000


def test_only_the_default_lease_grows_with_a_replica():
    with running_server() as master, running_server() as replica:
        add_replica(master, replica)
        with (dlock.Locks(master.url) as locks, locks.acquire("key"),
              locks.acquire("named", lease=30)):
            until(lambda: int(master("pttl", "key")) > 30000)
            assert int(master("pttl", "named")) <= 30000
