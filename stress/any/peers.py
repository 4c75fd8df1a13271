"""Runs the scenarios with popular lock libraries, and prints the results in two tables: for one
server, and for a quorum of three. With --quorum, it runs only that quorum.

usage: peers.py ANY DLOCK_WORKER [OPTION OF ANY...]

Run it as `make stress-peers`. The full reports stay in build/peers.
"""
import collections
import json
import os
import pathlib
import subprocess
import sys

REPORTS = pathlib.Path("build/peers")
NOTES = pathlib.Path("stress/any/peers.txt")
WORKERS = "stress/any/workers"
REDSYNC = "build/workers/redsync/worker"


def commands(dlock):
    redis_py = f"{sys.executable} {WORKERS}/redis_py.py"
    return {
        "redisson": "build/workers/redisson/worker",
        "redsync": REDSYNC,
        "redis-py": redis_py,
        "redis-py-retries": f"env PYTHONPATH=build/peers-pip {redis_py}",
        "redlock": f"node {WORKERS}/redlocks.js redlock",
        "redlock5": f"node {WORKERS}/redlocks.js redlock5",
        "redis-semaphore": f"node {WORKERS}/semaphore.js",
        "redlock-universal": f"node {WORKERS}/redlocks.js redlock-universal",
        "redis-lock": f"env NODE_PATH=build/peers-npm/node_modules node {WORKERS}/redis_lock.js",
        "symfony-lock": f"php {WORKERS}/symfony.php",
        "dlock": dlock,
        "dlock-waiting": f"{dlock} waiting",
    }


def quorum_commands(dlock):
    modules = "redlock", "redlock5", "redis-semaphore", "redlock-universal"
    locks = {module: f"node {WORKERS}/redlocks.js {module}" for module in modules}
    locks.update({"redsync": REDSYNC, "dlock": dlock, "dlock-waiting": f"{dlock} waiting"})
    return {f"{name}-quorum": command for name, command in locks.items()}


def measure(program, name, command, options):
    log, results = REPORTS / f"{name}.txt", REPORTS / f"{name}.json"
    sys.stderr.write(f"{name}: writing {log}\n")
    results.unlink(missing_ok=True)
    with log.open("w") as out:
        arguments = [program, "--lock", command, "--json", results, *options]
        # Unlike run(), this does not kill the program on Ctrl-C, so it can clean up.
        subprocess.Popen(arguments, stdout=out).wait()
    report = json.loads(results.read_text()) if results.exists() else {}
    if not report.get("complete"):
        sys.exit(f"{log.read_text()}peers.py: the run with {name} did not finish")
    return report


def labels(run):
    styles = {"violation": "**{}**", "unavoidable": "{}", "note": "({})"}
    found = [styles[finding["kind"]].format(finding["name"]) for finding in run["findings"]]
    return found + [run["result"]] if run["result"] in ("skipped", "not proven") else found


def row_of(run):
    """The runs of the sweep in one situation share a row."""
    name = run["scenario"]
    return name.split("/")[0] if name.startswith("sweep-") else name


def cell(report, scenario):
    runs = [run for run in report["runs"] if row_of(run) == scenario]
    runs = [run for run in runs if run["result"] != "skipped"] or runs
    counts = collections.Counter(label for run in runs for label in labels(run))
    texts = [label if n == len(runs) else f"{label} {n}/{len(runs)}" for label, n in counts.items()]
    return ", ".join(texts) or "ok"


def print_table(title, reports):
    scenarios = dict.fromkeys(row_of(run) for run in reports[0]["runs"])
    rows = [[f"`{name}`", *(cell(report, name) for report in reports)] for name in scenarios]
    shown = [row for row in rows if set(row[1:]) != {"ok"}]
    if len(shown) < len(rows):
        shown.append([f"the other {len(rows) - len(shown)}", *["ok"] * len(reports)])
    head = [title, *(report["lock"] for report in reports)]
    for row in [head, ["---"] * len(head), *shown]:
        print("|", " | ".join(row), "|")
    print(flush=True)


def main(program, dlock, *options):
    os.environ["NODE_PATH"] = os.path.abspath("build/neighbours/node_modules")
    REPORTS.mkdir(parents=True, exist_ok=True)
    if any(option.startswith("--q") for option in options):
        tables = [("a quorum", quorum_commands(dlock), options)]
    else:
        tables = [("one server", commands(dlock), options),
                  ("three servers", quorum_commands(dlock), (*options, "--quorum", "3"))]
    for title, locks, flags in tables:
        print_table(title, [measure(program, *lock, flags) for lock in locks.items()])
    print(NOTES.read_text(), end="")


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except KeyboardInterrupt:
        sys.exit(130)
