"""Takes a lock with redis-py, again and again. peers.cc says how it is told to.

    worker.py PORT
"""
import sys
import time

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
version = f"{redis.__version__}, Python {sys.version.split()[0]}"
for line in sys.stdin:
    library, hold_ms, until = line.split()
    try:
        lock = redis.lock.Lock(client, library, timeout=LEASE)
        turns = take_turns(lock, int(hold_ms) / 1000, int(until))
        print(f"{turns}done {version}", flush=True)
    except redis.RedisError as error:
        print(f"failed {error}", flush=True)
