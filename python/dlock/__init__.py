"""A lock shared by many machines, on Redis.

    locks = dlock.Locks("redis://127.0.0.1:6379")
    with locks.acquire("lock:orders:42", wait=5) as lock:
        save(order, lock.fence)
"""
from ._errors import Busy, Closed, Error, Lost, Unreachable
from ._group import LockGroup
from ._info import Info
from ._lock import Lock
from ._locks import Locks
from ._mutex import Mutex
from ._native import SHARED
from ._native import VERSION as _VERSION

__all__ = [
    "SHARED", "Busy", "Closed", "Error", "Info", "Lock", "LockGroup", "Locks", "Lost", "Mutex",
    "Unreachable",
]
__version__ = f"{_VERSION // 10000}.{_VERSION // 100 % 100}.{_VERSION % 100}"

# Tracebacks and pickles get the public names.
for _class in Busy, Closed, Error, Info, Lock, LockGroup, Locks, Lost, Mutex, Unreachable:
    _class.__module__ = __name__
