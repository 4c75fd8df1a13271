"""A reusable lock object."""
from __future__ import annotations

import functools
import inspect
import math
import os
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ._arguments import Request, milliseconds, wrong_type
from ._errors import Busy
from ._lock import Lock
from ._native import Block
from ._waiting import loaded

if TYPE_CHECKING:
    from ._locks import Locks

_Function = TypeVar("_Function", bound=Callable[..., Any])
_Holder = tuple[int, object]  # with the process id, because a child holds no lock of its parent


def _running() -> object:
    """The running task, greenlet or thread."""
    running_loop = loaded("asyncio", "_get_running_loop")
    task = running_loop and running_loop() and loaded("asyncio", "current_task")()
    if task:
        return task

    current_greenlet = loaded("greenlet", "getcurrent")
    if current_greenlet and current_greenlet().parent is not None:
        return current_greenlet()
    return threading.current_thread()


def _caller() -> _Holder:
    return os.getpid(), _running()


class Mutex(Block):
    """From Locks.lock(). Use it as a threading.Lock, in `async with`, or as a decorator.
    Threads, tasks and greenlets may share it. It is not reentrant."""

    def __init__(self, locks: Locks, request: Request) -> None:
        self._locks = locks
        self._request = request
        self._holds: dict[_Holder, Lock] = {}

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        """Returns False if the lock stays busy. A timeout of -1 selects this object's `wait`."""
        request = self._request
        if not isinstance(blocking, int):
            raise wrong_type("blocking", "a bool", blocking)
        if timeout != -1:
            if not blocking:
                raise ValueError("timeout must be -1 if blocking is False.")
            request = request._replace(wait_ms=milliseconds("timeout", timeout))

        if not blocking:
            if _caller() in self._holds:
                return False
            request = request._replace(wait_ms=0)

        try:
            self._acquire(self._new_holder(), request)
        except Busy:
            return False
        return True

    def release(self) -> None:
        """As Lock.release(), but raises RuntimeError if there is nothing to release."""
        self.__exit__(None, None, None)

    def locked(self) -> bool:
        """Asks the server whether any client holds the lock."""
        return self._locks.locked(self._request.key)

    if TYPE_CHECKING:
        def __enter__(self) -> Lock:  # type: ignore[override]
            ...
    else:
        __enter__ = Block._acquire_and_enter

    async def __aenter__(self) -> Lock:
        caller = self._new_holder()
        lock = self._holds[caller] = await Lock(self._locks, self._request)._acquire_async()
        return lock

    async def __aexit__(self, kind: object, end: BaseException | None, traceback: object) -> None:
        holder, lock = self._find_hold()
        self._holds.pop(holder, None)
        await lock.__aexit__(kind, end, traceback)

    def __call__(self, function: _Function) -> _Function:
        """Makes each call of a function, or of a coroutine function, hold the lock."""
        if not callable(function):
            raise wrong_type("The decorated object", "a function", function)
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("A generator runs after its call has returned: use `with` inside it.")

        def call(*arguments: Any, **keywords: Any) -> Any:
            with self:
                result = function(*arguments, **keywords)

            # The `with` above would block the event loop, and so the task that holds the lock.
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError("The function returned a coroutine: put the lock's decorator "
                                "directly above `async def`.")
            return result

        async def call_async(*arguments: Any, **keywords: Any) -> Any:
            async with self:
                return await function(*arguments, **keywords)

        wrapper = call_async if inspect.iscoroutinefunction(function) else call
        return cast(_Function, functools.wraps(function)(wrapper))

    def __repr__(self) -> str:
        return f"<dlock.Mutex {self._request.key!r}>"

    def __reduce__(self) -> tuple[type[Mutex], tuple[Locks, Request]]:
        return Mutex, (self._locks, self._request)

    def _new_holder(self) -> _Holder:
        caller = _caller()
        if caller in self._holds:
            raise RuntimeError(f"This thread or task already holds {self!r}: it is not reentrant.")
        return caller

    def _acquire(self, caller: _Holder, request: Request | None = None) -> Lock:
        lock = Lock(self._locks, request or self._request)
        try:
            self._holds[caller] = lock._acquire()
            return lock
        except BaseException:
            lock._abandon()
            self._holds.pop(caller, None)
            raise

    def _find_hold(self) -> tuple[_Holder, Lock]:
        """The caller's hold, or else another's: any thread may release a threading.Lock."""
        caller = _caller()
        lock = self._holds.get(caller)
        if lock is not None:
            return caller, lock

        pid, running = caller
        holds = self._holds.copy()
        inherited = [holder for holder in holds if holder[1] is running]
        others = [holder for holder in holds
                  if holder[0] == pid and holds[holder]._handle.needs_release()]
        if self._request.holders == 1:
            others = others[:1]  # if there are more, this one is lost, and its release says so

        holders = inherited[-1:] or others
        if len(holders) != 1:
            raise RuntimeError(f"This thread or task does not hold {self!r}.")
        return holders[0], holds[holders[0]]

    def _exit(self, end: BaseException | None) -> None:
        holder, lock = self._find_hold()
        try:
            self._holds.pop(holder, None)
            lock._exit(end)
        except BaseException:
            lock._abandon()
            raise

    def _abandon(self) -> None:
        lock = self._holds.pop(_caller(), None)
        if lock is not None:
            lock._abandon()

    # threading.Condition calls these three. Without them it ignores a False from acquire().
    # A released hold stays in _holds, so that the end of `with` finds no other if wait() raises.

    def _is_owned(self) -> bool:
        return _caller() in self._holds

    def _release_save(self) -> Lock:
        lock = self._holds[_caller()]
        lock.release()
        return lock

    def _acquire_restore(self, released: Lock) -> None:
        caller = _caller()
        try:
            self._acquire(caller, self._request._replace(wait_ms=milliseconds("wait", math.inf)))
        finally:
            self._holds[caller] = self._holds.pop(caller, released)  # in the order of the grants
