"""One hold of a lock. Any exception during a call abandons the handle, which cannot fail."""
from __future__ import annotations

import logging
import weakref
from collections.abc import Coroutine, Generator
from typing import TYPE_CHECKING, Any, NoReturn

from ._arguments import Request
from ._errors import Error
from ._native import Block, Handle
from ._waiting import wait_for, wait_for_async

if TYPE_CHECKING:
    from ._locks import Locks


def _is_success(end: BaseException) -> bool:
    if isinstance(end, SystemExit):
        return end.code in (None, 0)
    return isinstance(end, GeneratorExit)


class Lock(Block):
    """A lock from Locks.acquire(). It is renewed until it is released or garbage-collected."""

    fence: int = 0
    """Grows with each acquire of the key. Clients that hold it together have the same fence."""

    seat: int | None = None
    """From 0 to holders - 1, and no other holder has the same. None for a reader."""

    def __init__(self, locks: Locks, request: Request) -> None:
        self._locks = locks  # so that the exit handler finds it
        self._request = request
        self._handle = Handle(locks._factory())

    @property
    def held(self) -> bool:
        """False as soon as the lock is lost. Asks no server."""
        return self._handle.is_held()

    def release(self) -> None:
        """Raises Lost, or Unreachable if the lock may be left to expire. Acts only once."""
        try:
            if self._handle.release():
                wait_for(self._handle)
                self._handle.result()
        except BaseException:
            self._handle.abandon()
            raise

    async def release_async(self) -> None:
        """As release(). If the task is cancelled meanwhile, the release goes on."""
        try:
            if self._handle.release():
                await wait_for_async(self._handle)
                self._handle.result()
        except BaseException:
            self._handle.abandon()
            raise

    async def __aenter__(self) -> Lock:
        return self.__enter__()

    async def __aexit__(self, kind: object, end: BaseException | None, traceback: object) -> None:
        if isinstance(end, GeneratorExit):  # a coroutine that is being closed must not await
            return self._exit(end)

        try:
            await self.release_async()
        except Error as error:
            self._report(error, end)

    def __repr__(self) -> str:
        return f"<dlock.Lock {self._request.key!r} fence={self.fence} held={self.held}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("A dlock.Lock cannot be copied or pickled: pass its fence, or the Locks.")

    def _acquire(self) -> Lock:
        try:
            self._handle.acquire(*self._request)
            wait_for(self._handle)
            return self._read_grant()
        except BaseException:
            self._handle.abandon()
            raise

    async def _acquire_async(self) -> Lock:
        try:
            self._handle.acquire(*self._request)
            await wait_for_async(self._handle)
            return self._read_grant()
        except BaseException:
            self._handle.abandon()
            raise

    def _read_grant(self) -> Lock:
        _, self.fence, seat = self._handle.result()
        self.seat = seat if seat >= 0 else None

        granted = self._locks._granted
        granted.add(weakref.ref(self, granted.discard))
        return self

    def _exit(self, end: BaseException | None) -> None:
        try:
            self.release()
        except Error as error:
            self._report(error, end)

    def _abandon(self) -> None:
        self._handle.abandon()

    def _log_loss(self) -> None:
        if self._handle.needs_release() and not (self.held or self._handle.is_inherited()):
            logging.getLogger("dlock").warning("The lock %r was lost.", self._request.key)

    def _report(self, error: Error, end: BaseException | None) -> None:
        """Reports a failed release, without hiding a failure of the block."""
        if end is not None and self._handle.is_inherited():
            return  # a child that was forked in the block is exiting
        if end is None or _is_success(end):
            raise error

        # Python prints no note for SystemExit or a cancelled task, so the text is also logged.
        text = f"dlock.{type(error).__name__} at the release of {self._request.key!r}: {error}"
        logging.getLogger("dlock").warning("%s", text)
        vars(end).setdefault("__notes__", []).append(text)


class PendingLock(Coroutine[Any, Any, Lock]):
    """The result of Locks.acquire_async(), for one `await`, `async with` or task."""

    def __init__(self, lock: Lock) -> None:
        self._lock = lock
        self._acquiring = lock._acquire_async()  # Python warns if this is never awaited

    def send(self, value: Any) -> Any:
        return self._acquiring.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._acquiring.throw(*exception)

    def close(self) -> None:
        self._acquiring.close()

    def __await__(self) -> Generator[Any, None, Lock]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Lock:
        return await self._acquiring

    async def __aexit__(self, kind: object, end: BaseException | None, traceback: object) -> None:
        await self._lock.__aexit__(kind, end, traceback)
