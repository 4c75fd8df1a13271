"""A call on a young server outlasts the second for the holders, even if its wait is shorter."""
import asyncio
import time

import dlock
import pytest
from support import running_server


@pytest.mark.parametrize("method, keys", [
    ("acquire", "key"), ("acquire_async", "key"),
    ("acquire_all", ["key", "other"]), ("acquire_all_async", ["key", "other"]),
])
def test_a_short_wait_gets_a_free_lock(method, keys):
    async def in_task(call):
        return await call

    with running_server(is_marked=False) as server, dlock.Locks(server.url) as locks:
        began = time.monotonic()
        result = getattr(locks, method)(keys, wait=0.2)
        with asyncio.run(in_task(result)) if method.endswith("_async") else result as acquired:
            assert acquired.held and not server.is_free()
            assert time.monotonic() - began > 0.99
