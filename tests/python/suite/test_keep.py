"""The argument `keep`."""
import asyncio
import signal
import time

import dlock
import pytest
from support import PATIENCE, until


def remaining(server):
    return int(server("pttl", "key")) / 1000


@pytest.mark.parametrize("holders", [1, 2, dlock.SHARED])
def test_the_lock_stays_after_the_program(server, holders):
    assert server.run(f"""
        with locks.acquire("key", keep=1000, holders={holders}) as lock:
            time.sleep(0.2)
        assert not lock.held
    """) == ""
    assert 500 < remaining(server) < 999.9


def test_it_counts_from_the_grant_and_not_from_the_wait(locks, server, threads):
    def work():
        with locks.acquire("key", keep=1000, wait=PATIENCE):
            pass

    with locks.acquire("key"):
        waiter = threads.submit(work)
        until(lambda: server.waiters() == 1)
        time.sleep(0.5)
        released_at = time.monotonic()
    waiter.result()
    assert remaining(server) > 999.9 - (time.monotonic() - released_at)


def test_it_shortens_a_lease_in_asyncio(locks, server):
    async def work():
        async with locks.lock("key", lease=5000, keep=1000):
            pass

    asyncio.run(work())
    assert 500 < remaining(server) <= 1000


@pytest.mark.parametrize("status", [None, 0])
def test_an_exit_with_success_keeps(server, status):
    assert server.run(f"""
        with locks.acquire("key", keep=1000):
            sys.exit({status})
    """) == ""
    assert remaining(server) > 500


@pytest.mark.parametrize("handler", ["lambda number, frame: sys.exit(0)", "lambda *_: sys.exit()"])
def test_an_exit_from_a_signal_handler_releases(server, handler):
    assert server.run(f"""
        import signal
        signal.signal(signal.SIGTERM, {handler})
        with locks.acquire("key", keep=1000):
            signal.raise_signal(signal.SIGTERM)
    """) == ""
    assert server.is_free()


def test_an_exit_after_an_interruption_releases(server):
    server.run("""
        import asyncio, contextlib, signal
        from signal import SIGALRM

        def soon():
            signal.setitimer(signal.ITIMER_REAL, 0.01)

        def catches(handler):
            signal.signal(SIGALRM, handler)
            try:
                signal.raise_signal(SIGALRM)
            except BaseException:
                sys.exit(0)

        def cancels(*arguments):
            del arguments  # the handler itself is not recognized
            raise asyncio.CancelledError

        async def task(handler):
            asyncio.get_running_loop().add_signal_handler(SIGALRM, handler)
            soon()
            await asyncio.sleep(PATIENCE)

        def is_kept(job, argument):
            with contextlib.suppress(SystemExit), locks.acquire("key", keep=1000):
                job(argument)
            return server("del", "key") == "1"

        async def finishes():
            sys.exit(0)

        def handles_a_timeout(seconds):
            try:
                asyncio.run(asyncio.wait_for(asyncio.sleep(PATIENCE), seconds))
            except TimeoutError:
                sys.exit(0)

        assert is_kept(asyncio.run, finishes()) and is_kept(handles_a_timeout, 0.01)
        kept = [is_kept(catches, signal.default_int_handler), is_kept(catches, lambda *_: 1 / 0),
                is_kept(catches, cancels), is_kept(asyncio.run, task(sys.exit))]
        assert not any(kept), kept
    """)


@pytest.mark.parametrize("library", ["asyncio", "uvloop"])
def test_an_exit_in_an_event_loop_keeps_unless_it_is_from_a_callback(server, library):
    server.run("""
        import asyncio, contextlib, signal

        def is_kept(start):
            with contextlib.closing(new_event_loop()) as loop:
                with contextlib.suppress(SystemExit), locks.acquire("key", keep=1000):
                    loop.run_until_complete(start(loop) or loop.create_future())
            return server("del", "key") == "1"

        async def task(loop):
            sys.exit(0)

        async def thread(loop):
            await loop.run_in_executor(None, sys.exit)

        def handler(loop):
            loop.add_signal_handler(signal.SIGTERM, sys.exit, 0)
            loop.call_soon(signal.raise_signal, signal.SIGTERM)

        def timer(loop):
            loop.call_later(0.01, lambda: sys.exit(0))

        kept = list(filter(is_kept, [task, thread, handler, timer]))
        assert kept == [task, thread], kept
    """, first=f"from {library} import new_event_loop")


def test_anything_else_releases(locks, server):
    for end in KeyError(), SystemExit(1), SystemExit(0.0), SystemExit("failed"), GeneratorExit():
        with pytest.raises(type(end)), locks.acquire("key", keep=1000):
            raise end

    locks.acquire("key", keep=1000).release()
    mutex = locks.lock("key", keep=1000)
    assert mutex.acquire()
    mutex.release()

    with locks.acquire("key", keep=0.01):
        time.sleep(0.02)
    assert server.is_free()


def test_a_mutex_does_not_wait_to_repeat_the_work(locks):
    tick = locks.lock("key", keep=PATIENCE)(lambda: None)
    tick()
    pytest.raises(dlock.Busy, tick)


@pytest.mark.parametrize("is_known", [False, True])
def test_a_lost_lock_is_not_kept(locks, server, is_known):
    with pytest.raises(dlock.Lost), locks.acquire("key", keep=1000, lease=3) as lock:
        server("del", "key")
        until(lambda: not (is_known and lock.held))
    assert server.is_free()


def test_a_cancelled_end_still_keeps(locks, server):
    async def work():
        async with locks.acquire_async("key", lease=5000, keep=1000):
            server("client", "pause", "300")
            asyncio.current_task().cancel()

    pytest.raises(asyncio.CancelledError, asyncio.run, work())
    locks.locked("key")  # its reply follows all earlier commands
    assert 500 < remaining(server) <= 1000


def test_it_is_retried_after_an_outage(own_server, caplog):
    with dlock.Locks(own_server.url) as locks:
        with locks.acquire("key", lease=500, keep=1000, on_lost=print):
            own_server.stop()
        assert "could not keep" in caplog.text

        time.sleep(0.3)
        own_server.start()
        until(lambda: remaining(own_server) > 500)


@pytest.mark.parametrize("lease, keep", [(500, 2), (2, 500)])
def test_an_expiry_after_the_block_is_no_loss(own_server, caplog, lease, keep):
    with dlock.Locks(f"unix://{own_server.socket}?command_timeout_ms=2000") as locks:
        with locks.acquire("key", lease=lease, keep=keep, wait=PATIENCE):
            own_server.process.send_signal(signal.SIGSTOP)
        own_server.process.send_signal(signal.SIGCONT)
    assert "has ended, but dlock could not" in caplog.text


def test_a_close_does_not_release_what_could_not_be_kept(own_server):
    with dlock.Locks(own_server.url) as locks:
        with locks.acquire("key", lease=500, keep=1000):
            own_server.stop()
        own_server.start()
    assert not own_server.is_free()
