"""The cost of a call: its system calls, and which thread reads its reply."""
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
