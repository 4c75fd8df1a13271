"""The exceptions."""


class Error(Exception):
    """The base of dlock's exceptions. A server that refuses a request raises this one."""


class Busy(Error):
    """The lock was not acquired: another client holds it, or the wait has timed out."""


class Unreachable(Error):
    """No server is available."""


class Lost(Error):
    """The lock ended before its release, so another client may have held it."""


class Closed(Error):
    """Locks.close() was called before or during this call."""


# By enum dlock_code.
_EXCEPTIONS: dict[int, type[Exception]] = {
    1: Busy, 2: Busy, 3: Closed, 4: Lost, 5: Unreachable, 8: MemoryError, 9: ValueError,
}


def exception_for(code: int) -> type[Exception]:
    return _EXCEPTIONS.get(code, Error)
