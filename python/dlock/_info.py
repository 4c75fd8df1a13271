"""What the server knows of a lock."""
import dataclasses
import math

from ._native import Handle


@dataclasses.dataclass(frozen=True)
class Info:
    """From Locks.inspect(). It omits the owner, because that secret can release the lock."""

    label: str | None
    """None if the holder has set none, and for readers and seats."""

    holders: int
    """The number of clients that hold the lock now."""

    waiters: int
    """The length of the queue."""

    fence: int
    """The last fence that the server has issued for the key; 0 if it stores none."""

    expires_in: float
    """The seconds until the lock expires unless it is renewed; math.inf if it has no expiry."""


def read_info(handle: Handle) -> Info | None:
    """For an inspect that is done. None: the lock is free."""
    is_held = handle.result()[0]
    if not is_held:
        return None

    label, holders, waiters, fence, remaining_ms = handle.info()
    expires_in = math.inf if remaining_ms < 0 else remaining_ms / 1000
    return Info(label or None, holders, waiters, fence, expires_in)
