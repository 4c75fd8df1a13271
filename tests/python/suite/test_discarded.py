"""A lock that the caller of its acquire discards stays held. Any other dropped lock is released."""
import _thread
import asyncio
import contextlib
import functools
import gc
import inspect
import itertools
import queue
import sys
import textwrap
import warnings
import weakref

import dlock
import pytest
from support import PATIENCE, until

ROUNDS = 70  # CPython rewrites the instructions that it runs often
KEPT = "This line discards its lock, which stays held until locks.close() or the exit: use `with`."
RELEASED = "A garbage-collected lock was released: use `with`."

HELPERS = """
def returns(key): return locks.acquire(key)
def returns_twice(key): return returns(key)
def tries(key):
    try:
        return locks.acquire(key)
    except dlock.Busy:
        return None
async def awaits(key): return await locks.acquire_async(key)
def ignores(lock): pass
def stream(lock):
    with lock:
        yield
def stores(key): lock = locks.acquire(key)
def stores_mutex(key): mutex = locks.lock(key); mutex.acquire()
def fails(): raise KeyError
"""


def compiled(form, locks):
    """pytest would rewrite an `assert` so that it stores the lock."""
    names = {"locks": locks, "dlock": dlock, "asyncio": asyncio, "contextlib": contextlib,
             "functools": functools}
    head = "async def work(key):\n" if "await " in form else "def work(key):\n"
    exec(HELPERS + head + textwrap.indent(form, "    "), names)
    return names["work"]


def warnings_of(work, keys):
    async def main():
        for key in keys:
            await work(key)

    with warnings.catch_warnings(record=True) as given:
        warnings.simplefilter("always")
        if inspect.iscoroutinefunction(work):
            asyncio.run(main())
        else:
            for key in keys:
                work(key)
        gc.collect()
    return given


def discard(locks, key, **arguments):
    with pytest.warns(RuntimeWarning, match="discards its lock"):
        locks.acquire(key, **arguments)


def references(locks):
    return [weakref.ref(lock) for lock in gc.get_objects()
            if type(lock) is dlock.Lock and vars(lock).get("_locks") is locks]


@pytest.mark.parametrize("form", [
    "locks.acquire(key)",
    "locks.acquire(key, wait=1); pass",
    "locks.acquire(*[key], **{})",
    "locks.acquire(\n    key,\n    wait=1,\n)",
    "if locks.acquire(key): pass",
    "if locks.acquire(key):\n" + "    key += key[:0]\n" * 100,
    "if not locks.acquire(key): fails()",
    "if (locks.acquire(key)\n        and key): pass",
    "if locks.acquire(key) is None: fails()",
    "if locks.acquire(key) != None: pass",
    "if locks.acquire(key).held: pass",
    "while not locks.acquire(key): fails()",
    "assert locks.acquire(key)",
    "locks.acquire(key) or fails()",
    "key or fails(); locks.acquire(key) or fails() or fails()",
    "result = locks.acquire(key) and 1",
    "result = 1 if locks.acquire(key) else 0",
    "is_busy = not locks.acquire(key)",
    "fence = locks.acquire(key).fence",
    "return locks.acquire(key) is not None",
    "for each in [key]: locks.acquire(each)",
    "mine = [each for each in [key] if locks.acquire(each)]",
    "try:\n    fails()\nexcept KeyError:\n    locks.acquire(key)",
    "functools.partial(locks.acquire, key)()",
    "returns_twice(key)",
    "if tries(key): pass",
    "(lambda: locks.acquire(key))()",
    "locks.acquire_all(['other' + key, key])",
    "if not locks.acquire_all([key]): fails()",
    "await locks.acquire_async(key)",
    "if not await locks.acquire_async(\n        key): fails()",
    "await locks.acquire_all_async(['other' + key, key])",
    "await locks.acquire_async(key) or fails()",
    "await awaits(key)",
    "locks.lock(key).acquire()",
    "if locks.lock(key).acquire(blocking=False): pass",
    "is_held = locks.lock(key).acquire(timeout=1)",
    "return locks.lock(key).acquire()",
], ids=lambda form: form[:60])
def test_a_discarded_lock_stays_held_until_the_close(locks, server, form):
    keys = [f"key{number}" for number in range(ROUNDS)]
    given = warnings_of(compiled(form, locks), keys)
    assert [(str(each.message), each.filename) for each in given] == [(KEPT, "<string>")] * ROUNDS
    assert server("exists", *keys) == str(ROUNDS)

    kept = references(locks)
    locks.close()
    assert server("exists", *keys) == "0"
    assert kept and not any(reference() for reference in kept)


@pytest.mark.parametrize("form", [
    "lock = locks.acquire(key); del lock",
    "if lock := locks.acquire(key): lock = None",
    "lock = locks.acquire(key) or None",
    "for each in key, key + '2': lock = locks.acquire(each)",
    "stores(key)",
    "ignores(locks.acquire(key))",
    "stream(locks.acquire(key))",
    "stream(returns(key))",
    "(lambda: stream(locks.acquire(key)))()",
    "with contextlib.suppress(dlock.Busy): held = [locks.acquire(key) for _ in 'ab']",
    "with contextlib.suppress(KeyError): locks.acquire(key), fails()",
    "with contextlib.suppress(AttributeError): locks.acquire(key).misspelt",
    "with contextlib.suppress(TypeError): locks.acquire(key) < 1",
    "held = []; held.extend(map(locks.acquire, [key])); held.clear()",
    "held = {}; held.update(zip('aa', map(locks.acquire, [key, key + '2'])))",
    "box = [[]]\nfor _ in [0, box[0]]: box.pop().extend(map(locks.acquire, [key])); break",
    "first, second = locks.acquire_all([key, key + '2'])",
    "stream(await locks.acquire_async(key))",
    "await asyncio.wait([asyncio.ensure_future(awaits(key))])",
    "stores_mutex(key)",
    "mutex = locks.lock(key); mutex.acquire(); del mutex",
])
def test_a_lock_that_was_stored_or_passed_on_is_released(locks, server, form):
    keys = [f"key{number}:" for number in range(ROUNDS)]
    given = warnings_of(compiled(form, locks), keys)
    assert {str(each.message) for each in given} == {RELEASED}
    until(lambda: server("exists", *keys) == "0")


@pytest.mark.parametrize("form", [
    "locks.acquire(key).release()",
    "with returns(key): pass",
    "list(map(dlock.Lock.release, map(locks.acquire, [key])))",
    "with contextlib.suppress(dlock.Busy), locks.acquire(key): locks.acquire(key)",
    "with locks.acquire(key): locks.lock(key).acquire(blocking=False)",
    "mutex = locks.lock(key); mutex.acquire(); mutex.release()",
    "await (await locks.acquire_async(key)).release_async()",
    "if locks.acquire_async(key).close(): await asyncio.sleep(0)",
])
def test_a_correct_program_gets_no_warning(locks, server, form):
    assert warnings_of(compiled(form, locks), ["key"] * ROUNDS) == []
    until(server.is_free)


def test_a_lock_that_a_function_in_c_has_released_is_not_kept(locks):
    def work(key):
        first, second = itertools.tee(map(locks.acquire, [key]))
        steps = [zip(map(dlock.Lock.release, first), second)]
        del first, second
        list(steps.pop())

    assert warnings_of(work, ["key"]) == []


def test_another_function_at_the_same_address_and_offset_keeps_nothing(locks, server):
    def acquire(get):
        get().acquire()

    def drop(get):
        get().__repr__()

    def work(key):
        def get(take):
            sys._getframe(1)  # allocates the caller's frame before another object gets its address
            return take()

        mutexes = [locks.lock(key)]
        first = functools.partial(get, lambda: mutexes[0])
        last = functools.partial(get, mutexes.pop)
        acquire(first)
        drop(last)

    given = warnings_of(work, [f"key{number}" for number in range(ROUNDS)])
    assert [str(each.message) for each in given] == [RELEASED] * ROUNDS


def test_another_frame_of_the_same_function_keeps_nothing(locks, server):
    def call(functions):
        functions.pop()()
        yield

    def work(key):
        mutexes = [locks.lock(key)]
        paused = call([mutexes[0].acquire])
        next(paused)
        next(call([mutexes.pop().__repr__]))

    assert [str(each.message) for each in warnings_of(work, ["key"])] == [RELEASED]


def test_a_cycle_that_is_collected_at_the_same_place_keeps_nothing(locks, server):
    def work(key):
        cycle = [locks.lock(key)]
        cycle.append(cycle)
        steps = [functools.partial(gc.collect), functools.partial(cycle[0].acquire)]
        del cycle
        gc.disable()
        try:
            while steps:
                steps.pop()()
        finally:
            gc.enable()

    with locks.lock("other"):  # or the collector would clear the reference to the holder's thread
        assert [str(each.message) for each in warnings_of(work, ["key"])] == [RELEASED]


def test_a_caller_without_a_frame_can_acquire(locks):
    def in_bare_thread(function, argument):
        results = queue.SimpleQueue()
        _thread.start_new_thread(list, (map(results.put, map(function, [argument])),))
        return results.get(timeout=PATIENCE)

    in_bare_thread(locks.acquire, "key").release()
    in_bare_thread(lambda key: locks.acquire(key), "key").release()
    mutex = locks.lock("key")
    assert in_bare_thread(mutex.acquire, True)
    mutex.release()


def test_each_thread_keeps_its_own(locks, server, threads):
    work = compiled("if locks.acquire(key): stream(locks.acquire('passed' + key))", locks)
    keys = [f"key{number}" for number in range(400)]
    with pytest.warns(RuntimeWarning):
        list(threads.map(work, keys))
    until(lambda: server("exists", *["passed" + key for key in keys]) == "0")
    assert server("exists", *keys) == "400"


def test_it_is_renewed_without_its_locks_object_and_the_exit_releases_it(server):
    assert server.run("""
        import gc
        dlock.Locks(server.url).acquire("key", lease=2)
        locks.acquire("other", lease=1000)
        gc.collect()
        time.sleep(2.5)
        assert locks.locked("key")
    """).count("Warning") == 2
    assert server("exists", "key", "other") == "0"


def test_it_is_kept_if_warnings_are_errors(server):
    assert "RuntimeWarning: This line discards" in server.run("""
        locks.acquire("key")
        assert locks.locked("key")
    """, first="import warnings; warnings.simplefilter('error')")


def test_a_child_leaves_it_to_the_parent(server):
    assert server.run("""
        locks.acquire("key")
        let_threads_rest()
        if os.fork() == 0:
            locks.acquire("child")
            assert locks.locked("child")
            locks.close()
            sys.exit(0)
        assert os.wait()[1] == 0 and locks.locked("key") and not locks.locked("child")
    """, first="import warnings; warnings.simplefilter('ignore')") == ""


def test_the_close_of_other_locks_leaves_it(locks, server):
    discard(locks, "key")
    dlock.Locks(server.url).close()
    assert locks.locked("key")


def lose(locks, server, key):
    [lock] = [each() for each in references(locks) if each().key == key]
    server("del", key)
    until(lambda: not lock.held)
    return weakref.ref(lock)


def test_a_lost_one_is_logged_and_dropped(locks, server, caplog):
    discard(locks, "key", lease=1)
    lost = lose(locks, server, "key")
    for number in range(2):
        discard(locks, f"key{number}")
    assert lost() is None
    assert caplog.messages == ["The lock 'key' was lost."]


def test_a_lost_one_is_dropped_only_after_on_lost(locks, server):
    async def main():
        losses = asyncio.Queue()
        with pytest.warns(RuntimeWarning, match="discards its lock"):
            await locks.acquire_async("key", lease=1, on_lost=lambda lock: losses.put_nowait(1))
        lost = lose(locks, server, "key")
        dlock.Locks(server.url).close()  # the loop has yet to call on_lost

        assert await asyncio.wait_for(losses.get(), PATIENCE)
        dlock.Locks(server.url).close()
        assert lost() is None

    asyncio.run(main())


def test_many_take_linear_time(locks, monkeypatch):
    checks = []
    monkeypatch.setattr(dlock.Lock, "held", property(lambda lock: checks.append(1) or True))
    warnings_of(compiled("locks.acquire(key)", locks), [f"key{number}" for number in range(500)])
    monkeypatch.undo()
    assert len(checks) < 3 * 500
