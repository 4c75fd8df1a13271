"""A line that drops its lock at once raises, or keeps the lock if dlock learns of that too late.
Any other dropped lock is released with a warning."""
import _thread
import asyncio
import contextlib
import functools
import gc
import inspect
import queue
import textwrap
import warnings

import dlock
import pytest
from support import PATIENCE, until

ROUNDS = 70  # CPython rewrites the instructions that it runs often
RELEASED = "A garbage-collected lock was released: use `with`."
KEPT = "This line drops its lock, which stays held until locks.close() or the exit: use `with`."

HELPERS = """
def returns(key): return locks.acquire(key)
def returns_twice(key): return returns(key)
def tries(key):
    try:
        return locks.acquire(key)
    except dlock.Busy:
        return None
async def awaits(key): return await locks.acquire_async(key)
def retries(key):
    for _ in range(3):
        with contextlib.suppress(dlock.Busy):
            return locks.acquire(key)
def logs(key):
    lock = locks.acquire(key)
    repr(lock)
    return lock
async def logs_async(key):
    lock = await locks.acquire_async(key)
    repr(lock)
    return lock
@functools.cache
def caches(key): return locks.acquire(key)
class Cache:
    @functools.cache
    def get(self, key): return locks.acquire(key)
def passes(function): return lambda *arguments: function(*arguments)
cached_through_wrapper = functools.cache(passes(returns))
class Job:
    def update(self, key): return locks.acquire(key)
    @staticmethod
    @(lambda function: lambda key: function(key))
    def extend(key): return returns(key)
    async def extendleft(self, key): return await locks.acquire_async(key)
class Alias:
    update = locks.acquire
    extend = locks.acquire_all
    extendleft = locks.acquire_async
def returns_release(key): return locks.acquire(key).release
async def returns_pending(key): return locks.acquire_async(key)
def tries_mutex(key): return functools.partial(locks.lock(key).acquire, timeout=1)()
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
    "if retries(key): pass",
    "if not logs(key): fails()",
    "if await logs_async(key): pass",
    "(lambda: locks.acquire(key))()",
    "locks.acquire_all(['other' + key, key])",
    "if not locks.acquire_all([key]): fails()",
    "locks.acquire_all(map(str, [key]))",
    "locks.acquire({}.update(a=1) or key)",
    "list(map(locks.acquire, [key]))",
    "Job().update(key)",
    "if Job().update(key) is None: fails()",
    "Job.extend(key)",
    "await Job().extendleft(key)",
    "locks.acquire(key).release",
    "if locks.acquire(key).release: pass",
    "if locks.acquire_all([key]).release_async is None: fails()",
    "if not returns_release(key): fails()",
    "if None is locks.acquire(key): fails()",
    "if False == locks.acquire(key): fails()",
    "if locks.acquire(key) == 'OK': pass",
    "if locks.acquire(key) != 0: pass",
    "locks.acquire(key) if key else fails()\nfor _ in key: ignores(key)",
    "await (await returns_pending(key))",
    "await locks.acquire_async(key)",
    "if not await locks.acquire_async(\n        key): fails()",
    "await locks.acquire_all_async(['other' + key, key])",
    "await locks.acquire_async(key) or fails()",
    "await awaits(key)",
    "locks.lock(key).acquire()",
    "if locks.lock(key).acquire(blocking=False): pass",
    "is_held = locks.lock(key).acquire(timeout=1)",
    "return locks.lock(key).acquire()",
    "return locks.lock(key).acquire(**{'timeout': 1})",
], ids=lambda form: form[:60])
def test_a_line_that_drops_its_lock_raises_and_releases_it(locks, server, form):
    work = compiled(form, locks)
    for number in range(ROUNDS):
        with pytest.raises(TypeError, match="This line drops its .* at once. Write `with locks."):
            warnings_of(work, [f"key{number}"])
    until(server.is_free)


@pytest.mark.parametrize("form", [
    "functools.partial(locks.lock(key).acquire)()",
    "if not tries_mutex(key): fails()",
    "functools.partial(dlock.Mutex.acquire, locks.lock(key))(timeout=1)",
    "all(map(dlock.Mutex.acquire, map(locks.lock, [key])))",
    "Alias.update(key)",
    "Alias.extend([key + '2', key])",
    "await Alias.extendleft(key)",
    "passes(returns)(key)",
    "caches.__wrapped__(key)",
    "if list(map(locks.acquire, [key])): pass",
    "kind = locks.acquire(key).__class__",
])
def test_a_lock_whose_drop_shows_too_late_stays_held_until_the_close(locks, server, form):
    """Until the drop, dlock cannot rule out that something stores the lock."""
    keys = [f"key{number}:" for number in range(ROUNDS)]
    given = warnings_of(compiled(form, locks), keys)
    assert {(str(each.message), each.filename) for each in given} == {(KEPT, "<string>")}
    assert all(map(locks.locked, keys))

    locks.close()
    until(server.is_free)


def test_a_kept_lock_still_reports_its_loss(locks, server):
    lost = queue.SimpleQueue()
    with pytest.warns(RuntimeWarning, match="stays held"):
        functools.partial(locks.lock("key", lease=0.5, on_lost=lost.put).acquire)()
    server("del", "key")
    assert lost.get(timeout=PATIENCE).key == "key"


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
    "with contextlib.suppress(TypeError): locks.acquire(key) + 1",
    "held = []; held.extend(map(locks.acquire, [key])); held.clear()",
    "held = {}; held.update(zip('aa', map(locks.acquire, [key, key + '2'])))",
    "box = [[]]\nfor _ in [0, box[0]]: box.pop().extend(map(locks.acquire, [key])); break",
    "first, second = locks.acquire_all([key, key + '2'])",
    "stream(await locks.acquire_async(key))",
    "await asyncio.wait([asyncio.ensure_future(awaits(key))])",
    "stores_mutex(key)",
    "mutex = locks.lock(key); mutex.acquire(); del mutex",
    "take = functools.partial(locks.lock(key).acquire); take(); del take",
    "release = returns_release(key); del release",
])
def test_a_lock_that_was_stored_or_passed_on_is_released(locks, server, form):
    keys = [f"key{number}:" for number in range(ROUNDS)]
    given = warnings_of(compiled(form, locks), keys)
    assert {str(each.message) for each in given} == {RELEASED}
    until(lambda: server("exists", *keys) == "0")


@pytest.mark.parametrize("form", [
    "locks.acquire(key).release()",
    "with returns(key): pass",
    "lock = logs(key)\nif lock: lock.release()",
    "held = []\nheld.extend(\n    map(returns, [key]))\nheld[0].release()",
    "held = []\neach = map(locks.acquire, [key])\nheld.extend(each)\nheld[0].release()",
    "held = []; held.extend(map(Job().update, [key])); held[0].release()",
    "held = []; (lambda: held.extend(map(locks.acquire, [key])))(); held[0].release()",
    "Job().update(key).release()",
    "with Alias.update(key): pass",
    "release = locks.acquire(key).release\nif release: release()",
    "if release := returns_release(key): release()",
    "(returns_release(key) or fails)()",
    "with contextlib.ExitStack() as stack: stack.callback(locks.acquire(key).release)",
    "with locks.acquire(key) if key else fails():\n    for _ in key: ignores(key)",
    "caches(key); caches(key).release(); caches.cache_clear()",
    "cache = Cache(); cache.get(key); cache.get(key).release()",
    "assert locks.lock(key)",
    "mutex = locks.lock(key); mutex.acquire(*[True], **{}); mutex.release()",
    "mutex = locks.lock(key); dlock.Mutex.acquire(*[mutex]); mutex.release()",
    "mutex = locks.lock(key); dlock.Mutex.acquire(mutex, **{}); mutex.release()",
    "mutex = locks.lock(key); functools.partial(mutex.acquire)(*[]); mutex.release()",
    "take = functools.cache(lambda: locks.acquire(key)); take(); take().release()",
    "with contextlib.suppress(dlock.Busy), locks.acquire(key): locks.acquire(key)",
    "with locks.acquire(key): locks.lock(key).acquire(blocking=False)",
    "mutex = locks.lock(key); mutex.acquire(); mutex.release()",
    "await (await locks.acquire_async(key)).release_async()",
    "if locks.acquire_async(key).close(): await asyncio.sleep(0)",
])
def test_a_correct_program_gets_no_warning(locks, server, form):
    assert warnings_of(compiled(form, locks), ["key"] * ROUNDS) == []
    until(server.is_free)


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


def test_the_error_comes_without_a_warning(locks):
    with warnings.catch_warnings(record=True) as given:
        warnings.simplefilter("always")
        for form in "returns(key)", "if logs(key): pass", "locks.lock(key).acquire()":
            with pytest.raises(TypeError):
                compiled(form, locks)(form)
        gc.collect()
    assert given == []
