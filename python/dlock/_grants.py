"""Finds the locks that a waiter has acquired itself.

A caller acquires nothing while it waits. So one index of all locks serves every wait that began
before the index was built, and an acquire need not keep an index up to date."""
import time
import weakref
from collections.abc import Iterable
from typing import ClassVar

from ._callers import Caller
lazy from ._lock import Lock


class Grants:
    """The locks of this process at one moment, by key and thread, and then by task or greenlet."""

    _latest: ClassVar[Grants | None] = None

    def __init__(self) -> None:
        self._built_at = time.monotonic()
        self._is_complete = False
        self._index: dict[tuple[bytes, int], dict[int | None, list[weakref.ref[Lock]]]] = {}

    @classmethod
    def since(cls, moment: float, locks: Iterable[Lock]) -> Grants | None:
        """Reads `locks` only if the latest index is too old. None: another thread is building the
        index. A mutex would not do, because a fork could leave it locked."""
        grants = cls._latest
        if grants is not None and grants._built_at > moment:
            return grants if grants._is_complete else None

        try:
            grants = cls._latest = cls()
            grants._fill(locks)
            return grants
        except BaseException:
            cls._latest = None
            raise

    def stopped_by(self, waiter: Caller, key: bytes, blocks_thread: bool) -> list[Lock]:
        """The held locks of that key whose callers cannot run while this one waits."""
        by_runner = self._index.get((key, waiter.thread_id()), {})
        runners = set(by_runner) if blocks_thread else {None, waiter.runner_id()}
        locks = [reference() for runner in runners for reference in by_runner.get(runner, ())]
        return [lock for lock in locks
                if lock is not None and waiter.stops(lock._caller, blocks_thread) and lock.held]

    def _fill(self, locks: Iterable[Lock]) -> None:
        for lock in locks:
            by_runner = self._index.setdefault((lock._request.key, lock._caller.thread_id()), {})
            by_runner.setdefault(lock._caller.runner_id(), []).append(weakref.ref(lock))
        self._is_complete = True
