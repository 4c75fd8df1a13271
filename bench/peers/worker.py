"""Takes a lock with redis-py or dlock's package, again and again. peers.cc says how it is told to.

    worker.py PORT [URL_FOR_DLOCK]
"""
import sys
import time

import dlock
import redis
import redis.lock

LEASE = 30


def take_turns(lock, hold, until):
    """Until then; the instants at which the lock was asked for, acquired and released."""
    turns = []
    acquired = 0
    while acquired < until:
        asked = time.monotonic_ns()
        lock.acquire()
        acquired = time.monotonic_ns()
        if hold > 0 and acquired < until:
            time.sleep(hold)
        released = time.monotonic_ns()
        lock.release()
        turns.append(f"{asked} {acquired} {released}\n")
    return "".join(turns)


client = redis.Redis("127.0.0.1", int(sys.argv[1]))
url = "".join(sys.argv[2:]) or f"redis://127.0.0.1:{sys.argv[1]}"
locks = dlock.Locks(f"{url}?abstain_ms=0")  # the server is young
for line in sys.stdin:
    library, hold_ms, until = line.split()
    try:
        if library == "dlock-python":
            lock, version = locks.lock(library, lease=LEASE), dlock.__version__
        else:
            lock, version = redis.lock.Lock(client, library, timeout=LEASE), redis.__version__
        turns = take_turns(lock, int(hold_ms) / 1000, int(until))
        print(f"{turns}done {version}, Python {sys.version.split()[0]}", flush=True)
    except (redis.RedisError, dlock.Error) as error:
        print(f"failed {error}", flush=True)
