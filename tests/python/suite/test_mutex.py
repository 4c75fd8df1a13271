"""The reusable lock object."""
import asyncio
import pickle
import threading
import time

import dlock
import pytest
from support import PATIENCE


def test_it_behaves_like_a_lock_of_threading(locks, threads):
    for mutex in threading.Lock(), locks.lock("key"):
        assert mutex.acquire() and mutex.locked()
        assert not mutex.acquire(blocking=False)
        assert not threads.submit(mutex.acquire, False).result(PATIENCE)
        assert not threads.submit(mutex.acquire, timeout=1).result(PATIENCE)

        threads.submit(mutex.release).result()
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


def test_a_former_holder_does_not_release_for_the_next(locks, server, threads):
    mutex = locks.lock("key")
    with pytest.raises(dlock.Lost), mutex:
        server("del", "key")
        assert threads.submit(mutex.acquire).result()
    assert mutex.locked()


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
    assert asyncio.run(mutex(lambda: is_locked())())
    pytest.raises(TypeError, mutex, lambda: (yield))
