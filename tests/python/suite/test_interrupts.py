"""A signal's handler raises an exception while a Mutex is being released."""
import asyncio
import contextlib
import itertools
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import dlock
import pytest
from support import PATIENCE

PACKAGE = dlock.__path__[0]


class Alarm(KeyboardInterrupt):
    """asyncio would swallow any other exception of a callback."""


class Interrupt:
    """Raises Alarm at one bytecode of the package, counted from arm(). A loop counts once."""

    def __init__(self, moment):
        self._moment = moment
        self._seen = set()
        self._has_begun = False

    def arm(self):
        sys.settrace(self._trace)

    def _trace(self, frame, event, argument):
        if not frame.f_code.co_filename.startswith(PACKAGE):
            return None
        frame.f_trace_opcodes = True

        # A search drops this generator, which has no clean-up. Python traces the bytecodes that it
        # adds to close it, but runs no signal's handler there.
        is_closing = event == "exception" and argument[0] is GeneratorExit
        if is_closing and frame.f_code.co_name == "generators":
            frame.f_trace = None
            return None

        # No function in Python can guard its own entry, so these two count from their first call.
        self._has_begun |= frame.f_code.co_name not in ("release", "__aexit__")
        if event == "opcode" and self._has_begun:
            self._seen.add((frame.f_code, frame.f_lasti, frame.f_back.f_lasti))
            if len(self._seen) > self._moment:
                raise Alarm
        return self._trace


def at_each_bytecode(work, check):
    for moment in itertools.count():
        try:
            work(Interrupt(moment).arm)
            break
        except Alarm:
            check()  # while the traceback keeps all frames
        finally:
            sys.settrace(None)
    check()
    assert moment > 20


def in_another_thread(function):
    with ThreadPoolExecutor(1) as pool:
        assert pool.submit(function).result()


def release(mutex, arm):
    mutex.acquire()
    arm()
    mutex.release()


def release_for_another(mutex, arm):
    in_another_thread(mutex.acquire)
    arm()
    mutex.release()


def stack(mutex, arm):
    with contextlib.ExitStack() as stack:
        stack.enter_context(mutex)
        arm()


def condition(mutex, arm):
    with threading.Condition(mutex):
        arm()


def condition_that_waits(mutex, arm):
    condition = threading.Condition(mutex)
    with condition:
        arm()
        condition.wait(0)
        sys.settrace(None)


def async_block(mutex, arm):
    async def work():
        try:
            async with mutex:
                arm()
        finally:
            sys.settrace(None)

    asyncio.run(work())


def generator(mutex, arm):
    def stream():
        with contextlib.ExitStack() as stack:
            yield stack.enter_context(mutex)

    paused = stream()
    in_another_thread(paused.__next__)
    arm()
    paused.close()


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize("work", [release, release_for_another, stack, condition,
                                  condition_that_waits, async_block, generator])
def test_the_lock_is_released(locks, work):
    def check():
        with mutex:  # this raises if the Mutex has kept the hold
            pass

    mutex = locks.lock("key", wait=PATIENCE)
    at_each_bytecode(lambda arm: work(mutex, arm), check)


def test_the_end_of_a_generator_leaves_the_seat_of_its_consumer(locks):
    def check():
        assert mine.held and seats.fence == mine.fence

    seats = locks.lock("key", holders=2, wait=PATIENCE)
    with seats as mine:
        at_each_bytecode(lambda arm: generator(seats, arm), check)


# The last Alarm interrupts the clean-up after the refusal, where Python can only print it.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_a_refused_acquire_leaves_the_outer_block_its_lock(locks):
    def work(arm):
        arm()
        with contextlib.suppress(RuntimeError), mutex:
            pass

    def check():
        assert mutex.held

    mutex = locks.lock("key")
    with mutex:
        at_each_bytecode(work, check)


@pytest.mark.parametrize("interrupted", ["release", "end"])
def test_a_block_that_was_released_early_leaves_the_next_holder_its_lock(locks, interrupted):
    def work(arm):
        try:
            with mutex:
                try:
                    if interrupted == "release":
                        arm()
                    mutex.release()
                finally:
                    sys.settrace(None)
                    in_another_thread(mutex.acquire)
                if interrupted == "end":
                    arm()
        except RuntimeError as error:  # the block has nothing to release
            if isinstance(error.__context__, Alarm):
                raise error.__context__

    def check():
        mutex.release()  # this raises if the next holder's hold is gone

    mutex = locks.lock("key", wait=PATIENCE)
    at_each_bytecode(work, check)
