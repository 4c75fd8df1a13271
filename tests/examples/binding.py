"""Tests of examples/dlock.py. test_python.sh starts the server, and sets the environment."""
import gc
import math
import multiprocessing
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import dlock

URL = os.environ["REDIS_URL"]
PATIENCE = 120


def redis(*words):
    command = ["redis-cli", "-s", URL.removeprefix("unix://"), *words]
    return subprocess.check_output(command, text=True).strip()


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.01)


def waiters():
    return int(redis("zcard", "{key}:queue"))


def is_free():
    return redis("exists", "key", "{key}:queue") == "0"


def python(code, **options):
    start = f"import atexit, dlock, math, threading\nlocks = dlock.Locks({URL!r})\n"
    return subprocess.Popen([sys.executable, "-c", start + code], text=True, **options)


def fence_of(locks):
    with locks.acquire("key", wait=PATIENCE) as lock:
        return lock.fence


class Binding(unittest.TestCase):
    def setUp(self):
        redis("flushall")
        self.threads = ThreadPoolExecutor(8)
        self.locks = dlock.Locks(URL)
        self.addCleanup(self.threads.shutdown)
        self.addCleanup(self.locks.close)

    def test_one_queue_with_c_and_the_command(self):
        holder = self.locks.acquire("key")
        with tempfile.TemporaryFile("a+") as log:
            programs = []
            in_python = "with locks.acquire('key', wait=math.inf) as lock:\n" \
                        "    print('python', lock.fence, flush=True)"
            for start in (
                lambda: subprocess.Popen(
                    ["sh", "-c", r"printf 'acquire key 30000\nrelease\n' | any-dlock waiting"],
                    stdout=log),
                lambda: python(in_python, stdout=log),
                lambda: subprocess.Popen(
                    ["dlock", "-u", URL, "key", "sh", "-c", "echo command $DLOCK_FENCE"],
                    stdout=log),
                lambda: python(in_python, stdout=log),
            ):
                programs.append(start())
                until(lambda: waiters() == len(programs))
            holder.release()
            self.assertEqual([program.wait(PATIENCE) for program in programs], [0] * 4)
            log.seek(0)
            turns = [line.split() for line in log if not line.startswith(("ready", "released"))]
        self.assertEqual([who for who, _ in turns], ["acquired", "python", "command", "python"])
        fences = [holder.fence] + [int(fence) for _, fence in turns]
        self.assertEqual(fences, sorted(set(fences)))

    def test_a_lock_is_renewed(self):
        with self.locks.acquire("key", lease=6) as lock:
            until(lambda: int(redis("pttl", "key")) < 5500)
            first_end = int(redis("pttl", "key")) + time.monotonic() * 1000
            until(lambda: int(redis("pttl", "key")) + time.monotonic() * 1000 > first_end + 1000)
            self.assertTrue(lock.held)
        self.assertFalse(lock.held)
        self.assertTrue(is_free())

    def test_each_failure_has_its_exception(self):
        with self.assertRaises(dlock.Lost), self.locks.acquire("key") as lock:
            self.assertRaises(dlock.Busy, self.locks.acquire, "key")
            self.assertRaises(dlock.Busy, self.locks.acquire, "key", wait=0.2)
            subprocess.run(["dlock", "-u", URL, "break", "key"], capture_output=True, check=True)
            until(lambda: not lock.held)
        with dlock.Locks(URL + ".missing") as nowhere:
            self.assertRaises(dlock.Unreachable, nowhere.acquire, "key")
            self.assertRaises(dlock.Unreachable, nowhere.acquire, "key", wait=0.2)
        self.assertRaises(dlock.Closed, nowhere.acquire, "key")

    def test_a_loss_does_not_hide_the_exception_of_the_block(self):
        with self.assertRaises(KeyError), self.locks.acquire("key"):
            redis("del", "key")
            raise KeyError

    def test_a_second_release_does_nothing(self):
        with self.locks.acquire("key") as lock:
            lock.release()

    def test_keys_may_have_any_bytes(self):
        with self.locks.acquire("a\0b"), self.locks.acquire("a"), self.locks.acquire(b"\xff"):
            self.assertRaises(dlock.Busy, self.locks.acquire, b"a\0b")
        with self.locks.acquire("замок"):
            self.assertEqual(redis("exists", "замок".encode()), "1")

    def test_bad_arguments(self):
        for url in "", "http://host", URL + "\0?db=1":
            self.assertRaises(ValueError, dlock.Locks, url)
        for key in "", "k" * 257:
            self.assertRaises(ValueError, self.locks.acquire, key)
        for key in None, 7:
            self.assertRaises(TypeError, self.locks.acquire, key)
        for wait in -0.001, math.nan:
            self.assertRaises(ValueError, self.locks.acquire, "key", wait=wait)
        for lease in 0, -1, math.nan, math.inf, 2**64 + 30:
            self.assertRaises(ValueError, self.locks.acquire, "key", lease=lease)
        self.assertTrue(is_free())

    def test_ctrl_c_ends_a_wait_and_leaves_no_ticket(self):
        def press():
            until(lambda: waiters() == 1)
            os.kill(os.getpid(), signal.SIGINT)

        signal.signal(signal.SIGINT, signal.default_int_handler)
        with dlock.Locks(URL) as other, other.acquire("key"):
            self.threads.submit(press)
            self.assertRaises(KeyboardInterrupt, self.locks.acquire, "key", wait=math.inf)
            until(lambda: waiters() == 0)
        self.assertTrue(is_free())
        self.assertIs(signal.getsignal(signal.SIGINT), signal.default_int_handler)

    def test_ctrl_c_at_any_moment_leaves_no_lock(self):
        self.addCleanup(signal.signal, signal.SIGALRM,
                        signal.signal(signal.SIGALRM, signal.default_int_handler))
        other = dlock.Locks(URL)
        gc.collect()  # Python would ignore an interrupt inside another test's finalizer
        for _ in range(200):
            with self.assertRaises(KeyboardInterrupt):
                signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-6, 5e-4))
                fence_of(self.locks)
                until(lambda: False)  # one long sleep would miss a signal that comes just before it
            fence_of(other)

    def test_threads_exclude_each_other(self):
        def work(_):
            with self.locks.acquire("key", wait=PATIENCE) as lock:
                steps.append(lock.fence)
                time.sleep(0.001)
                steps.append(lock.fence)

        steps = []
        list(self.threads.map(work, range(50)))
        self.assertEqual(steps, sorted(list(set(steps)) * 2))

    def test_close_ends_the_waits_of_other_threads(self):
        lock = self.locks.acquire("key")
        waits = [self.threads.submit(self.locks.acquire, "key", wait=math.inf) for _ in range(3)]
        until(lambda: waiters() == 3)
        self.locks.close()
        for wait in waits:
            self.assertIsInstance(wait.exception(PATIENCE), dlock.Closed)
        self.assertTrue(is_free())
        self.assertRaises(dlock.Lost, lock.release)

    def test_a_dropped_lock_is_released(self):
        lock = dlock.Locks(URL).acquire("key")
        gc.collect()
        self.assertTrue(lock.held)
        with self.assertWarns(RuntimeWarning):
            del lock
        self.assertTrue(is_free())
        with self.assertWarns(RuntimeWarning):
            self.locks.acquire("key")
            until(is_free)

    def test_an_exit_releases_and_ends_waits(self):
        program = python("lock = locks.acquire('key')\n"
                         "threading.Thread(target=lambda: locks.acquire('key', wait=math.inf),\n"
                         "                 daemon=True).start()\n"
                         "atexit.register(lambda: locks.acquire('other').release())\n"
                         "input()", stdin=subprocess.PIPE, stderr=subprocess.PIPE)
        until(lambda: waiters() == 1)
        self.assertEqual(program.communicate("\n", PATIENCE)[1], "")
        self.assertEqual(program.returncode, 0)
        self.assertTrue(is_free())

    def test_a_forked_child_has_its_own_locks(self):
        def child():
            assert not lock.held
            self.assertRaises(dlock.Lost, lock.release)
            self.assertRaises(dlock.Busy, self.locks.acquire, "key")
            self.locks.acquire("other").release()
            self.locks.close()

        with self.locks.acquire("key") as lock:
            waiter = self.threads.submit(fence_of, self.locks)
            until(lambda: waiters() == 1)
            process = multiprocessing.get_context("fork").Process(target=child, daemon=True)
            process.start()
            process.join(PATIENCE)
            self.assertEqual(process.exitcode, 0)
        self.assertGreater(waiter.result(PATIENCE), lock.fence)

    def test_locks_can_be_sent_to_a_spawned_process(self):
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            self.assertLess(pool.apply(fence_of, [self.locks]), fence_of(self.locks))


if __name__ == "__main__":
    unittest.main()
