"""Which imports may be lazy."""
import inspect
import typing

import dlock
import pytest


def test_only_the_import_of_the_package_loads_modules(server):
    """A later import could fail during the exit, or hang in a forked child."""
    assert "was lost" in server.run("""
        loaded = set(sys.modules)
        assert "asyncio" not in loaded

        @locks.lock("key", on_lost=print)
        def work():
            assert locks.inspect("key").holders == 1

        work()
        locks.acquire_all(["a", "b"], wait=PATIENCE).release()
        lock = locks.acquire("key", lease=1, wait=PATIENCE)
        server("del", "key")
        until(lambda: not lock.held)
        locks.close()
        assert set(sys.modules) == loaded
    """, first="""if True:
        import dlock, sys
        own = set(sys.modules)
        import support
        for name in set(sys.modules) - own - {"support"}:  # these would hide a later import
            del sys.modules[name]
    """)


@pytest.mark.parametrize("name", ["Info", "Lock", "LockGroup", "Locks", "Mutex"])
def test_the_annotations_can_be_evaluated(name):
    """inspect.signature() evaluates them, and would fail on a name that only mypy imports."""
    kind = getattr(dlock, name)
    typing.get_type_hints(kind)
    for _, method in inspect.getmembers(kind, inspect.isfunction):
        inspect.signature(method)
