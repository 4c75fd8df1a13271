"""Which caller of a Mutex has which lock.

There is no mutex here, which a fork could leave locked. Each change is one step for Python. A
search changes nothing, so it can be repeated if a signal's handler has raised an exception."""
import sys
import weakref
from types import FrameType

from ._callers import FrameId, frame_id, generators, running
from ._lock import Lock
from ._native import process_number


def _runner() -> weakref.ref[object]:
    """A finished task keeps its result or traceback, and so may keep a generator from closing."""
    return weakref.ref(running())


class Hold:
    """One acquire of a Mutex. It belongs to the generator whose `with` has made it, or else to the
    thread, task or greenlet."""

    block: FrameId | None = None  # the frame that has the `with`

    # With an ExitStack, the hold may outlive its generator. No other one must then get that id.
    generator: FrameType | None = None

    def __init__(self, lock: Lock) -> None:
        self.lock = lock
        self.process = process_number()  # a child holds no lock of its parent
        self.runner = _runner()
        self.owner: tuple[int, object] = self.process, self.runner


class Holds:
    def __init__(self) -> None:
        self._by_owner: dict[tuple[int, object], Hold] = {}  # in the order of the grants
        self._failed: weakref.WeakSet[object] = weakref.WeakSet()  # in their last acquire
        self._vacated: set[FrameId] = set()  # open blocks whose hold release() has ended
        self._block_codes: set[int] = set()  # the ids of the functions that have entered it
        self._has_generators = False  # spares most programs the search for them

    def bind(self, hold: Hold, block: FrameType | None) -> None:
        """Before the acquire: gives the hold to this frame's `with`."""
        hold.block = frame_id(block)
        self._block_codes.add(hold.block[1])
        generator = next(generators(block), None)
        if generator is None:
            return

        self._has_generators = True
        hold.owner = hold.process, frame_id(generator)
        if generator is not block:
            hold.generator = generator

    def note_failure(self, runner: object) -> None:
        if runner is not None:
            self._failed.add(runner)

    def has_failed(self) -> bool:
        return running() in self._failed

    def add(self, hold: Hold) -> None:
        self._failed.discard(running())
        self._by_owner[hold.owner] = hold

    def remove(self, hold: Hold) -> None:
        if self._by_owner.get(hold.owner) is hold:
            self._by_owner.pop(hold.owner, None)

    def remove_early(self, hold: Hold) -> None:
        """For release(). If the hold has a block, its end must not release another caller's."""
        self.remove(hold)
        if hold.block is not None:
            self._vacated.add(hold.block)

    def end_block(self, block: FrameId, hold: Hold | None) -> None:
        self._vacated.discard(block)
        if hold is not None:
            self.remove(hold)

    def own(self) -> Hold | None:
        """The hold of a generator that the caller runs in, or else of its thread or task."""
        if not self._by_owner:
            return None

        process = process_number()
        for generator in generators(sys._getframe(1)) if self._has_generators else ():
            hold = self._by_owner.get((process, frame_id(generator)))
            if hold is not None:
                return hold
        return self._by_owner.get((process, _runner()))

    def begun_here(self) -> Hold | None:
        """A hold that this thread or task has acquired, perhaps for a generator that has paused."""
        if not self._has_generators:
            return self.own()

        caller = process_number(), _runner()
        begun = (hold for hold in self._all() if (hold.process, hold.runner) == caller)
        return next(begun, None)

    def of_block(self, block: FrameId) -> Hold | None:
        """The hold of this frame's `with`, in whichever thread or task that frame runs now."""
        process = process_number()
        likely = self._by_owner.get((process, block)) or self._by_owner.get((process, _runner()))
        if likely is not None and likely.block == block:
            return likely
        if block[1] not in self._block_codes:
            return None  # or each exit of an ExitStack would search all readers

        found = (hold for hold in self._all() if hold.block == block and hold.process == process)
        return next(found, None)

    def for_end_of(self, block: FrameId, is_exclusive: bool) -> Hold | None:
        """A wrapper such as ExitStack enters in one frame, and exits in another."""
        hold = self.of_block(block) or self.own()
        if block in self._vacated:
            return hold
        return hold or self.begun_here() or self._inherited() or self._of_another(is_exclusive)

    def for_release(self, is_exclusive: bool) -> Hold | None:
        """Any thread may release a threading.Lock. But after a failed acquire, that is a slip."""
        hold = self.own() or self._inherited()
        if hold is not None or self.has_failed():
            return hold
        return self._of_another(is_exclusive) or self.begun_here()

    def _all(self) -> list[Hold]:
        return list(self._by_owner.copy().values())

    def _inherited(self) -> Hold | None:
        """The caller's hold from before a fork."""
        process, runner = process_number(), _runner()
        inherited = [hold for hold in self._all()
                     if hold.runner == runner and hold.process != process]
        return inherited[-1] if inherited else None

    def _of_another(self, is_exclusive: bool) -> Hold | None:
        process = process_number()
        others = [hold for hold in self._all()
                  if hold.process == process and hold.lock._handle.needs_release()]
        if is_exclusive:
            del others[1:]  # if there are more, the first is lost, and its release says so
        return others[0] if len(others) == 1 else None
