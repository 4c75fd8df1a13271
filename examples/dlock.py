"""An example of a binding, through ctypes. For Python programs, see the package in python/.

    with dlock.Locks("redis://127.0.0.1:6379") as locks:
        with locks.acquire("lock:orders:42", wait=5) as lock:
            save(order, lock.fence)

`make library` builds libdlock.so. Put its path into DLOCK_LIBRARY, or install it for the system.
"""
from __future__ import annotations

import _thread
import atexit
import contextlib
import ctypes
import functools
import math
import os
import queue
import sys
import threading
import warnings
import weakref
from collections.abc import Callable, Iterator
from ctypes import POINTER, c_bool, c_char, c_char_p, c_int, c_int32, c_int64, c_size_t, c_void_p
from typing import Any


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


class _Error(ctypes.Structure):
    _fields_ = [("code", c_int), ("node", c_int), ("os_errno", c_int), ("text", c_char * 256)]

    def exception(self) -> Exception:
        return _EXCEPTIONS.get(self.code, Error)(self.text.decode())


class _Options(ctypes.Structure):
    _fields_ = [
        ("expiry_ms", c_int64), ("retry_count", c_int32), ("retry_delay_ms", c_int32),
        ("retry_jitter_ms", c_int32), ("wait_ms", c_int64), ("key_length", c_size_t),
        ("no_queue", c_bool), ("no_fence", c_bool), ("auto_renew", c_bool),
        ("max_hold_ms", c_int64), ("fail_open", c_bool), ("on_lost", c_void_p), ("user", c_void_p),
        ("label", c_char_p), ("holders", c_int32), ("margin_ms", c_int64),
        ("cancel_token", c_void_p),
    ]


# Each function's result, and its arguments.
_SIGNATURES: dict[str, tuple[Any, ...]] = {
    "dlock_sizeof": (c_size_t, c_char_p),
    "dlock_open": (c_void_p, c_char_p, c_void_p, POINTER(_Error)),
    "dlock_stop": (None, c_void_p),
    "dlock_close": (None, c_void_p),
    "dlock_acquire": (c_bool, c_void_p, c_void_p, c_char_p, POINTER(_Options)),
    "dlock_token_cancel": (None, c_void_p),
    "dlock_is_acquired": (c_bool, c_void_p),
    "dlock_fence": (ctypes.c_uint64, c_void_p),
    "dlock_release": (c_bool, c_void_p),
    "dlock_abandon": (None, c_void_p),
    "dlock_why": (POINTER(_Error), c_void_p),
}


def _load(path: str) -> ctypes.CDLL:
    try:
        library = ctypes.CDLL(path)
        for name, (result, *arguments) in _SIGNATURES.items():
            function = getattr(library, name)
            function.restype, function.argtypes = result, arguments
    except (OSError, AttributeError) as error:
        raise ImportError(f"{error}. Run `make library`, and set DLOCK_LIBRARY.") from None
    for name, struct in ("dlock_error", _Error), ("dlock_options", _Options):
        if library.dlock_sizeof(name.encode()) != ctypes.sizeof(struct):
            raise ImportError(f"{path} has another {name}: take it and dlock.py from one version.")
    return library


_c = _load(os.environ.get("DLOCK_LIBRARY") or "libdlock.so")


def _allocate(struct: bytes) -> ctypes.Array[c_int64]:
    """Returns zeroed, aligned memory for a struct whose members are private."""
    size: int = _c.dlock_sizeof(struct)
    return (c_int64 * math.ceil(size / 8))()


def _milliseconds(seconds: float) -> int:
    return math.ceil(min(seconds * 1000, 2**62))  # ctypes would let a larger number wrap around


def _interruptibly(call: Callable[[], None]) -> None:
    """Python runs signal handlers only in the main thread, and not during a C function. So the
    main thread leaves the call to another thread. After an exception the call may still run."""
    if threading.get_ident() != threading.main_thread().ident:
        return call()
    outcome: queue.SimpleQueue[Exception | None] = queue.SimpleQueue()

    def run() -> None:
        try:
            call()
            outcome.put(None)
        except Exception as error:
            outcome.put(error)

    try:
        _thread.start_new_thread(run, ())  # threading.Thread is not safe against KeyboardInterrupt
    except RuntimeError:  # as in an exit handler
        run()
    while True:
        try:
            error = outcome.get(timeout=0.1)  # a signal just before this wait does not end it
            break
        except queue.Empty:
            pass
    if error:
        raise error


def _cooperatively(acquire: Callable[[], object], token: ctypes.Array[c_int64]) -> object:
    """Under gevent, a wait in C would stop all greenlets. So one of gevent's threads waits."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_module_patched("threading"):
        return acquire()

    result = sys.modules["gevent"].get_hub().threadpool.spawn(acquire)
    try:
        return result.get()
    except BaseException:
        _c.dlock_token_cancel(token)
        result.wait()
        raise


def _drop(handle: ctypes.Array[c_int64]) -> None:
    was_held = _c.dlock_is_acquired(handle)
    _c.dlock_abandon(handle)
    if was_held:
        warnings.warn("A garbage-collected lock was released: use `with`.", RuntimeWarning, 3)


class Lock:
    """A lock from Locks.acquire(). It is renewed until it is released or garbage-collected."""

    fence: int  # grows with each acquire of the key

    def __init__(self, locks: Locks) -> None:
        self._locks = locks
        self._handle = _allocate(b"dlock_lock")
        self._token = _allocate(b"dlock_token")
        self._one_call = threading.RLock()  # a handle allows one call at a time
        self._finalizer = weakref.finalize(self, _drop, self._handle)
        self._finalizer.atexit = False

    @property
    def held(self) -> bool:
        """False as soon as the lock is lost. Asks no server."""
        return bool(_c.dlock_is_acquired(self._handle))

    def release(self) -> None:
        """Raises Lost, or Unreachable if the lock may be left to expire. Acts only once."""
        with self._one_call:
            if self._finalizer.alive:
                released = _c.dlock_release(self._handle)
                self._finalizer.detach()
                if not released:
                    error = self._why()  # ValueError after close(), and in a forked child
                    raise Lost(*error.args) if isinstance(error, ValueError) else error

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            self.release()
        except Exception:
            if kind is None:  # else the block's own exception goes on
                raise

    def _acquire(self, key: bytes, options: _Options) -> None:
        options.cancel_token = ctypes.addressof(self._token)
        with self._one_call, self._locks._use() as factory:
            acquire = functools.partial(_c.dlock_acquire, factory, self._handle, key, options)
            if not (_cooperatively(acquire, self._token) if options.wait_ms else acquire()):
                raise self._why()
            self.fence = _c.dlock_fence(self._handle)

    def _why(self) -> Exception:
        error: _Error = _c.dlock_why(self._handle).contents
        return error.exception()


class Locks:
    """The locks at a URL. Threads may share this object. A child process gets its own
    connections, and none of the parent's locks."""

    _factory: int | None = None

    def __init__(self, url: str) -> None:
        if "\0" in url:
            raise ValueError("The URL contains a NUL.")
        self._url = url
        self._closed = False
        self._calls = 0
        self._changed = threading.Condition()
        self._factory = self._open()
        _all_locks.add(self)

    def acquire(self, key: str | bytes, *, wait: float = 0, lease: float = 30) -> Lock:
        """Waits for up to `wait` seconds, which may be math.inf. If this process dies, the lock
        expires within `lease` seconds. Raises Busy, Unreachable or Closed."""
        name = key.encode() if isinstance(key, str) else key
        if not isinstance(name, bytes):
            raise TypeError(f"The key must be str or bytes, not {type(key).__name__}.")
        if not (wait >= 0 and lease > 0):
            raise ValueError("wait must be 0 or more, and lease more than 0.")
        options = _Options(wait_ms=_milliseconds(wait), expiry_ms=_milliseconds(lease),
                           key_length=len(name), auto_renew=True)
        lock = Lock(self)
        try:
            _interruptibly(lambda: lock._acquire(name, options))
            return lock
        except BaseException:
            _c.dlock_token_cancel(lock._token)
            with contextlib.suppress(Exception):
                lock.release()  # waits for the cancelled call, which may just have succeeded
            raise

    def close(self) -> None:
        """Ends all waits, and releases all locks. Also runs when the program exits."""
        with self._changed:
            self._closed = True
            _c.dlock_stop(self._factory)
            self._changed.wait_for(lambda: self._calls == 0)
            self._free()

    def __enter__(self) -> Locks:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __reduce__(self) -> tuple[type[Locks], tuple[str]]:
        return Locks, (self._url,)

    def _open(self) -> int:
        error = _Error()
        factory: int | None = _c.dlock_open(os.fsencode(self._url), None, error)
        if factory is None:
            raise error.exception()
        return factory

    def _free(self) -> None:
        factory, self._factory = self._factory, None
        if factory is not None:
            _c.dlock_close(factory)

    __del__ = _free

    @contextlib.contextmanager
    def _use(self) -> Iterator[int]:
        """Keeps close() from freeing the factory during a call."""
        with self._changed:
            if self._closed:
                raise Closed("The locks are closed.")
            self._factory = self._factory or self._open()
            self._calls += 1
        try:
            yield self._factory
        finally:
            with self._changed:
                self._calls -= 1
                self._changed.notify_all()


def _close_at_exit() -> None:
    report = threading.excepthook  # only daemon threads are left, and they should end quietly
    threading.excepthook = lambda end: None if isinstance(end.exc_value, Error) else report(end)
    for locks in list(_all_locks):
        locks.close()


def _leave_all_to_the_parent() -> None:
    for locks in list(_all_locks):
        locks._calls, locks._changed = 0, threading.Condition()  # the other threads are gone
        locks._free()  # sends nothing in a child


_all_locks: weakref.WeakSet[Locks] = weakref.WeakSet()
atexit.register(_close_at_exit)
os.register_at_fork(after_in_child=_leave_all_to_the_parent)
