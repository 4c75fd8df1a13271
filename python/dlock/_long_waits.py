"""Logs why a long wait may never end: no server replies, or the caller itself holds the lock."""
import time
from collections.abc import Callable

from ._callers import Caller
from ._errors import in_python_words, key_text, log
from ._grants import Grants
lazy from ._lock import Lock

QUIET = 10  # in seconds


class LongWait:
    """Logs each of the two causes once."""

    def __init__(self, lock: Lock, blocks_thread: bool) -> None:
        self._lock = lock
        self._blocks_thread = blocks_thread
        self._began_at = self._reached_at = time.monotonic()
        self._has_logged_outage = False
        self._has_checked_holders = False

    def check(self) -> None:
        self._check_outage()
        if not self._has_checked_holders and time.monotonic() - self._began_at >= QUIET:
            grants = Grants.since(self._began_at, self._lock._locks._granted_in_process())
            if grants is not None:
                self._has_checked_holders = True
                self._check_holders(grants)

    def _check_outage(self) -> None:
        cause = self._lock._handle.outage()
        if cause is None:
            self._reached_at = time.monotonic()
        elif not self._has_logged_outage and time.monotonic() - self._reached_at >= QUIET:
            self._has_logged_outage = True
            log.warning("The wait for %s has reached no server for %d s, and goes on. %s",
                        key_text(self._lock._request.key), QUIET, in_python_words(cause))

    def _check_holders(self, grants: Grants) -> None:
        """This raises nothing, because the program may have passed its Lock to another thread."""
        request, waiter = self._lock._request, Caller()
        own = [lock for lock in grants.stopped_by(waiter, request.key, self._blocks_thread)
               if lock._locks._url() == self._lock._locks._url()]

        own_seats = sum(lock._request.holders == request.holders for lock in own)
        can_get_another_seat = len(own) == own_seats < request.holders
        if not own or can_get_another_seat:
            return

        blocks_loop = self._blocks_thread and waiter.is_task
        cure = ("In a coroutine, use `async with`: a plain `with` blocks the event loop. "
                if blocks_loop else "")
        log.warning("The wait for %s has lasted %d s, and goes on, but this thread or task has "
                    "acquired that lock. %sLocks are not reentrant, even through a second Mutex: "
                    "release the lock before you acquire it again.",
                    key_text(request.key), QUIET, cure)


def long_wait_check(lock: Lock, blocks_thread: bool) -> Callable[[], None] | None:
    """The function to call while this lock waits. A short wait needs none."""
    may_last_long = lock._request.wait_ms > 1000 * QUIET
    return LongWait(lock, blocks_thread).check if may_last_long else None
