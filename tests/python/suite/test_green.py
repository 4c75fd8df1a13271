"""gevent and eventlet, each in a process of its own."""
import pytest

SET_UPS = [
    "import gevent as green",
    "import gevent as green, gevent.monkey; gevent.monkey.patch_all()",
    "import eventlet as green",
    "import eventlet as green; green.monkey_patch()",
]


@pytest.mark.parametrize("first", SET_UPS)
def test_greenlets_take_turns_and_time_out(server, first):
    server.run(first=first, code="""
        import contextlib, resource
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
        mutex, fences = locks.lock("key", wait=PATIENCE), []

        def join(greenlet):
            (getattr(greenlet, "get", None) or greenlet.wait)()

        def give_up():
            with green.Timeout(0.1, False), mutex:
                raise AssertionError

        def work():
            with mutex as lock:
                green.sleep(0.001)
                fences.append(lock.fence)

        with mutex:
            join(green.spawn(give_up))
            until(lambda: server.waiters() == 0)

        for greenlet in [green.spawn(work) for _ in range(100)]:
            join(greenlet)
        assert len(fences) == 100 and fences == sorted(set(fences))

        def give_up_all():
            with green.Timeout(0.1, False), locks.acquire_all(["key", "a"], wait=PATIENCE):
                raise AssertionError

        def transfer(keys):
            with locks.acquire_all(keys, wait=PATIENCE) as both:
                assert locks.inspect(keys[0]).fence == both[0].fence

        with mutex:
            join(green.spawn(give_up_all))
            until(lambda: server.waiters() == 0 and not locks.locked("a"))
            with contextlib.suppress(dlock.Busy):
                join(green.spawn(locks.acquire_all, ["key", "a"]))
        for greenlet in [green.spawn(transfer, keys) for keys in [["a", "b"], ["b", "a"]] * 3]:
            join(greenlet)

        losses = []
        with contextlib.suppress(dlock.Lost), locks.acquire("lost", lease=3, on_lost=losses.append):
            server("del", "lost")
            until(lambda: losses)
        with locks.acquire("not lost", on_lost=losses.append):
            pass

        is_patched = time.sleep is green.sleep
        if is_patched:  # then the main greenlet yields too
            green.spawn(locks.acquire("key").release)
            work()
        if green.__name__ == "gevent":
            assert green.wait(timeout=PATIENCE), "a watcher is left"
    """)


def test_an_exit_in_a_signal_handler_releases_a_kept_lock(server):
    server.run("""
        import contextlib, gevent, signal

        for install in signal.signal, gevent.signal_handler:
            with contextlib.suppress(SystemExit), locks.acquire("key", keep=1000):
                install(signal.SIGALRM, lambda *_: sys.exit(0))
                gevent.spawn(signal.setitimer, signal.ITIMER_REAL, 0.01)
                gevent.sleep(PATIENCE)
            assert server("del", "key") == "0", install
    """)


@pytest.mark.parametrize("first", SET_UPS[:2])
def test_only_a_greenlet_that_waits_for_itself_is_logged(server, first):
    errors = server.run(first=first, code="""
        dlock._long_waits.QUIET, dlock._waiting._TICK = 0, 0.01

        def wait_twice(key):
            with locks.lock(key), locks.lock(key):
                pass

        with locks.acquire("other"):
            green.spawn(wait_twice, "other")
            green.spawn(wait_twice, "key")
            while server.waiters() == 0 or server("exists", "{other}:queue") == "0":
                green.sleep(0.01)
            green.sleep(0.1)
            green.sleep(0.1)  # a second turn of the hub, after the timers of both waits
            os._exit(0)
    """)
    [line] = errors.splitlines()
    assert "'key'" in line and "not reentrant" in line


@pytest.mark.parametrize("end", ["SystemExit", "RuntimeError"])
@pytest.mark.parametrize("first", SET_UPS[::2])
def test_an_exception_in_the_hub_stops_no_wait(server, first, end):
    errors = server.run(first=f"{first}\nEND = {end}", code="""
        import greenlet, itertools

        def trace(frame, event, _):
            global steps
            in_package = frame.f_code.co_filename.startswith(dlock.__path__[0])
            if greenlet.getcurrent() is not hub or not in_package:
                return None
            frame.f_trace_opcodes = True
            steps -= 1
            if steps == 0:
                raise END("from the handler")
            return trace

        def join(worker):
            global exits
            deadline = time.monotonic() + PATIENCE
            while not worker.dead:
                assert time.monotonic() < deadline, f"a call hangs after step {moment}"
                try:
                    green.sleep(0.001)
                except SystemExit:
                    exits += 1

        def work(key):
            locks.acquire(key, wait=PATIENCE).release()
            finished.append(key)

        exits = 0
        for moment in itertools.count(1):
            steps, finished = moment, []

            # In every second turn, a wait outlasts the exception, and so keeps the hub watching.
            keys = ["a", "key"][:1 + moment % 2]
            with locks.acquire("key"):
                workers = [green.spawn(work, key) for key in keys]
                is_gevent = green.__name__ == "gevent"
                hub = green.get_hub() if is_gevent else green.hubs.get_hub().greenlet
                sys.settrace(trace)
                join(workers[0])
                sys.settrace(None)
            join(workers[-1])
            assert finished == keys
            green.sleep(0)
            assert is_gevent or not green.hubs.get_hub().get_readers(), "a listener is left"
            if steps > 0:
                break

        assert moment > 20 and exits == (moment - 1 if END is SystemExit else 0)
        if is_gevent:
            assert green.wait(timeout=PATIENCE), "a watcher is left"
    """)
    assert end == "SystemExit" or "RuntimeError: from the handler" in errors


@pytest.mark.parametrize("first", SET_UPS)
def test_a_greenlet_that_drops_its_lock_gets_an_error(server, first):
    server.run(first=first, code="""
        def work(key):
            try:
                if locks.acquire(key):
                    return "has worked"
            except TypeError:
                return "refused"

        keys = [f"key{number}" for number in range(20)]
        for greenlet in [green.spawn(work, key) for key in keys]:
            assert (getattr(greenlet, "get", None) or greenlet.wait)() == "refused"
        until(lambda: not any(map(locks.locked, keys)))
    """)
