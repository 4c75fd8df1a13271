"""The cost of a call: its system calls, and which thread reads its reply."""
import os
import re
import statistics
import subprocess
import sys

from support import PATIENCE


def test_a_pair_makes_fewer_system_calls_than_with_redis_py(server, tmp_path):
    def count(lock):
        code = f"""if True:
            import dlock, os, redis
            lock = {lock}
            for _ in range(300):
                lock.acquire()
                lock.release()
                os.getppid()
        """
        subprocess.run(["strace", "-f", "-o", tmp_path / "calls", sys.executable, "-c", code],
                       check=True, timeout=3 * PATIENCE)
        calls = re.findall(r"^\d+ +(\w+)\(", (tmp_path / "calls").read_text(), re.MULTILINE)
        return [len(pair.split()) for pair in " ".join(calls).split("getppid")[1:-1]]

    ours = count(f"dlock.Locks({server.url!r}).lock('key')")
    theirs = count(f"redis.Redis(unix_socket_path={server.socket!r}).lock('key', timeout=30)")
    print("medians: dlock", statistics.median(ours), "redis-py", statistics.median(theirs))

    # On a busy machine the two threads often meet at a mutex, which adds calls to those pairs.
    lower_quartile = statistics.quantiles(ours)[0]
    assert lower_quartile < min(theirs)


def test_a_waiting_thread_reads_its_own_reply(server, tmp_path):
    """The server pauses, so that the caller is waiting when the reply comes."""
    code = f"""if True:
        import dlock, os, redis
        locks = dlock.Locks({server.url!r})
        admin = redis.Redis(unix_socket_path={server.socket!r})
        for _ in range(30):
            admin.client_pause(20)
            locks.acquire("key").release()
        print(os.getpid())
    """
    command = ["strace", "-f", "-e", "trace=recvfrom", "-o", tmp_path / "calls",
               sys.executable, "-c", code]
    caller = subprocess.check_output(command, text=True, timeout=3 * PATIENCE).strip()

    # The reply to an acquire is an integer, and the reply to the pause is not.
    calls = (tmp_path / "calls").read_text()
    assert caller in re.findall(r'^(\d+) .*recvfrom.*":', calls, re.MULTILINE)


def test_a_waiting_thread_learns_of_a_reply_that_the_driver_has_read(server, tmp_path):
    shim = tmp_path / "slow_driver.so"
    source = os.path.join(os.path.dirname(__file__), "slow_driver.c")
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", shim, source], check=True)

    # The handle is the package's own. It lets the caller arrive at each step of the driver's work.
    code = f"""if True:
        import ctypes, dlock, time
        missed = ctypes.c_int.in_dll(ctypes.CDLL(None), "missed_replies")
        locks = dlock.Locks("unix://{server.socket}?command_timeout_ms=600000")
        for pause_us in range(0, 4000, 20):
            handle = locks._inspect("key")
            time.sleep(pause_us / 1e6)
            while not handle.wait(True):
                pass
            assert missed.value == 0
    """
    subprocess.run([sys.executable, "-c", code], env={**os.environ, "LD_PRELOAD": str(shim)},
                   check=True, timeout=3 * PATIENCE)
