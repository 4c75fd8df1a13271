"""Locks and Lock."""
import asyncio
import copy
import ctypes
import math
import pickle

import dlock
import pytest
from support import PATIENCE, samples, until


def test_the_samples_of_the_manual(server, tmp_path):
    code = samples("docs/python.md", "# Python", "## Recipes")
    server.set_password("secret")
    (tmp_path / "token").write_text("secret\n")

    code = code.replace("redis://127.0.0.1:6379", server.url_with("app:secret@"))
    assert server.run(code.replace("/run/secrets", str(tmp_path))) == ""


def test_the_sample_of_the_readme(server):
    code = samples("README.md", "# dlock", "## What it guarantees")
    assert "acquire" in code
    assert server.run(code.replace("redis://127.0.0.1:6379", server.url)) == ""


def test_one_holder_at_a_time(locks):
    with locks.acquire("k\0é") as lock, pickle.loads(pickle.dumps(locks)) as others:
        assert lock.held and others.locked("k\0é") and not others.locked("k")
        pytest.raises(dlock.Busy, others.acquire, "k\0é".encode())
        pytest.raises(TypeError, copy.copy, lock)

    lock.release()
    with locks.acquire("k\0é") as later:
        assert later.fence > lock.fence > 0 and not lock.held


def test_no_block_runs_without_an_acquire(locks):
    with locks.acquire("key") as released:
        pass

    for lock in released, dlock.Lock(locks, "key"):
        with pytest.raises(RuntimeError, match="not acquired"), lock:
            pass
        pytest.raises(RuntimeError, asyncio.run, lock.__aenter__()).match("not acquired")


def test_busy_names_no_option_of_c(locks):
    with locks.acquire("key"):
        text = str(pytest.raises(dlock.Busy, locks.acquire, "key").value)
    assert "wait_ms" not in text and "factory" not in text


@pytest.mark.parametrize("key", ["lock:é", b"lock:\xff"])
def test_busy_and_lost_name_the_key(locks, server, key):
    with pytest.raises(dlock.Lost) as lost, locks.acquire(key):
        busy = pytest.raises(dlock.Busy, locks.acquire, key)
        server("flushall")
    assert repr(key) in str(busy.value) and repr(key) in str(lost.value)


def test_readers_and_seats(locks):
    with locks.acquire("key", holders=2) as one, locks.acquire("key", holders=2) as two:
        assert {one.seat, two.seat} == {0, 1}
        pytest.raises(dlock.Busy, locks.acquire, "key", holders=2)

    with locks.acquire("key", holders=dlock.SHARED) as one, locks.lock("key", holders=dlock.SHARED):
        assert one.seat is None
        pytest.raises(dlock.Busy, locks.acquire, "key")


def test_the_label_and_the_lease_reach_the_server(locks, server):
    with locks.acquire("key", label="nightly", lease=5000):
        assert 4000_000 < int(server("pttl", "key")) <= 5000_000
        assert any("nightly" in server("--no-raw", "dump", key)
                   for key in server("keys", "*").split())


@pytest.mark.parametrize("name, error, values", [
    ("key", TypeError, [None, 7]), ("key", ValueError, ["", "é" * 129]),
    ("wait", TypeError, [None, "5", True]), ("wait", ValueError, [-1, math.nan]),
    ("lease", TypeError, ["5", True]), ("lease", ValueError, [0, math.inf, 2**64 + 30]),
    ("holders", TypeError, [1.5, True]), ("holders", ValueError, [0, -2, 2**32 + 1]),
    ("label", TypeError, [b"a"]), ("label", ValueError, ["a\0", "é", "a" * 65]),
    ("max_hold", TypeError, ["5", True]), ("max_hold", ValueError, [0, -1, math.nan]),
    ("keep", TypeError, ["5", True]), ("keep", ValueError, [-1, math.inf]),
    ("on_lost", TypeError, [7, asyncio.sleep]),
])
def test_a_wrong_argument_is_named(locks, name, error, values):
    for value in values:
        for call in locks.acquire, locks.acquire_async, locks.lock:
            pytest.raises(error, call, **{"key": "key", name: value}).match(f"^{name} must ")


def test_wrong_urls(server):
    pytest.raises(TypeError, dlock.Locks, None).match("url must be str")
    for url in "", server.url + "\0":
        pytest.raises(ValueError, dlock.Locks, url)

    with dlock.Locks(f"unix://{server.folder}/missing") as locks:
        pytest.raises(dlock.Unreachable, locks.acquire, "key")
        pytest.raises(dlock.Unreachable, locks.locked, "key")


def test_max_hold_ends_the_renewals(locks, server):
    with pytest.raises(dlock.Lost) as lost:
        with locks.acquire("key", wait=PATIENCE, lease=2, max_hold=1):
            until(server.is_free)
    assert "max_hold_ms" not in str(lost.value)


def test_renewal_needs_no_gil(locks):
    with locks.acquire("key", lease=4) as lock:
        ctypes.PyDLL(None).sleep(5)
        assert lock.held


@pytest.mark.parametrize("end", [None, SystemExit(), SystemExit(0), GeneratorExit()])
def test_a_loss_turns_success_into_failure(locks, server, end):
    with pytest.raises(BaseException) as caught, locks.acquire("key"):
        server("del", "key")
        if end:
            raise end
    assert caught.type is dlock.Lost


@pytest.mark.parametrize("end", [KeyError(), SystemExit(3)])
def test_a_loss_is_added_to_a_failure(locks, server, caplog, end):
    with pytest.raises(type(end)), locks.acquire("key"):
        server("del", "key")
        raise end
    assert "dlock.Lost" in end.__notes__[0] and "dlock.Lost" in caplog.text


def test_close_ends_waits_and_releases(locks, server, threads):
    lock = locks.acquire("key")
    waits = [threads.submit(locks.acquire, "key", wait=math.inf) for _ in range(3)]
    until(lambda: server.waiters() == 3)

    assert all(threads.map(lambda _: locks.close() or server.is_free(), range(3)))
    for wait in waits:
        pytest.raises(dlock.Closed, wait.result, PATIENCE)
    pytest.raises(dlock.Lost, lock.release)
    pytest.raises(dlock.Closed, locks.acquire, "key")


def test_close_during_other_calls(server, threads):
    def work(locks):
        with pytest.raises((dlock.Closed, dlock.Lost)):
            while True:
                locks.acquire("key", wait=PATIENCE).release()

    for _ in range(20):
        with dlock.Locks(server.url) as locks:
            workers = threads.map(work, [locks] * 4, timeout=PATIENCE)
            locks.acquire("key", wait=PATIENCE).release()
        list(workers)
    assert server.is_free()


def test_a_dropped_lock_is_released(locks, server):
    lock = locks.acquire("key")
    with pytest.warns(RuntimeWarning, match="was released"):
        del lock
    until(server.is_free)

    lock = dlock.Locks(server.url).acquire("key")
    assert lock.held
    with pytest.warns(RuntimeWarning):
        del lock
    assert server.is_free()
