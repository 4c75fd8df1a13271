from concurrent.futures import ThreadPoolExecutor

import dlock
import pytest
from support import running_server


@pytest.fixture(scope="session")
def shared_server():
    with running_server() as server:
        yield server


@pytest.fixture
def server(shared_server):
    shared_server("flushall")
    return shared_server


@pytest.fixture
def own_server():
    """For a test that stops the server, or changes its settings."""
    with running_server() as server:
        yield server


@pytest.fixture
def threads():
    with ThreadPoolExecutor(8) as threads:
        yield threads


@pytest.fixture
def locks(server, threads):
    """Is closed before the threads are joined, which ends their waits."""
    with dlock.Locks(server.url) as locks:
        yield locks
