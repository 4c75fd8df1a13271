"""Measures the Python package with few and with many threads on one key, on a private server.

It fails if the many threads reach less than 0.8 of the rate of the few."""
import argparse
import contextlib
import pathlib
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import dlock

FEW, MANY = 64, 640
TARGET = 0.8
ROUNDS = 5
WARM_UP, SPAN = 1, 2  # in seconds


@contextlib.contextmanager
def private_locks() -> Iterator[dlock.Locks]:
    script = pathlib.Path(__file__).parents[1] / "tools/packages/server.sh"
    with tempfile.TemporaryDirectory() as folder:
        server = subprocess.Popen(
            ["sh", script, "--port", "0", "--unixsocket", f"{folder}/socket", "--save", "",
             "--dir", folder], stdout=subprocess.DEVNULL)
        try:
            with dlock.Locks(f"unix://{folder}/socket?abstain_ms=0") as locks:
                locks.acquire("key", wait=9).release()
                yield locks
        finally:
            server.kill()
            server.wait()


def pairs_per_second(locks: dlock.Locks, count: int) -> float:
    mutex, stop = locks.lock("key"), threading.Event()
    pairs = 0

    def work() -> None:
        nonlocal pairs
        while not stop.is_set():
            with mutex:
                pairs += 1

    with ThreadPoolExecutor(count) as threads:
        try:
            with mutex:  # or the first threads would slow down the start of the others
                workers = [threads.submit(work) for _ in range(count)]
            time.sleep(WARM_UP)

            before, began_at = pairs, time.monotonic()
            time.sleep(SPAN)
            rate = (pairs - before) / (time.monotonic() - began_at)
        finally:
            stop.set()

    for worker in workers:
        worker.result()
    return rate


def main() -> int:
    argparse.ArgumentParser(description=__doc__).parse_args()

    print(f"pairs a second\n{FEW:4} threads {MANY:4} threads  ratio")
    ratios = []
    with private_locks() as locks:
        for _ in range(ROUNDS):
            few, many = pairs_per_second(locks, FEW), pairs_per_second(locks, MANY)
            ratios.append(many / few)
            print(f"{few:12.0f} {many:12.0f} {ratios[-1]:6.2f}", flush=True)

    ratio = statistics.median(ratios)
    print(f"median ratio {ratio:.2f}; the target is {TARGET}")
    return 0 if ratio >= TARGET else 1


if __name__ == "__main__":
    sys.exit(main())
