"""A server that is unreachable during a wait, or at the end of a block."""
import asyncio
import math
import time

import dlock
import pytest
from support import until


@pytest.fixture
def locks(own_server, threads):
    with dlock.Locks(own_server.url) as locks:
        yield locks
        if own_server.process.poll() is not None:
            own_server.start()  # or the close would wait for it


def in_a_block(locks, work):
    with locks.acquire("key", lease=1000):
        work()


def in_a_task(locks, work):
    async def main():
        async with locks.lock("key", lease=1000):
            work()

    asyncio.run(main())


@pytest.mark.parametrize("run", [in_a_block, in_a_task])
def test_finished_work_raises_nothing_and_is_released_later(locks, own_server, caplog, run):
    run(locks, own_server.stop)
    assert "'key' has ended, but dlock could not release" in caplog.text

    own_server.start()
    until(own_server.is_free)


def test_an_explicit_release_raises(locks, own_server):
    lock, mutex = locks.acquire("key"), locks.lock("other")
    mutex.acquire()
    own_server.stop()

    pytest.raises(dlock.Unreachable, lock.release)
    pytest.raises(dlock.Unreachable, mutex.release)


def test_a_lease_that_ends_in_the_outage_is_a_loss(locks, own_server):
    with pytest.raises(dlock.Lost), locks.acquire("key", lease=2, wait=math.inf) as lock:
        own_server.stop()
        until(lambda: not lock.held)


def test_an_expiry_that_the_library_has_yet_to_notice_is_a_loss(locks, own_server, monkeypatch):
    with pytest.raises(dlock.Lost), locks.acquire("key"):
        own_server.stop()
        monkeypatch.setattr(dlock.Lock, "held", False)  # as just after the process was paused


def test_only_a_wait_without_a_server_is_logged_once(locks, own_server, server, threads, caplog):
    def logged():
        return sorted(record.args[0] for record in caplog.records)

    def wait(locks, key):
        locks.acquire(key, wait=math.inf).release()

    async def wait_in_task():
        await (await locks.acquire_async("task", wait=math.inf)).release_async()

    with dlock.Locks(server.url) as healthy, healthy.acquire("busy"):
        threads.submit(wait, healthy, "busy")
        own_server("set", "queued", "another client's", "ex", "1000")
        threads.submit(wait, locks, "queued")
        until(lambda: own_server("exists", "{queued}:queue") == "1")

        began = time.monotonic()
        own_server.stop()
        threads.submit(wait, locks, "thread")
        threads.submit(asyncio.run, wait_in_task())
        until(logged)
        assert time.monotonic() - began > 9

        until(lambda: len(logged()) >= 3)
        time.sleep(1.2)
        assert logged() == ["'queued'", "'task'", "'thread'"] and own_server.socket in caplog.text
