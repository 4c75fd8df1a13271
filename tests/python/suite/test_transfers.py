"""Python and C processes transfer money in both directions, under cancels and signals.

A worker gets the URL, the file of accounts, its number of transfers, and a seed. It prints "ready",
and starts after a line of input. A deadlock makes its wait time out. At the end it prints the
numbers of interruptions and overlaps, and stays alive, because an exit would release leftovers.

The variable TRANSFERS sets the total number of transfers."""
import contextlib
import os
import pathlib
import subprocess
import sys

from support import until

HERE = pathlib.Path(__file__).parent


def test_no_deadlock_overlap_or_leftover(server, tmp_path):
    in_c, accounts = tmp_path / "teller", tmp_path / "accounts"
    subprocess.run(["gcc", "-DDLOCK_IMPLEMENTATION", "-I", HERE.parents[2], "-o", in_c,
                    HERE / "teller.c", "-lhiredis", "-lpthread"], check=True)
    accounts.write_bytes(bytes(4 * 2 * 8))

    in_python = [sys.executable, HERE / "teller.py"]
    commands = [[in_c], [in_c], [*in_python, "signals"], [*in_python, "tasks"]]
    each = int(os.environ.get("TRANSFERS", 400)) // len(commands)

    with contextlib.ExitStack() as stack:
        workers = []
        for seed, command in enumerate(commands):
            workers.append(stack.enter_context(subprocess.Popen(
                [*command, server.url, accounts, str(each), str(seed)],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)))
            stack.callback(workers[-1].kill)

        for worker in workers:
            assert worker.stdout.readline() == "ready\n"
        for worker in workers:
            print(file=worker.stdin, flush=True)

        counts = [[int(word) for word in worker.stdout.readline().split()] for worker in workers]
        print("interruptions and overlaps of each worker:", counts)
        assert [count[1:] for count in counts] == [[0]] * len(workers)
        until(lambda: all(key.endswith(":fence") for key in server("keys", "*").split()))

    assert sum(memoryview(accounts.read_bytes()).cast("q")[0::2]) == 0
