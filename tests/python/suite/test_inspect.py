"""Who holds a lock."""
import asyncio
import dataclasses
import math
import pickle

import dlock
import pytest
from support import PATIENCE, until


@pytest.fixture(params=["thread", "task"])
def inspect(request):
    if request.param == "thread":
        return dlock.Locks.inspect
    return lambda locks, key: asyncio.run(locks.inspect_async(key))


def test_it_describes_the_holder_but_not_its_owner(locks, server, threads, inspect):
    with locks.acquire("key", label="backup", lease=1000) as lock:
        waiters = [threads.submit(lambda: locks.acquire("key", wait=PATIENCE).release())
                   for _ in range(2)]
        until(lambda: server.waiters() == 2)
        info = inspect(locks, b"key")

    assert dataclasses.asdict(info) == {
        "label": "backup", "holders": 1, "waiters": 2, "fence": lock.fence,
        "expires_in": pytest.approx(1000, abs=PATIENCE),
    }
    assert pickle.loads(pickle.dumps(info)) == info and type(info).__module__ == "dlock"
    pytest.raises(AttributeError, setattr, info, "fence", 0)

    for waiter in waiters:
        waiter.result()
    assert inspect(locks, "key") is None


@pytest.mark.parametrize("holders", [3, dlock.SHARED])
def test_it_counts_seats_and_readers(locks, holders):
    with locks.acquire("key", holders=holders, label="a"), locks.acquire("key", holders=holders):
        info = locks.inspect("key")
    assert (info.holders, info.label) == (2, None)


def test_a_key_of_another_library_may_never_expire(locks, server):
    server("set", "key", "secret")
    assert locks.inspect("key") == dlock.Info(None, 1, 0, 0, math.inf)


def test_its_errors_are_those_of_locked(locks, server, inspect):
    pytest.raises(TypeError, inspect, locks, 1)
    pytest.raises(ValueError, inspect, locks, "")
    pytest.raises(dlock.Unreachable, inspect, dlock.Locks(f"unix://{server.folder}/none"), "key")

    plain = dlock.Locks(server.url, no_scripts=True)
    pytest.raises(dlock.Error, inspect, plain, "key").match(r"inspect\(\) needs scripts")

    locks.close()
    pytest.raises(dlock.Closed, inspect, locks, "key")
