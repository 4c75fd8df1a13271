"""The argument `on_lost`."""
import asyncio
import queue
import sys
import threading

import dlock
import pytest
from support import PATIENCE, until

SHORT = {"lease": 3, "wait": PATIENCE}


def watchers():
    return [thread for thread in threading.enumerate() if thread.name == "dlock on_lost"]


def test_it_runs_once_with_the_lock(locks, server):
    losses = []
    with pytest.raises(dlock.Lost), locks.lock("key", on_lost=losses.append, **SHORT) as lock:
        server("del", "key")
        until(lambda: not watchers())
    assert losses == [lock]


def test_the_thread_ends_with_the_lock(locks, server):
    losses = []
    with locks.acquire("key"):
        assert not watchers()

    with locks.acquire("key", on_lost=losses.append) as released:
        assert watchers()
    dropped = locks.acquire("dropped", on_lost=losses.append)
    with pytest.warns(RuntimeWarning, match="was released"):
        del dropped
    until(lambda: not watchers())

    closed = locks.acquire("key", on_lost=losses.append)
    locks.close()
    until(lambda: not watchers())
    assert not (losses or released.held or closed.held)


def test_a_slow_one_delays_nothing(locks, server):
    def block(lock):
        losses.put(lock)
        finish.wait(PATIENCE)

    losses, finish = queue.Queue(), threading.Event()
    with locks.acquire("renewed", lease=5) as renewed:
        lost = {locks.acquire(key, on_lost=block, **SHORT) for key in ("a", "b")}
        server("del", "a", "b")
        assert {losses.get(timeout=PATIENCE / 2) for _ in lost} == lost

        before = int(server("pexpiretime", "renewed"))
        until(lambda: int(server("pexpiretime", "renewed")) > before)
        for lock in lost:
            pytest.raises(dlock.Lost, lock.release)
        assert renewed.held
    finish.set()
    until(lambda: not watchers())


def test_its_exception_is_logged(locks, server, caplog):
    with pytest.raises(dlock.Lost), locks.acquire("key", on_lost=sys.exit, **SHORT):
        server("del", "key")
        until(lambda: not watchers())
    assert "on_lost has failed for the lock 'key'" in caplog.text and "SystemExit" in caplog.text


def test_it_runs_in_the_event_loop(locks, server, caplog):
    async def lead():
        def stop(lock):
            loops.append(asyncio.get_running_loop())
            task.cancel()
            raise KeyError

        task, loops = asyncio.current_task(), []
        with pytest.raises(asyncio.CancelledError):
            async with locks.acquire_async("key", on_lost=stop, **SHORT):
                assert not watchers()
                server("del", "key")
                await asyncio.sleep(PATIENCE)
        await asyncio.sleep(0.01)
        assert loops == [asyncio.get_running_loop()]

    asyncio.run(lead())
    assert "on_lost has failed" in caplog.text


def test_it_cancels_no_task_after_the_block(locks, server):
    async def work():
        task = asyncio.current_task()
        with pytest.raises(dlock.Lost):
            async with locks.lock("key", on_lost=lambda _: task.cancel(), **SHORT) as lock:
                server("del", "key")
                until(lambda: not lock.held)
        await asyncio.sleep(0.01)

    asyncio.run(work())


def test_a_lock_may_outlive_its_loop(locks, server):
    lock = asyncio.run(locks.acquire_async("key", on_lost=print, **SHORT))
    assert lock.held

    server("del", "key")
    until(lambda: not lock.held)
    pytest.raises(dlock.Lost, lock.release)
