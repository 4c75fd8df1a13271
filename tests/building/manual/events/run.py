"""Runs all cells of the table side by side. test_events.sh explains the arguments.

For each cell it writes a line to WORK/results: 0 or 1, a folder with a report, and the cell's name.
"""
import os
import pathlib
import signal
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor

import programs
from recipes import RECIPES
from scene import Scene, is_interrupted


def run_cell(folder, recipe, event, variables):
    folder.mkdir()
    scene = Scene(folder, recipe, variables)
    try:
        recipe.program()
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
    with ThreadPoolExecutor(len(cells)) as threads:
        results = [threads.submit(run_cell, work / str(number), *cell, variables)
                   for number, cell in enumerate(cells)]
    (work / "results").write_text("".join(result.result() for result in results))


main(*sys.argv[1:])
