"""A service and its worker, which only note their signals. Their files are in $TMPDIR.

Each runs until the file NAME.exit has its exit status.
"""
import os
import pathlib
import signal
import sys
import time

HOME = pathlib.Path(os.environ["TMPDIR"])
NOTED = signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGWINCH

name = "service" if os.fork() else "worker"


def note(number, _):
    with open(HOME / f"{name}.signals", "a") as file:
        print(signal.Signals(number).name[3:], file=file)


for number in NOTED:
    signal.signal(number, note)

order = HOME / f"{name}.exit"
(HOME / f"{name}.signals").touch()
(HOME / f"{name}.pid").write_text(str(os.getpid()))
while HOME.exists():
    if order.exists() and order.read_text():
        sys.exit(int(order.read_text()))
    time.sleep(0.05)
