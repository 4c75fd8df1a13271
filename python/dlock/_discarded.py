"""The locks that their acquire's caller has discarded. The work that follows still needs them.

They are global, because the caller may have discarded its Locks too. There is no mutex here, which
a fork could leave locked."""
import warnings
from collections.abc import Iterable

lazy from ._lock import Lock

_kept: set[Lock] = set()
_count_after_sweep = 0


def keep(locks: Iterable[Lock]) -> None:
    """Runs in a finalizer, where an exception does not stop the caller. So it warns last."""
    unreleased = [lock for lock in locks if lock._handle.needs_release()]
    if not unreleased:
        return

    _kept.update(unreleased)
    if len(_kept) > 2 * _count_after_sweep:  # a sweep each time would take quadratic time
        drop_ended()
    warnings.warn("This line discards its lock, which stays held until locks.close() or the "
                  "exit: use `with`.", RuntimeWarning, 3)


def drop_ended() -> None:
    """Drops the locks that are lost, closed or inherited."""
    global _count_after_sweep
    for lock in _kept.copy():
        if not lock.held and not lock._owes_on_lost():
            lock._log_loss()
            lock._abandon()
            _kept.discard(lock)
    _count_after_sweep = len(_kept)
