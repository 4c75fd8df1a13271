"""Signals, forks and descriptors."""
import itertools
import os
import subprocess
import sys

import dlock
import pytest
from support import PATIENCE, WITHOUT_ASAN


@pytest.fixture
def preload(tmp_path, monkeypatch):
    def preload(name):
        library = tmp_path / "preloaded.so"
        source = os.path.join(os.path.dirname(__file__), name)
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, source], check=True,
                       env=WITHOUT_ASAN)
        monkeypatch.setenv("LD_PRELOAD", f"{os.environ.get('LD_PRELOAD', '')} {library}")

    return preload


def test_ctrl_c_ends_a_wait(server):
    server.run("""
        import signal
        signal.signal(signal.SIGINT, signal.default_int_handler)

        def press():
            until(lambda: server.waiters() == 1)
            os.kill(os.getpid(), signal.SIGINT)

        with locks.acquire("key"):
            try:
                threading.Thread(target=press).start()
                locks.acquire("key", wait=math.inf)
            except KeyboardInterrupt:
                until(lambda: server.waiters() == 0)
    """)


@pytest.mark.parametrize("step", ["Handle(locks._factory()).wait", "sleep_ms"])
def test_a_step_of_a_wait_runs_signal_handlers_itself(server, step):
    """Bytecode runs none in a child that a thread has forked. A loop without bytecode shows the
    same without a fork."""
    server.run(f"""
        import collections, itertools, signal
        from dlock._native import Handle, sleep_ms
        signal.signal(signal.SIGALRM, signal.default_int_handler)

        pauses = iter([50] * 200)
        alarm = map(signal.setitimer, [signal.ITIMER_REAL], [0.01])
        try:
            collections.deque(itertools.chain(alarm, map({step}, pauses)))
        except KeyboardInterrupt:
            pass
        assert list(pauses)
    """)


@pytest.mark.parametrize("is_reusable", [False, True])
def test_ctrl_c_at_each_bytecode_leaves_no_lock(locks, is_reusable):
    def trace(frame, event, _):
        frame.f_trace_opcodes = frame.f_code.co_filename.startswith(dlock.__path__[0])
        if event == "opcode" and next(counter) == moment:
            raise KeyboardInterrupt
        return trace

    mutex = locks.lock("key", wait=PATIENCE)
    for moment in itertools.count():
        block = mutex if is_reusable else locks.acquire("key", wait=PATIENCE)
        counter = itertools.count()
        sys.settrace(trace)
        try:
            with block:
                break
        except KeyboardInterrupt:
            locks.acquire("key", wait=PATIENCE).release()  # while the traceback keeps all frames
        finally:
            sys.settrace(None)
    assert moment > 20


def test_signals_and_low_descriptors_belong_to_the_program(server):
    server.run("""
        import asyncio, signal
        loop = asyncio.new_event_loop()
        os.close(0)
        loop.run_until_complete(locks.locked_async("key"))
        assert os.open(os.devnull, os.O_RDONLY) == 0

        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        os.kill(os.getpid(), signal.SIGTERM)
        locks.locked("key")
        assert signal.sigpending() == {signal.SIGTERM}
    """)


def test_an_unused_locks_has_no_descriptor(server):
    server.run(first="import os; before = os.listdir('/dev/fd')", code="""
        assert os.listdir("/dev/fd") == before
        locks.acquire("key").release()
    """)


def test_a_close_and_a_fork_leave_no_descriptor(server):
    server.run(first="import os; before = os.listdir('/dev/fd')", code="""
        locks.acquire("key").release()
        let_threads_rest()
        if os.fork() == 0:
            os._exit(os.listdir("/dev/fd") != before)
        assert os.wait()[1] == 0

        locks.close()
        assert os.listdir("/dev/fd") == before
    """)


def test_a_child_keeps_the_descriptors_that_it_has_reused(server):
    server.run("""
        import ctypes
        locks.acquire("key").release()
        let_threads_rest()
        if ctypes.PyDLL(None).fork() == 0:
            os.closerange(3, 100)
            reused = [os.open(os.devnull, os.O_RDONLY) for _ in range(20)]
            locks.acquire("key").release()
            assert all(os.readlink(f"/dev/fd/{fd}") == os.devnull for fd in reused)
            sys.exit(0)
        assert os.wait()[1] == 0
    """)


@pytest.mark.parametrize("fork", ["os.fork", "ctypes.PyDLL(None).fork"])
def test_a_child_has_its_own_locks(server, fork):
    server.run(f"""
        import ctypes
        mutex = locks.lock("key", wait=0)
        with mutex as lock:
            locks.locked("key")
            let_threads_rest()
            if {fork}() == 0:
                assert not lock.held and not mutex.acquire()
                locks.acquire("other").release()
                sys.exit(0)
            assert os.wait()[1] == 0
    """)


@pytest.mark.parametrize("fork", ["fork_by_os", "fork_by_multiprocessing"])
def test_a_fork_waits_for_a_lookup(server, fork, preload):
    preload("resolver.c")
    server.run(f"""
        import contextlib, ctypes, multiprocessing

        def fork_by_os():
            if os.fork() == 0:
                os._exit(0)
            os.wait()

        def fork_by_multiprocessing():
            child = multiprocessing.get_context("fork").Process()
            child.start()
            child.join()

        def look_up():
            with contextlib.suppress(dlock.Error):
                dlock.Locks("redis://db.test").locked("key")

        began = time.monotonic()
        threading.Thread(target=look_up, daemon=True).start()
        until(lambda: ctypes.c_int.in_dll(ctypes.CDLL(None), "lookups").value > 0)
        {fork}()
        assert time.monotonic() - began > 0.098  # dlock's clock counts whole milliseconds
        os._exit(0)
    """)


def test_forks_while_other_threads_are_in_calls(server):
    server.run("""
        mutex = locks.lock("key")

        def work():
            while True:
                with mutex:
                    pass

        def sockets():
            return [entry for entry in os.scandir("/dev/fd") if "socket" in os.readlink(entry)]

        before = len(sockets())
        with mutex:  # until both connections are open: ASan's malloc is not safe for a fork
            for _ in range(3):
                threading.Thread(target=work, daemon=True).start()
            until(lambda: server.waiters() == 3 and server("pubsub", "channels"))

        for _ in range(10):
            with mutex:
                pass
            if os.fork() == 0:
                assert len(sockets()) == before
                with mutex:
                    pass
                sys.exit(0)
            assert os.wait()[1] == 0
    """)


def test_a_close_goes_on_after_a_waiting_thread_has_read_its_wake_up(server, preload):
    """That thread must wake the driver again. Here no timer does it later."""
    preload("gate.c")
    server.run("""
        import ctypes
        is_shut = ctypes.c_int.in_dll(ctypes.CDLL(None), "is_shut")
        has_waiter = ctypes.c_int.in_dll(ctypes.CDLL(None), "has_waiter")

        def work():
            while not has_waiter.value:  # a thread does not stand in while the driver is busy
                lock = locks.acquire("key")
                is_shut.value = True
                lock.release()
                is_shut.value = False

        locks.acquire("key").release()  # loads the scripts, so that a release has one reply
        witness = locks.acquire("witness", lease=10000)
        threading.Thread(target=work, daemon=True).start()
        until(lambda: has_waiter.value)

        closer = threading.Thread(target=locks.close, daemon=True)
        closer.start()
        until(lambda: not witness.held)
        is_shut.value = False

        closer.join(PATIENCE)
        if closer.is_alive():
            print("The close has not ended.", file=sys.stderr)
            os._exit(1)  # an ordinary exit would wait for it too
    """)
