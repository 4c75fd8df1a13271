"""A worker of test_transfers.py. Its first argument is "signals" or "tasks"."""
import asyncio
import mmap
import random
import signal
import sys
import time
import warnings

import dlock

KEYS = "a", "ab", "b", "é"
OPTIONS = {"wait": 90, "lease": 1000}


class Teller:
    def __init__(self, url, path, wanted, seed):
        self.locks = dlock.Locks(url)
        with open(path, "r+b") as file:
            numbers = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        self.balances, self.fences = numbers[0::2], numbers[1::2]
        self.left = int(wanted)
        self.random = random.Random(int(seed))
        self.interrupted = self.overlaps = 0

    def plan(self):
        """Returns two accounts, their keys, and when to interrupt the call; 0 = never."""
        pair = self.random.sample(range(len(KEYS)), 2)
        delay = self.random.choice([0, 0, self.random.uniform(1e-6, 0.003)])
        return pair, [KEYS[account] for account in pair], delay

    def transfer(self, pair, both):
        before = [self.balances[account] for account in pair]
        for account, lock in zip(pair, both):
            self.overlaps += self.fences[account] >= lock.fence
            self.fences[account] = lock.fence

        time.sleep(0.0001)
        for account, lock, balance, change in zip(pair, both, before, (-1, 1)):
            self.balances[account] = balance + change
            self.overlaps += self.fences[account] != lock.fence
        self.left -= 1

    def signals(self):
        # A signal between the call's return and the `with` drops the locks, which releases them.
        warnings.filterwarnings("ignore", "A garbage-collected lock")
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        while self.left > 0:
            pair, keys, delay = self.plan()
            try:
                signal.setitimer(signal.ITIMER_REAL, delay)
                with self.locks.acquire_all(keys, **OPTIONS) as both:
                    delay, _ = signal.setitimer(signal.ITIMER_REAL, 0)
                    self.transfer(pair, both)
                    signal.setitimer(signal.ITIMER_REAL, delay)
                signal.setitimer(signal.ITIMER_REAL, 0)
            except KeyboardInterrupt:
                self.interrupted += 1

    def tasks(self):
        async def attempt(pair, keys):
            async with self.locks.acquire_all_async(keys, **OPTIONS) as both:
                self.transfer(pair, both)

        async def work():
            while self.left > 0:
                pair, keys, delay = self.plan()
                task = asyncio.create_task(attempt(pair, keys))
                if delay:
                    asyncio.get_running_loop().call_later(delay, task.cancel)
                try:
                    await task
                except asyncio.CancelledError:
                    self.interrupted += 1

        async def main():
            await asyncio.gather(work(), work(), work())

        asyncio.run(main())


if __name__ == "__main__":
    teller = Teller(*sys.argv[2:])
    input("ready\n")
    getattr(teller, sys.argv[1])()
    print(teller.interrupted, teller.overlaps, flush=True)
    sys.stdin.read()
