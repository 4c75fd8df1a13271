"""With a plain URL, no call fails for want of a replica."""
import signal

import dlock
import pytest
from support import add_replica, running_server


@pytest.mark.parametrize("fault", [signal.SIGSTOP, signal.SIGKILL])
def test_free_keys_are_acquired_although_a_replica_has_used_up_the_wait(fault):
    with running_server() as master, running_server() as replica:
        add_replica(master, replica)
        with dlock.Locks(master.url) as locks:
            locks.acquire("first").release()
            replica.process.send_signal(fault)
            with locks.acquire_all([f"key{i}" for i in range(70)], wait=0.9) as group:
                assert group.held
