"""The reusable lock object."""
import asyncio
import pickle
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import dlock
import pytest
from support import PATIENCE, until


def test_it_behaves_like_a_lock_of_threading(locks, threads):
    for mutex in threading.Lock(), locks.lock("key"):
        assert mutex.acquire() and mutex.locked()
        assert not mutex.acquire(blocking=False)
        assert not threads.submit(mutex.acquire, False).result(PATIENCE)
        assert not threads.submit(mutex.acquire, timeout=1).result(PATIENCE)

        with ThreadPoolExecutor(1) as successor:
            successor.submit(mutex.release).result()
        assert not mutex.locked()
        pytest.raises(RuntimeError, mutex.release)
        pytest.raises(ValueError, mutex.acquire, False, 1)
        pytest.raises(ValueError, mutex.acquire, timeout=-2)


def test_a_second_acquire_raises_and_keeps_the_lock(locks):
    mutex = locks.lock("key", wait=0)
    with mutex as lock:
        with pytest.raises(RuntimeError, match="not reentrant"), mutex:
            pass
        assert lock.held
        assert not pickle.loads(pickle.dumps(mutex)).acquire()


def test_a_failed_acquire_gives_no_right_to_release(locks):
    def block():
        with pytest.raises(dlock.Busy), mutex:
            pass

    mutex = locks.lock("key", wait=0)
    with ThreadPoolExecutor(1) as latecomer:
        for fail in mutex.acquire, block:
            with mutex as lock:
                assert not latecomer.submit(fail).result()
                refusal = pytest.raises(RuntimeError, latecomer.submit(mutex.release).result)
                assert refusal.match(r"last acquire failed.* pool.* locks\.acquire\(\)")
                assert lock.held

            assert latecomer.submit(mutex.acquire).result()
            latecomer.submit(mutex.release).result()
            assert mutex.acquire()
            latecomer.submit(mutex.release).result()


def test_held_and_fence_answer_for_the_caller(locks, server, threads):
    mutex = locks.lock("key", lease=3)
    with pytest.raises(dlock.Lost), mutex as lock:
        assert (mutex.held, mutex.fence) == (True, lock.fence)
        assert threads.submit(lambda: (mutex.held, mutex.fence)).result() == (False, 0)

        server("del", "key")
        until(lambda: not mutex.held)
        assert mutex.fence == lock.fence
    assert (mutex.held, mutex.fence) == (False, 0)


def test_a_block_that_was_released_early_does_not_release_for_the_next(locks, threads):
    mutex = locks.lock("key")
    with mutex:
        mutex.release()
        mutex.acquire()
    assert not mutex.locked()

    with pytest.raises(RuntimeError, match="does not hold"), mutex:
        mutex.release()
        assert threads.submit(mutex.acquire).result()
    assert mutex.locked()
    mutex.release()


def test_a_former_holder_does_not_release_for_the_next(locks, server, threads):
    mutex = locks.lock("key")
    with pytest.raises(dlock.Lost), mutex:
        server("del", "key")
        assert threads.submit(mutex.acquire).result()
    assert mutex.locked()


def test_a_release_for_a_former_holder_reports_the_loss(locks, server, threads):
    mutex = locks.lock("key")
    mutex.acquire()
    server("del", "key")
    assert threads.submit(mutex.acquire).result()

    with ThreadPoolExecutor(1) as third:
        pytest.raises(dlock.Lost, third.submit(mutex.release).result)
    assert mutex.locked()
    mutex.release()


def test_a_condition_returns_only_with_the_lock(locks, server, threads):
    def notify():
        assert condition.acquire(timeout=PATIENCE)
        condition.notify()
        until(lambda: steps or server.waiters() == 1)
        steps.append("notifier")
        condition.release()

    steps = []
    condition = threading.Condition(locks.lock("key", wait=0))
    with condition:
        notifier = threads.submit(notify)
        until(lambda: server.waiters() == 1)
        assert condition.wait(PATIENCE)
        steps.append("waiter")
    notifier.result()
    assert steps == ["notifier", "waiter"]


def test_a_condition_that_fails_does_not_release_for_the_next(locks, server, threads):
    condition = threading.Condition(locks.lock("key"))
    with pytest.raises(dlock.Lost), condition:
        server("del", "key")
        assert threads.submit(condition.acquire).result()
        condition.wait(0)

    assert locks.locked("key")
    pytest.raises(RuntimeError, condition.wait, 0)
    condition.release()


def test_threads_take_turns_in_a_decorated_function(locks, threads):
    @locks.lock("key")
    def work(number):
        steps.append(number)
        time.sleep(0.001)
        steps.append(number)
        return number

    steps = []
    assert list(threads.map(work, range(40))) == list(range(40))
    assert steps[::2] == steps[1::2] and work.__name__ == "work"


def test_it_decorates_coroutines_but_no_generators(locks):
    async def is_locked():
        return await locks.locked_async("key")

    mutex = locks.lock("key")
    assert asyncio.run(mutex(is_locked)())
    pytest.raises(TypeError, mutex(lambda: is_locked())).match("async def")
    pytest.raises(TypeError, mutex, lambda: (yield))
