"""What a waiter costs while it waits."""
import asyncio
import contextlib
import ctypes
import threading
import time

import dlock
import pytest
from dlock import _long_waits, _waiting
from dlock._callers import Caller
from dlock._native import Handle
from support import PATIENCE, until


class LimitRecorder:
    def is_done(self):
        return False

    def wait(self, limit_ms):
        self.limit_ms = limit_ms
        return True


def step_ms():
    handle = LimitRecorder()
    _waiting.wait_for(handle)
    return handle.limit_ms


def test_only_the_main_thread_wakes_often(threads, monkeypatch):
    assert 500 <= threads.submit(step_ms).result() < 1000
    assert step_ms() == 50

    # As if another thread had been the first to import `threading`.
    monkeypatch.setattr(threading, "main_thread", threading.Thread)
    assert step_ms() == 50


def test_an_injected_exception_ends_a_wait(locks, server, threads):
    def wait():
        ids.append(ctypes.c_ulong(threading.get_ident()))
        locks.lock("key").acquire()

    ids = []
    with locks.acquire("key"):
        waiter = threads.submit(wait)
        until(lambda: server.waiters() == 1)
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ids[0], ctypes.py_object(ZeroDivisionError))
        pytest.raises(ZeroDivisionError, waiter.result, PATIENCE)
    until(server.is_free)


def test_a_reply_wakes_no_other_thread(locks, threads):
    handle = Handle(locks._factory())
    sleeper = threads.submit(handle.wait, -1)
    try:
        until(sleeper.running)
        for _ in range(200):
            locks.locked("key")
        assert not sleeper.done()
    finally:
        handle.abandon()
    assert sleeper.result(PATIENCE)


def test_a_close_wakes_each_of_many_threads(locks, server):
    with locks.acquire("key"):
        with dlock.Locks(server.url) as others:
            handles = [Handle(others._factory()) for _ in range(100)]
            sleepers = [threading.Thread(target=_waiting.sleep_until_done, args=[each], daemon=True)
                        for each in handles]
            for handle, sleeper in zip(handles, sleepers):
                handle.acquire(b"key", 1000 * PATIENCE, 30000, 1, None, 0, False, False)
                sleeper.start()
            until(lambda: server.waiters() == 100)

        until(lambda: not any(sleeper.is_alive() for sleeper in sleepers))


def test_long_waits_do_not_each_search_all_locks(locks, monkeypatch):
    def counted(function):
        return lambda *arguments: calls.append(function) or function(*arguments)

    async def read():
        return await asyncio.gather(*(locks.acquire_async(key, holders=dlock.SHARED)
                                      for _ in range(count)))

    async def check(waits):
        for wait in waits:
            wait.check()

    key = "searched"  # the Lock objects of earlier tests may still exist
    count, calls, owners = 50, [], len(dlock._locks._all_locks)
    readers = asyncio.run(read())
    waits = [_long_waits.LongWait(reader, False) for reader in readers]
    time.sleep(0.02)  # so that a coarse clock moves

    monkeypatch.setattr(_long_waits, "QUIET", 0)
    monkeypatch.setattr(Caller, "stops", counted(Caller.stops))
    monkeypatch.setattr(dlock._locks, "_alive", counted(dlock._locks._alive))
    asyncio.run(check(waits))
    for reader in readers:
        reader.release()

    assert 0 < len(calls) <= 1 + owners


def test_an_exit_stack_does_not_search_all_readers(locks, server, monkeypatch):
    mutex = locks.lock("key", holders=dlock.SHARED)
    monkeypatch.setattr(mutex._holds, "_all", lambda: pytest.fail("it has searched"))
    with contextlib.ExitStack() as stack:
        stack.enter_context(mutex)
    assert server.is_free()
