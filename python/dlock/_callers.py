"""Who acquires a lock: a thread, task or greenlet, or a generator, which can move between those."""
import threading
import weakref
from collections.abc import Iterator
from inspect import CO_ASYNC_GENERATOR, CO_COROUTINE, CO_GENERATOR
from types import FrameType

from ._waiting import loaded, running_loop

# Names a frame while it exists. A reference would keep its variables alive, and with them perhaps
# a dropped generator that holds the lock.
type FrameId = tuple[int, int]

_CONTEXT_METHODS = {"__enter__", "__exit__", "__aenter__", "__aexit__"}

_per_thread = threading.local()


def frame_id(frame: FrameType | None) -> FrameId:
    """A caller in C may have no frame."""
    return id(frame), id(frame and frame.f_code)


def _task_or_greenlet() -> object:
    task = running_loop() and loaded("asyncio", "current_task")()
    if task:
        return task

    current_greenlet = loaded("greenlet", "getcurrent")
    if current_greenlet and current_greenlet().parent is not None:
        return current_greenlet()
    return None


def running() -> object:
    """The running task, greenlet or thread."""
    runner = _task_or_greenlet()
    return threading.current_thread() if runner is None else runner


class Caller:
    """The thread that creates this object, and its running task or greenlet."""

    def __init__(self) -> None:
        self._thread = vars(_per_thread)  # unlike a thread's id, no later thread gets this dict
        runner = _task_or_greenlet()
        self._runner = None if runner is None else weakref.ref(runner)
        self.is_task = running_loop() is not None

    def thread_id(self) -> int:
        return id(self._thread)

    def runner_id(self) -> int | None:
        return None if self._runner is None else id(self._runner())

    def stops(self, other: Caller, blocks_thread: bool) -> bool:
        """Does a wait of this caller keep the other caller from running?"""
        if other._thread is not self._thread:
            return False
        other_runs_our_loop = self.is_task and not other.is_task and other._runner is None
        return blocks_thread or other_runs_our_loop or other._runner == self._runner


def may_be_in_pool(runner: object) -> bool:
    return isinstance(runner, threading.Thread) and runner is not threading.main_thread()


def _acquires_for_its_caller(generator: FrameType) -> bool:
    """True under @contextmanager, and for an expression, which can have no `with`."""
    caller = generator.f_back
    is_context_manager = caller is not None and caller.f_code.co_name in _CONTEXT_METHODS
    return is_context_manager or generator.f_code.co_name == "<genexpr>"


def generators(frame: FrameType | None) -> Iterator[FrameType]:
    """The generators that this frame runs in and that can hold a lock, from the innermost."""
    is_in_task = False
    while frame is not None:
        flags = frame.f_code.co_flags
        if flags & (CO_COROUTINE | CO_ASYNC_GENERATOR):
            is_in_task = True
        elif is_in_task:
            return  # this is the event loop, which all tasks share

        if flags & (CO_GENERATOR | CO_ASYNC_GENERATOR) and not _acquires_for_its_caller(frame):
            yield frame
        frame = frame.f_back
