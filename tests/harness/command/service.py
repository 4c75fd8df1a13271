"""A service and its worker, which only note their signals. Their files are in $TMPDIR.

Each runs until the file NAME.exit has its exit status. With ON_STOP=note, both also note
TSTP, TTIN and TTOU. With ON_STOP=STOP, the service replies to these by sending itself STOP.
"""
import os
import pathlib
import signal
import sys
import time

HOME = pathlib.Path(os.environ["TMPDIR"])
NOTED = signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGWINCH
STOPS = signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU
ON_STOP = os.environ.get("ON_STOP")

name = "service" if os.fork() else "worker"


def note(number, _):
    with open(HOME / f"{name}.signals", "a") as file:
        print(signal.Signals(number).name[3:], file=file)


for number in NOTED:
    signal.signal(number, note)
for number in STOPS:
    if ON_STOP == "note":
        signal.signal(number, note)
    elif ON_STOP == "STOP" and name == "service":
        signal.signal(number, lambda *_: os.kill(os.getpid(), signal.SIGSTOP))

order = HOME / f"{name}.exit"
(HOME / f"{name}.signals").touch()
(HOME / f"{name}.pid").write_text(str(os.getpid()))
while HOME.exists():
    if order.exists() and order.read_text():
        sys.exit(int(order.read_text()))
    time.sleep(0.05)
