"""Runs all cells of the table side by side. test_events.sh explains the arguments.

For each cell it writes a line to WORK/results: 0 or 1, a folder with a report, and the cell's name.
"""
import os
import pathlib
import signal
import sys
import threading
import traceback
from concurrent.futures import ThreadPoolExecutor

import programs
from recipes import RECIPES
from scene import Scene, is_interrupted


def build(recipe, all_built):
    """No cell begins while compilers run, because they would prolong its outage beyond a lease."""
    try:
        recipe.program()
    finally:
        all_built.wait()


def run_cell(folder, recipe, event, variables, all_built):
    folder.mkdir()
    scene = Scene(folder, recipe, variables)
    try:
        build(recipe, all_built)
        scene.start_server()
        recipe.events[event](scene)
        assert not scene.count("a server error"), "a request has got a server error"
        failure = ""
    except Exception:
        failure = traceback.format_exc(limit=-2) + scene.report()
    finally:
        scene.close()

    (folder / "report").write_text(failure)
    return f"{int(bool(failure))} {folder} {recipe.name}: {event}\n"


def main(work, dlock, implementation, package, words=""):
    work = pathlib.Path(work).resolve()
    programs.paths.update(work=work, implementation=implementation)
    variables = {"PATH": f"{os.path.dirname(os.path.abspath(dlock))}:{os.environ['PATH']}",
                 "PYTHONPATH": os.path.abspath(package), "RELEASE": "v42"}
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: is_interrupted.set())

    cells = [(recipe, event) for recipe in RECIPES for event in recipe.events
             if words in f"{recipe.name}: {event}"]
    all_built = threading.Barrier(len(cells))
    with ThreadPoolExecutor(len(cells)) as threads:
        results = [threads.submit(run_cell, work / str(number), *cell, variables, all_built)
                   for number, cell in enumerate(cells)]
    (work / "results").write_text("".join(result.result() for result in results))


main(*sys.argv[1:])
