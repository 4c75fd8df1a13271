"""A `with` on a Mutex that ends in another thread or task than it began in."""
import asyncio
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import dlock
import pytest
from support import PATIENCE, until


def directly(mutex):
    with mutex as lock:
        while True:
            yield lock


def through_a_stack(mutex):
    with contextlib.ExitStack() as stack:
        lock = stack.enter_context(mutex)
        while True:
            yield lock


@contextlib.contextmanager
def guard(mutex):
    with mutex as lock:
        yield lock


def through_a_guard(mutex):
    with guard(mutex) as lock:
        while True:
            yield lock


@pytest.mark.parametrize("stream", [directly, through_a_stack, through_a_guard])
def test_a_generator_releases_its_own_seat(locks, stream):
    seats = locks.lock("key", holders=3, wait=0)
    first, second = stream(seats), stream(seats)

    with ThreadPoolExecutor(1) as pool:
        first_lock, second_lock = pool.map(next, [first, second])
        with seats as mine:
            first.close()
            assert (first_lock.held, second_lock.held, mine.held) == (False, True, True)
        second.close()
    assert not seats.locked()


def test_a_context_manager_may_end_in_another_thread(locks, threads):
    seats = locks.lock("key", holders=2)
    manager = guard(seats)
    lock = threads.submit(manager.__enter__).result()

    with seats as mine:
        manager.__exit__(None, None, None)
        assert mine.held and not lock.held


def test_a_lost_generator_leaves_the_lock_of_the_thread_that_closes_it(locks, server, threads):
    mutex = locks.lock("key")
    stream = directly(mutex)
    threads.submit(next, stream).result()
    server("del", "key")

    with mutex as mine:
        pytest.raises(dlock.Lost, stream.close)
        assert mine.held


def test_the_generator_is_the_holder(locks):
    def answers():
        with mutex:
            while True:
                yield mutex.held

    mutex = locks.lock("key")
    stream = answers()
    with ThreadPoolExecutor(1) as pool:
        assert pool.submit(next, stream).result() and next(stream)
        assert not pool.submit(lambda: mutex.held).result()
    stream.close()


def test_the_thread_of_a_pool_waits_for_a_generator_that_it_began(locks, server):
    mutex = locks.lock("key", wait=PATIENCE)
    first, second = directly(mutex), directly(mutex)

    with ThreadPoolExecutor(1) as pool:
        pool.submit(next, first).result()
        waiting = pool.submit(next, second)
        until(lambda: waiting.done() or server.waiters() == 1)
        first.close()
        assert waiting.result().held
    second.close()


def test_a_consumer_does_not_wait_for_its_own_generator(locks):
    mutex = locks.lock("key", wait=0)
    condition = threading.Condition(mutex)
    with contextlib.closing(directly(condition)) as stream:
        next(stream)
        pytest.raises(RuntimeError, mutex.acquire).match("not reentrant")
        assert not condition.wait(0)
    assert not mutex.locked()


def test_a_context_manager_acquires_for_its_caller(locks, threads):
    def nest():
        with guard(mutex):
            assert mutex.held
            with pytest.raises(RuntimeError, match="not reentrant"), guard(mutex):
                pass

    mutex = locks.lock("key", wait=0)
    threads.submit(nest).result()


def test_streams_that_asyncio_closes_free_their_seats(locks, server):
    async def direct():
        async with seats:
            yield

    async def stacked():
        async with contextlib.AsyncExitStack() as stack:
            await stack.enter_async_context(seats)
            yield

    async def begin(stream):
        await stream.__anext__()
        return stream

    async def main():
        streams = await asyncio.gather(begin(direct()), begin(stacked()), begin(stacked()))
        streams.clear()
        await asyncio.sleep(0)  # the loop drops the finished tasks
        await asyncio.to_thread(until, server.is_free)

    seats = locks.lock("key", holders=3)
    asyncio.run(main())


def test_tasks_do_not_share_the_generator_that_runs_their_loop(locks):
    async def work():
        async with mutex:
            await asyncio.sleep(0)

    async def main():
        async with mutex:
            other = asyncio.create_task(work())
            await asyncio.sleep(0)
        await other

    def results():
        yield asyncio.run(main())

    mutex = locks.lock("key", wait=PATIENCE)
    list(results())


def test_a_block_may_outlive_the_generator_that_entered_it(locks, threads):
    def enter(stack):
        yield stack.enter_context(seats)

    def work():
        with contextlib.ExitStack() as stack:
            [lock] = enter(stack)
        return lock

    seats = locks.lock("key", holders=2)
    with contextlib.ExitStack() as stack:
        [mine] = enter(stack)
        assert not threads.submit(work).result().held and mine.held

    with contextlib.ExitStack() as stack:
        list(stack.enter_context(mutex) for mutex in [seats])
        assert seats.held
