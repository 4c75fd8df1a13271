"""The end of a program."""
import sys

import pytest
from support import PATIENCE, ask_web_server, running_program


def test_an_exit_releases_and_ends_waits_quietly(server):
    assert server.run("""
        import atexit
        lock = locks.acquire("key", on_lost=print)
        threading.Thread(target=locks.lock("key").acquire, daemon=True).start()
        atexit.register(lambda: locks.acquire("other").release())
        until(lambda: server.waiters() == 1)
    """) == ""
    assert server.is_free()


@pytest.mark.parametrize("crowd", ["", "while api.Py_AtExit(api.getpid) == 0: pass"])
def test_a_daemon_thread_keeps_its_lock_during_older_exit_handlers(server, crowd):
    first = "import atexit; atexit.register(lambda: print(server.is_free(), file=sys.stderr))"
    assert server.run(first=first, code=f"""
        import ctypes
        api = ctypes.PyDLL(None)
        {crowd}

        def work():
            with locks.acquire("key"):
                time.sleep(10 * PATIENCE)

        threading.Thread(target=work, daemon=True).start()
        until(lambda: not server.is_free())
    """) == "False\n"
    assert server.is_free()


def test_a_finalizer_keeps_the_locks_and_gets_no_new_one(server):
    assert server.run("""
        import socket

        class Finalizer:
            def __del__(self):
                del self.lock
                self.client.sendall(b"EXISTS key\\r\\n")
                self.write(2, self.client.recv(10).strip())
                try:
                    self.locks.acquire("key", wait=self.patience)
                except self.closed:
                    self.write(2, b" closed")

        last = Finalizer()
        last.locks, last.write, last.closed, last.patience = locks, os.write, dlock.Closed, PATIENCE
        last.client = socket.socket(socket.AF_UNIX)
        last.client.connect(server.socket)
        last.lock = dlock.Locks(server.url).acquire("key")
    """) == ":1 closed"
    assert server.is_free()


def test_a_generator_that_the_exit_closes_releases_quietly(server):
    assert server.run("""
        def rows():
            with locks.acquire("key"), locks.lock("other"):
                yield

        unfinished = rows()
        next(unfinished)
    """) == ""
    assert server("exists", "key", "other") == "0"


def test_an_exit_handler_may_end_a_block(server):
    assert server.run("""
        import atexit
        mutex = locks.lock("key")
        mutex.__enter__()
        atexit.register(mutex.__exit__, None, None, None)
    """) == ""


def test_an_exit_reports_a_lost_lock_that_was_never_released(server):
    assert "was lost" in server.run("""
        lock = locks.acquire("key", lease=3, wait=PATIENCE)
        server("del", "key")
        until(lambda: not lock.held)
    """)


APPLICATION = """if True:
    import ctypes, dlock
    locks = dlock.Locks({url!r})
    mutex = locks.lock("request")
    mutex.locked()

    @mutex
    def application(environment, start):
        leader = locks.acquire("key", lease=1000)
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(leader))  # as a daemon thread would
        start("200 OK", [])
        return [b"%d" % mutex.locked()]
"""


def test_a_worker_of_gunicorn_locks_and_releases_at_its_exit(server, tmp_path):
    (tmp_path / "app.py").write_text(APPLICATION.format(url=server.url))
    address = f"{server.folder}/web"
    command = [sys.executable, "-m", "gunicorn", "--preload", "--bind", f"unix:{address}", "app"]

    with running_program(command, tmp_path) as program:
        assert ask_web_server(address, "GET /").split()[-1] == "1" and not server.is_free()
        program.terminate()
        assert program.wait(PATIENCE) == 0
    assert server.is_free()


def test_a_worker_that_c_has_forked_locks_and_releases_at_its_exit(server, tmp_path):
    """As under uWSGI, the fork runs none of Python's hooks."""
    (tmp_path / "app.py").write_text(APPLICATION.format(url=server.url))
    assert server.run(f"""
        sys.path.append({str(tmp_path)!r})
        import app, ctypes
        os.register_at_fork(after_in_child=lambda: os._exit(1))
        own = app.locks.acquire("master")
        let_threads_rest()
        if ctypes.PyDLL(None).fork() == 0:
            assert app.application(None, lambda *_: None) == [b"1"] and not server.is_free()
            sys.exit(0)
        assert os.wait()[1] == 0 and server.is_free() and locks.locked("master")
    """) == ""
