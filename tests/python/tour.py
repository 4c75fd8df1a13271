"""Uses what depends on the version of Python, without pytest. The argument is the server's URL."""
import asyncio
import contextlib
import os
import sys
import threading
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor

import dlock

locks = dlock.Locks(sys.argv[1])
seats = locks.lock("seats", holders=2, wait=60)

with locks.acquire(b"k\0y", label="tour", keep=0.001) as lock:
    assert lock.fence > 0 and locks.locked(b"k\0y")
    assert getattr(locks.inspect(b"k\0y"), "label") == "tour"
    with contextlib.suppress(dlock.Busy), locks.acquire(b"k\0y"):
        raise AssertionError

lost = threading.Event()
with contextlib.suppress(dlock.Lost):
    with locks.acquire("lost", wait=60, lease=2, max_hold=0.001, on_lost=lambda _: lost.set()):
        assert lost.wait(60)


@contextlib.contextmanager
def seat() -> Iterator[dlock.Lock]:
    with seats as lock:
        yield lock


def rows() -> Iterator[bool]:
    with seats:
        while True:
            yield seats.held


with seat() as mine, ThreadPoolExecutor(1) as pool:
    assert seats.held
    stream = rows()
    assert pool.submit(next, stream).result() and not pool.submit(lambda: seats.held).result()
    del stream
    assert mine.held


async def chunks() -> AsyncIterator[bool]:
    async with seats:
        yield seats.held


async def main() -> None:
    for _ in range(3):
        async for is_held in chunks():
            assert is_held
            break
    async with seats, locks.acquire_async("seats", holders=2, wait=60):
        pass
    with locks.acquire_all(["b", "a"], wait=60) as both:
        async with locks.acquire_all_async(["d", "c"], wait=60) as others:
            assert both.held and others[1].held


asyncio.run(main())


class Finalizer:
    def __init__(self) -> None:
        self.lock = locks.acquire("until-exit")
        self.write = os.write

    def __del__(self) -> None:
        self.write(1, b"finalized with the lock" if self.lock.held else b"released too early")


finalizer = Finalizer()
