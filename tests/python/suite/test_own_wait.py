"""A thread, task or greenlet that waits for a lock that it holds itself."""
import asyncio
import contextlib
import logging
import threading

import dlock
import pytest
from dlock import _long_waits
from support import PATIENCE


def end_waits_after_two_checks(monkeypatch, quiet):
    check, checks = _long_waits.LongWait.check, []

    def tick(wait):
        is_queued = getattr(wait._lock._locks.inspect("key"), "waiters", 0)
        if is_queued:  # on a slow machine, a free lock has checks too
            checks.append(check(wait))
        if len(checks) == 2:
            raise TimeoutError

    monkeypatch.setattr(_long_waits, "QUIET", quiet)
    monkeypatch.setattr(_long_waits.LongWait, "check", tick)
    monkeypatch.setattr(dlock._waiting, "_TICK", 0.01)


@pytest.fixture
def logged(locks, monkeypatch, caplog):
    """Returns the lines that a wait logs in two checks."""
    def logged(work):
        end_waits_after_two_checks(monkeypatch, 0)
        with pytest.raises(TimeoutError):
            result = work(locks)
            if asyncio.iscoroutine(result):
                asyncio.run(result)
        return [record.getMessage() for record in caplog.get_records("call")]

    return logged


def second_mutex(locks):
    with locks.lock("key"), locks.lock("key"):
        pass


def second_locks_object(locks):
    with locks.acquire("key"), dlock.Locks(locks._url()) as others:
        others.acquire("key", wait=PATIENCE)


def reader_that_wants_to_write(locks):
    with locks.lock("key", holders=dlock.SHARED), locks.lock("key"):
        pass


def all_seats(locks):
    with contextlib.ExitStack() as stack:
        for _ in range(3):
            stack.enter_context(locks.lock("key", holders=2))


def several_keys(locks):
    with locks.acquire_all(["key", "z"]):
        locks.acquire_all(["a", "key"], wait=PATIENCE)


async def second_mutex_in_a_task(locks):
    async with locks.lock("key"), locks.lock("key"):
        pass


def loop_inside_the_block(locks):
    with locks.acquire("key"):
        asyncio.run(locks.acquire_async("key", wait=PATIENCE))


async def plain_with_around_await(locks):
    async def handle():
        with mutex:
            await asyncio.Event().wait()

    mutex = locks.lock("key")
    await asyncio.gather(handle(), handle())


async def plain_with_beside_a_task(locks):
    async with await asyncio.create_task(locks.acquire_async("key")):
        locks.acquire("key", wait=PATIENCE)


@pytest.mark.parametrize("work", [
    second_mutex, second_locks_object, reader_that_wants_to_write, all_seats, several_keys,
    second_mutex_in_a_task, loop_inside_the_block, plain_with_around_await,
    plain_with_beside_a_task,
])
def test_one_line_names_the_key_and_the_cure(logged, work):
    [line] = logged(work)
    assert "'key'" in line and "not reentrant" in line
    assert ("async with" in line) == work.__name__.startswith("plain_with")


def in_a_thread_that_ends(function):
    results = []
    thread = threading.Thread(target=lambda: results.append(function()))
    thread.start()
    thread.join()
    return results[0]


def another_thread(locks):
    released = locks.acquire("key")
    released.release()
    with locks.acquire("other"), in_a_thread_that_ends(lambda: locks.acquire("key")):
        locks.acquire("key", wait=PATIENCE)


def one_of_two_seats(locks):
    with in_a_thread_that_ends(lambda: locks.acquire("key", holders=2)):
        with locks.lock("key", holders=2), locks.lock("key", holders=2):
            pass


def another_database(locks):
    with dlock.Locks(locks._url() + "&db=1") as others, others.acquire("key"):
        another_thread(locks)


async def another_task(locks):
    async with locks.lock("key"):
        await asyncio.create_task(locks.acquire_async("key", wait=PATIENCE))


@pytest.mark.parametrize("work", [another_thread, one_of_two_seats, another_database, another_task])
def test_a_wait_for_another_holder_logs_nothing(logged, work):
    assert logged(work) == []


def test_a_short_wait_logs_nothing(locks, caplog, monkeypatch):
    end_waits_after_two_checks(monkeypatch, 10 * PATIENCE)
    pytest.raises(TimeoutError, second_mutex, locks)
    assert caplog.records == []


def test_the_wait_goes_on(locks, threads, monkeypatch):
    monkeypatch.setattr(_long_waits, "QUIET", 0)
    first = locks.acquire("key")
    monkeypatch.setattr(logging.getLogger("dlock"), "warning",
                        lambda *_: threads.submit(first.release))
    locks.acquire("key", wait=PATIENCE).release()
