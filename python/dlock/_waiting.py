"""Waits for the call of a handle: in a thread, a greenlet or a task.

A thread needs no descriptor. All greenlets or tasks of one event loop share one pipe.
"""
from __future__ import annotations

import functools
import os
import sys
import weakref
from collections.abc import Callable
from typing import Any

from ._native import Handle, Pipe


class _Waiters:
    """The calls that one event loop waits for. Its methods run in that loop's thread."""

    def __init__(self, loop: Any) -> None:
        self._loop = loop
        self._pipe = Pipe()
        self._calls: dict[int, tuple[Handle, Callable[[], object]]] = {}

    @classmethod
    def of(cls, loop: object) -> _Waiters:
        key = os.getpid(), id(loop)
        waiters = _by_loop.get(key)
        if waiters is None:
            waiters = _by_loop[key] = cls(loop)
        return waiters

    def add(self, handle: Handle, wake: Callable[[], object]) -> None:
        """`wake` may run more than once."""
        self._calls[id(handle)] = handle, wake
        handle.notify_through(self._pipe)

    def remove(self, handle: Handle) -> None:
        self._calls.pop(id(handle), None)

    def _wake_finished(self, *_: object) -> None:
        try:
            self._wake(self._pipe.read())
        except BaseException:
            self._wake(None)  # the loop may go on after Ctrl-C, and the pipe has been read
            raise

    def _wake(self, addresses: bytes | None) -> None:
        for address in list(self._calls if addresses is None else memoryview(addresses).cast("P")):
            if address in self._calls:
                handle, wake = self._calls[address]
                if handle.is_done():
                    wake()


_by_loop: weakref.WeakValueDictionary[tuple[int, int], _Waiters] = weakref.WeakValueDictionary()


class _Tasks(_Waiters):
    def __init__(self, loop: Any) -> None:
        super().__init__(loop)

        # asyncio has no hook for the end of a loop, but a loop drops its readers when it closes.
        reader = functools.partial(self._wake_finished)
        loop.add_reader(self._pipe.fileno(), reader)
        calls = self._calls
        self._reader = weakref.ref(reader, lambda _: _abandon_all(calls))


def _abandon_all(calls: dict[int, tuple[Handle, Callable[[], object]]]) -> None:
    for handle, _ in list(calls.values()):
        handle.abandon()


class _Greenlets(_Waiters):
    """Watches the pipe only while a greenlet waits, because a hub runs until it has no watcher."""

    _unwatch: Callable[[], object] | None = None

    def add(self, handle: Handle, wake: Callable[[], object]) -> None:
        if self._unwatch is None:
            self._unwatch = self._watch()
        super().add(handle, wake)

    def remove(self, handle: Handle) -> None:
        super().remove(handle)
        if self._unwatch is not None and not self._calls:
            unwatch, self._unwatch = self._unwatch, None
            unwatch()

    def _watch(self) -> Callable[[], object]:
        raise NotImplementedError


class _Gevent(_Greenlets):
    def _watch(self) -> Callable[[], object]:
        readable = 1
        watcher = self._loop.loop.io(self._pipe.fileno(), readable)
        watcher.start(self._wake_finished)

        def unwatch() -> None:
            watcher.stop()
            watcher.close()

        return unwatch


class _Eventlet(_Greenlets):
    def _watch(self) -> Callable[[], object]:
        hub, fd = self._loop, self._pipe.fileno()
        hub.mark_as_reopened(fd)
        listener = hub.add(hub.READ, fd, self._wake_finished, lambda _: None, lambda: None)
        return functools.partial(hub.remove, listener)


def loaded(module: str, name: str) -> Any:
    """None unless the program has imported the module. Another thread may be importing it now."""
    return getattr(sys.modules.get(module), name, None)


def _green_waiters(current: object) -> tuple[_Waiters, Any] | None:
    """Returns the waiters of the caller's hub, and a semaphore. A hub itself cannot yield."""
    is_patched = loaded("gevent.monkey", "is_module_patched")
    is_green = isinstance(current, loaded("gevent", "Greenlet") or ())
    if is_green or (is_patched and is_patched("socket")):
        gevent = __import__("gevent.lock")
        hub = gevent.get_hub()
        if current is not hub:
            return _Gevent.of(hub), gevent.lock.Semaphore(0)

    is_patched = loaded("eventlet.patcher", "is_monkey_patched")
    is_green = isinstance(current, loaded("eventlet.greenthread", "GreenThread") or ())
    if is_green or (is_patched and is_patched("socket")):
        eventlet = sys.modules["eventlet"]
        hub = eventlet.hubs.get_hub()
        if current is not hub.greenlet:
            return _Eventlet.of(hub), eventlet.Semaphore(0)

    return None


def wait_for(handle: Handle) -> None:
    current_greenlet = loaded("greenlet", "getcurrent")
    green = current_greenlet and _green_waiters(current_greenlet())
    if not green:
        while not handle.wait():
            pass
        return

    waiters, semaphore = green
    try:
        waiters.add(handle, semaphore.release)
        semaphore.acquire()
    finally:
        waiters.remove(handle)


async def wait_for_async(handle: Handle) -> None:
    import asyncio  # is slow to import, and many programs do not need it

    waiters = _Tasks.of(asyncio.get_running_loop())
    done = asyncio.Event()
    try:
        waiters.add(handle, done.set)
        await done.wait()
    finally:
        waiters.remove(handle)
