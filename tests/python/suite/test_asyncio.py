"""Tasks and event loops."""
import asyncio
import fcntl
import itertools
import math
import os
import sys
import warnings

import dlock
import pytest
from support import PATIENCE, until


@pytest.fixture
def loop():
    loop = asyncio.new_event_loop()
    loop.set_exception_handler(lambda *_: None)
    yield loop
    loop.close()


def start(loop, awaitable):
    task = asyncio.ensure_future(awaitable, loop=loop)
    loop.run_until_complete(asyncio.sleep(0))
    return task


def finish(loop, awaitable):
    return loop.run_until_complete(asyncio.wait_for(awaitable, PATIENCE))


def test_5000_tasks_wait_with_1024_descriptors(server):
    assert server.run("""
        import asyncio, resource
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
        mutex, fences = locks.lock("key", lease=300), []

        async def work():
            async with mutex as lock:
                await asyncio.sleep(0)
                fences.append(lock.fence)

        async def main():
            async with mutex:
                tasks = asyncio.gather(*(work() for _ in range(5000)))
                await asyncio.to_thread(until, lambda: server.waiters() == 5000)
            await tasks

        asyncio.run(main())
        assert len(fences) == 5000 and fences == sorted(set(fences))
    """) == ""


def test_an_acquire_can_be_a_task(locks, server, loop):
    with finish(loop, loop.create_task(locks.acquire_async("key"))) as lock:
        assert lock.held

    task = loop.create_task(locks.acquire_async("key"))
    task.cancel()
    pytest.raises(asyncio.CancelledError, finish, loop, task)
    locks.acquire_async("key").close()
    assert server.is_free()


def test_a_full_pipe_loses_no_result(locks, loop):
    waiters = dlock._waiting._Tasks.of(loop)
    room = fcntl.fcntl(waiters._pipe.fileno(), fcntl.F_SETPIPE_SZ, 1) // 8
    tasks = [loop.create_task(locks.locked_async("key")) for _ in range(room + 50)]
    loop.call_soon(until, lambda: all(call.is_done() for call, _ in waiters._calls.values()))
    assert not any(finish(loop, asyncio.gather(*tasks)))


@pytest.mark.parametrize("is_granted", [False, True])
def test_a_cancelled_wait_leaves_nothing(locks, server, loop, is_granted):
    with locks.acquire("key") as holder:
        pending = locks.acquire_async("key", wait=math.inf)
        task = start(loop, pending)
        until(lambda: server.waiters() == 1)
        if is_granted:
            holder.release()
            until(pending._lock._handle.is_done)

        task.cancel()
        pytest.raises(asyncio.CancelledError, finish, loop, task)
        until(lambda: server.waiters() == 0)
    until(server.is_free)


def test_a_cancelled_release_goes_on(locks, server, loop):
    async def work():
        async with locks.acquire_async("key", lease=1000):
            server("client", "pause", "300")
            asyncio.current_task().cancel()

    pytest.raises(asyncio.CancelledError, finish, loop, work())
    until(server.is_free)


def test_a_closed_loop_leaves_the_queue(locks, server, loop):
    with locks.acquire("key"):
        task = start(loop, locks.acquire_async("key", wait=math.inf))
        until(lambda: server.waiters() == 1)
        loop.close()
        until(lambda: server.waiters() == 0)
        assert not task.done()


def test_a_lock_that_is_lost_before_the_task_runs_is_not_returned(locks, server, loop):
    with locks.acquire("key"):
        pending = locks.acquire_async("key", wait=math.inf, lease=3)
        task = start(loop, pending)
    until(pending._lock._handle.is_done)

    server("del", "key")
    until(lambda: not pending._lock.held)
    pytest.raises(dlock.Lost, finish, loop, task)


def test_a_closed_coroutine_releases(locks, server):
    async def work():
        async with locks.acquire("key"):
            await asyncio.sleep(0)

    coroutine = work()
    coroutine.send(None)
    coroutine.close()
    assert server.is_free()


def test_a_blocking_acquire_in_async_with_gives_a_warning(locks, server, loop):
    async def slip():
        async with locks.acquire("key"):
            pass

    async def no_slip():
        async with await asyncio.to_thread(locks.acquire, "key", wait=PATIENCE):
            pass
        async with await locks.acquire_async("key"):
            pass

    with pytest.warns(RuntimeWarning, match="acquire_async") as given:
        finish(loop, slip())
    assert given[0].filename == __file__

    with warnings.catch_warnings():
        warnings.simplefilter("error")
        pytest.raises(RuntimeWarning, finish, loop, slip())
        asyncio.run(no_slip())


def test_a_loss_is_reported(locks, server, loop):
    async def work():
        async with locks.lock("key"):
            server("del", "key")

    pytest.raises(dlock.Lost, finish, loop, work())


def test_a_loop_leaves_no_descriptors(locks):
    locks.locked("key")
    before = set(os.listdir("/dev/fd"))
    for _ in range(5):
        asyncio.run(locks.locked_async("key"))
    assert set(os.listdir("/dev/fd")) <= before


def test_an_exception_while_a_task_is_woken_stops_no_wait(locks, loop):
    def trace(frame, event, _):
        nonlocal steps
        is_ours = frame.f_code.co_name in ("_wake_finished", "_wake", "wake")
        if not is_ours and frame.f_code is not asyncio.Event.set.__code__:
            return None
        frame.f_trace_opcodes = True
        steps -= 1
        if steps == 0:
            raise KeyboardInterrupt
        return trace

    for moment in itertools.count(1):
        steps, task = moment, loop.create_task(locks.locked_async("key"))
        ended = loop.create_task(asyncio.wait([task], timeout=PATIENCE))
        sys.settrace(trace)
        try:
            loop.run_until_complete(ended)
        except KeyboardInterrupt:
            loop.run_until_complete(ended)
        finally:
            sys.settrace(None)

        assert task.done(), moment
        if steps > 0:
            break
    assert moment > 20
