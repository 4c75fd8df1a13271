"""Copies of a Mutex: which connections they use, and which close() reaches them."""
import copy
import gc
import pickle
import threading

import dlock
import pytest
from support import PATIENCE, until


def unpickled(original):
    return pickle.loads(pickle.dumps(original))


def used(mutex):
    with mutex:
        return mutex


def connections(server):
    """Those that have sent a command for a lock. A Locks has one."""
    return server("client", "list").count("cmd=eval")


@pytest.mark.parametrize("duplicate", [unpickled, copy.deepcopy])
def test_copies_share_their_connections_until_the_last_is_gone(own_server, duplicate):
    server, locks, earlier = own_server, dlock.Locks(own_server.url), set(dlock._locks._shared)
    copies = [used(duplicate(locks.lock(f"key{number}"))) for number in range(5)]
    copies.append(used(duplicate(copies[0])))
    unused = duplicate(copies[0])
    assert connections(server) == 1

    del copies
    assert connections(server) == 1
    del unused
    until(lambda: connections(server) == 0)
    assert set(dlock._locks._shared) <= earlier


@pytest.mark.parametrize("duplicate", [unpickled, copy.deepcopy])
def test_each_copy_of_many_mutexes_opens_one_factory(locks, monkeypatch, duplicate):
    """Each one takes memory, even if it never connects."""
    opened, factory = [], dlock._locks.Factory
    mutexes = duplicate([locks.lock(f"key{number}") for number in range(20)])
    monkeypatch.setattr(dlock._locks, "Factory", lambda *args: opened.append(1) or factory(*args))

    for _ in range(3):
        opened.clear()
        mutexes = duplicate(mutexes)
        assert len(opened) == 1
        used(mutexes[0])


def test_copies_in_threads_exclude_each_other(locks, server, threads):
    pickled, start, inside = pickle.dumps(locks.lock("key")), threading.Barrier(8), threading.Lock()

    def work(_):
        start.wait(PATIENCE)
        mutex = pickle.loads(pickled)
        with mutex:
            assert inside.acquire(blocking=False) and mutex.locked()
            inside.release()
        return mutex

    copies = list(threads.map(work, range(8)))
    assert len({mutex._locks._factory() for mutex in copies}) == 1


@pytest.mark.parametrize("duplicate", [unpickled, copy.deepcopy, copy.copy])
def test_a_copied_locks_has_its_own_connections(own_server, duplicate):
    locks = dlock.Locks(own_server.url)
    other = used(unpickled(locks.lock("other")))
    with duplicate(locks) as one, duplicate(locks) as two:
        assert not one.locked("key") and not two.locked("key")
        assert connections(own_server) == 3
        with other:
            one.close()
            assert other.held and two.locked("other")


def test_a_close_reaches_only_a_shallow_copy(locks):
    shallow = copy.copy(locks.lock("a"))
    deep, loaded = copy.deepcopy(locks.lock("b")), unpickled(locks.lock("c"))
    assert shallow._locks is locks
    with pytest.raises(dlock.Lost), shallow, deep, loaded:
        locks.close()
        assert (shallow.held, deep.held, loaded.held) == (False, True, True)


@pytest.mark.parametrize("duplicate", [
    unpickled, copy.deepcopy, lambda both: unpickled(both[::-1])[::-1],
    lambda both: unpickled(unpickled(both))])
def test_a_close_reaches_a_mutex_that_was_copied_with_its_locks(locks, server, threads, duplicate):
    other = unpickled(locks.lock("other"))
    copied, mutex = duplicate((locks, locks.lock("key")))
    with other, pytest.raises(dlock.Lost), mutex:
        waiter = threads.submit(copy.copy(mutex).acquire)
        until(lambda: server.waiters() == 1)
        copied.close()
        assert other.held and not mutex.held
        pytest.raises(dlock.Closed, waiter.result, PATIENCE)

    copied, mutex = duplicate((locks, locks.lock("key")))
    copied.close()
    del copied
    pytest.raises(dlock.Closed, mutex.acquire)
    used(other)


def test_such_a_close_logs_a_loss_once(locks, server, caplog):
    copied, mutex = unpickled((locks, locks.lock("key", lease=2)))
    mutex.acquire()
    server("del", "key")
    until(lambda: not mutex.held)
    copied.close()
    assert caplog.messages == ["The lock 'key' was lost."]


def test_a_copy_keeps_the_connections_that_it_has_used(locks):
    """They may still have to finish a release."""
    other = used(unpickled(locks.lock("other")))
    copied, mutex = unpickled((locks, locks.lock("key")))
    factory = used(mutex)._locks._factory()
    del copied
    assert mutex._locks._factory() is factory is not other._locks._factory()


def test_a_copy_cannot_close_the_connections_of_another(locks):
    one, two = (used(unpickled(locks.lock("key"))) for _ in range(2))
    with two:
        one._locks.close()
        pytest.raises(dlock.Closed, one.acquire)


class OwnLocks(dlock.Locks):
    def __reduce__(self):
        return OwnLocks, (self._url(),)


def test_a_copy_keeps_a_subclass_of_locks_alive(server):
    mutex = unpickled(OwnLocks(server.url).lock("key"))
    assert type(mutex._locks) is OwnLocks


def test_other_settings_get_other_connections(server, tmp_path):
    def copy_with(login, **keywords):
        return unpickled(dlock.Locks(server.url_with(login), **keywords).lock("key"))

    server.set_password("s3cret")
    one, two = tmp_path / "one", tmp_path / "two"
    one.write_text("s3cret")
    two.write_text("s3cret")
    copies = [copy_with("app:s3cret@"), copy_with("app:s3cret@", no_scripts=True),
              copy_with("app@", password_file=one), copy_with("app@", password_file=two)]
    assert len({used(mutex)._locks._factory() for mutex in copies}) == 4
    assert "s3cret" not in repr([vars(dlock._locks), [vars(mutex._locks) for mutex in copies]])

    one.write_text("wrong")
    for mutex in copy_with("app:wrong@"), copy_with("app@", password_file=one):
        assert pytest.raises(dlock.Error, mutex.acquire).type is dlock.Error


class Secret(str):
    def __repr__(self):
        return "***"


@pytest.mark.parametrize("duplicate", [unpickled, copy.deepcopy])
def test_a_url_that_hides_its_text_still_selects_the_server(server, own_server, duplicate):
    one, two = (duplicate(dlock.Locks(Secret(each.url)).lock("key", wait=0))
                for each in (server, own_server))
    with used(one), two:
        assert not server.is_free() and not own_server.is_free()


def test_an_insecure_copy_shares_nothing_with_a_secure_one():
    copies = [unpickled(dlock.Locks("rediss://127.0.0.1:1", tls_insecure=insecure).lock("key"))
              for insecure in (True, False)]
    assert copies[0]._locks._factory() is not copies[1]._locks._factory()


def test_settings_with_the_same_hash_share_nothing(server, own_server, monkeypatch):
    monkeypatch.setattr(dlock._locks, "hash", lambda _: 0, raising=False)
    one, two = (unpickled(dlock.Locks(each.url).lock("key", wait=0))
                for each in (server, own_server))
    with used(one), two:
        assert not server.is_free() and not own_server.is_free()


def test_a_copy_imports_no_module(server):
    """If another thread forks during an import, the child hangs when it imports the same module."""
    assert server.run("""
        import pickle

        pickled = pickle.dumps(locks.lock("key"))
        with mock.patch("builtins.__import__", wraps=__import__) as importer:
            pickle.loads(pickled)
        names = {call.args[0].split(".")[0] for call in importer.call_args_list}
        assert names <= {"dlock", "functools"}, names  # the pickle names these two
    """, first="from unittest import mock") == ""


def test_a_forked_child_shares_its_own_connections(server):
    assert server.run("""
        import pickle

        pickled = pickle.dumps(locks.lock("key"))
        held, unused = pickle.loads(pickled), pickle.loads(pickled)
        with held:
            parents = held._locks._factory()
            let_threads_rest()
            if os.fork() == 0:
                copies = [unused, pickle.loads(pickled), held]
                assert not any(mutex.acquire(blocking=False) for mutex in copies)
                [factory] = {mutex._locks._factory() for mutex in copies}
                os._exit(factory is parents)
            assert os.wait()[1] == 0 and held.held
    """, first="import warnings; warnings.simplefilter('ignore', DeprecationWarning)") == ""


def test_a_fork_closes_the_connections_that_only_an_unused_copy_keeps(server):
    assert server.run("""
        import pickle

        pickled = pickle.dumps(locks.lock("key"))
        earlier, unused = pickle.loads(pickled), pickle.loads(pickled)
        assert not earlier.locked()
        del earlier
        let_threads_rest()
        if os.fork() == 0:
            names = (f"/proc/self/fd/{number}" for number in range(3, 64))
            os._exit(any("socket:" in os.path.realpath(name) for name in names))
        assert os.wait()[1] == 0
    """, first="import warnings; warnings.simplefilter('ignore', DeprecationWarning)") == ""


def test_a_fork_without_hooks_closes_the_shared_connections_of_the_parent(locks, monkeypatch):
    earlier, unused = used(unpickled(locks.lock("key"))), unpickled(locks.lock("key"))
    parents = earlier._locks._factory()
    monkeypatch.setattr(dlock._locks, "process_number", lambda: -1)
    used(unused)
    pytest.raises(dlock.Closed, dlock._native.Handle(parents).inspect, b"key")


class Service:
    def __init__(self, locks):
        self.locks, self.mutex, self.cycle = locks, locks.lock("key"), self

    def __del__(self):
        self.locks.close()


def test_a_close_in_a_collected_cycle_reaches_its_own_mutex_and_no_other(locks, server):
    mutex = unpickled(Service(dlock.Locks(server.url))).mutex
    gc.collect()  # clears weak references before it runs __del__()
    pytest.raises(dlock.Closed, used, mutex)

    other = used(unpickled(dlock.Locks(server.url).lock("key")))
    pytest.raises(dlock.Closed, used, mutex)
    used(other)


class Flusher(Service):
    closed_later = []

    def __del__(self):
        used(self.mutex)
        self.closed_later.append(self.locks)


def test_a_mutex_that_is_first_used_in_a_collected_cycle_lends_no_connections(locks, server):
    other = unpickled(locks.lock("other"))
    original = Flusher(dlock.Locks(server.url))
    unpickled(original)
    original.__class__ = Service  # only the copy flushes
    gc.collect()

    with other:
        Flusher.closed_later.pop().close()
        assert locks.locked("other")


def test_a_subclass_may_have_its_own_flag_for_close(server):
    class Application(dlock.Locks):
        def close(self):
            self._closed = True
            super().close()

    with Application(server.url) as locks:
        used(locks.lock("key"))
    pytest.raises(dlock.Closed, locks.acquire, "key")
