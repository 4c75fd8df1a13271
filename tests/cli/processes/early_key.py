"""Types Ctrl-C at many moments while dlock starts its command. The calling script must end.

    early_key.py DLOCK
"""
import os
import pty
import signal
import sys
import time

TRIES = 60
STEP_SECONDS = 40e-6


def read(terminal):
    try:
        return os.read(terminal, 999)
    except OSError:   # the last process has closed the terminal
        return b''


def goes_on(delay):
    script, terminal = pty.fork()
    if script == 0:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        os.execvp('bash', ['bash', '-c', '"$0" -v early sleep 20; echo went on', sys.argv[1]])
    screen = b''
    while b'acquired' not in screen and (more := read(terminal)):
        screen += more
    until = time.perf_counter() + delay
    while time.perf_counter() < until:   # a sleep would be too coarse
        pass
    os.write(terminal, b'\3')
    while more := read(terminal):
        screen += more
    os.waitpid(script, 0)
    os.close(terminal)
    return b'went on' in screen or b'acquired' not in screen


failures = sum(goes_on(i * STEP_SECONDS) for i in range(TRIES))
print(f'{failures} of {TRIES} scripts went on')
sys.exit(failures > 0)
