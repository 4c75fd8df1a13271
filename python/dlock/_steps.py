"""Runs work that has several waits. It is a generator, so that threads and tasks share its code."""
from collections.abc import Callable, Generator
from typing import NamedTuple

from ._native import Handle
from ._waiting import wait_for, wait_for_async


class Wait(NamedTuple):
    """The arguments of wait_for()."""

    handle: Handle
    tick: Callable[[], None] | None = None
    until: int | None = None


type Steps = Generator[Wait]


def run(steps: Steps, abandon: Callable[[], None]) -> None:
    try:
        for wait in steps:
            if not wait.handle.is_done():
                wait_for(*wait)
    except BaseException:
        abandon()
        raise


async def run_async(steps: Steps, abandon: Callable[[], None]) -> None:
    try:
        for wait in steps:
            if not wait.handle.is_done():
                await wait_for_async(*wait, on_close=abandon)
    except BaseException:
        abandon()
        raise
