"""Servers and programs for the tests."""
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import tempfile
import textwrap
import threading
import time

PATIENCE = 90
WITHOUT_ASAN = {name: value for name, value in os.environ.items() if name != "LD_PRELOAD"}


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.02)


def let_threads_rest():
    """Call it before a fork. A child hangs if another thread was inside ASan's malloc."""
    def states():
        tasks = pathlib.Path("/proc/self/task")
        others = set(os.listdir(tasks)) - {str(threading.get_native_id())}
        return {task: re.findall(r"State:\s+(\w)|switches:\s+(\d+)",
                                 (tasks / task / "status").read_text()) for task in others}

    def are_at_rest():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # a thread has ended
            before = states()
            time.sleep(0.05)
            return states() == before and all(state[0][0] == "S" for state in before.values())
        return False

    if "libasan" in os.environ.get("LD_PRELOAD", ""):
        until(are_at_rest)


def samples(path, after, before=None):
    """The blocks of Python between two headings of a page, or from one to the page's end."""
    page = (pathlib.Path(__file__).parents[3] / path).read_text()
    part = page[page.index(after):page.index(before) if before else None]
    return "".join(re.findall(r"```python\n(.*?)```", part, re.DOTALL))


class Server:
    def __init__(self, folder):
        self.folder = folder
        self.socket = f"{folder}/socket"
        self.url = self.url_with("")

    def start(self):
        script = pathlib.Path(__file__).parents[3] / "tools/packages/server.sh"
        command = ["sh", script, "--port", "0", "--bind", "127.0.0.1", "--save", "",
                   "--unixsocket", self.socket, "--dir", self.folder]
        log = pathlib.Path(self.folder, "log")
        with log.open("a") as output:
            self.process = subprocess.Popen(command, env=WITHOUT_ASAN, stdout=output, stderr=output)

        until(lambda: self.process.poll() is not None or self("ping") == "PONG")
        assert self.process.poll() is None, log.read_text()

    def mark(self):
        """Leaves the mark of src/net/restart.h. Otherwise the first lock takes a second."""
        scripts = pathlib.Path(__file__).parents[3] / "src/scripts"
        source = "".join((scripts / name).read_text()
                         for name in ["shared/prelude.lua", "mark.lua"])
        self("script", "load", re.sub(r"^--.*\n| +--.*", "", source, flags=re.MULTILINE))

    def stop(self):
        """The next start has the same data."""
        self("shutdown", "save")
        self.process.wait(PATIENCE)

    def url_with(self, login):
        return f"unix://{login}{self.socket}?command_timeout_ms=20000"

    def __call__(self, *words):
        command = ["redis-cli", "-s", self.socket, *words]
        return subprocess.run(command, text=True, capture_output=True, env=WITHOUT_ASAN).stdout[:-1]

    def waiters(self):
        return int(self("zcard", "{key}:queue"))

    def is_free(self):
        return self("exists", "key", "{key}:queue") == "0"

    def set_password(self, password):
        assert self("acl", "setuser", "app", "reset", "on", f">{password}", "~*", "&*",
                    "+@all") == "OK"

    def run(self, code, first=""):
        """Runs a program that has `locks` and `server`, and returns its standard error."""
        start = (f"{first}\nimport dlock, math, os, sys, threading, time\nfrom support import *\n"
                 f"server = Server({self.folder!r})\nlocks = dlock.Locks(server.url)\n")
        done = subprocess.run([sys.executable, "-c", start + textwrap.dedent(code)], text=True,
                              cwd=os.path.dirname(__file__), capture_output=True,
                              stdin=subprocess.DEVNULL, timeout=3 * PATIENCE)
        assert done.returncode == 0, done.stderr
        return done.stderr


@contextlib.contextmanager
def running_server(is_marked=True):
    with tempfile.TemporaryDirectory() as folder:
        server = Server(folder)
        try:
            server.start()
            if is_marked:
                server.mark()
            yield server
        finally:
            server.process.kill()
            server.process.wait()


def add_replica(master, replica):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = str(probe.getsockname()[1])

    assert master("config", "set", "port", port) == "OK"
    assert master("config", "set", "repl-diskless-sync-delay", "0") == "OK"
    assert replica("replicaof", "127.0.0.1", port) == "OK"
    until(lambda: "state=online" in master("info", "replication"))


@contextlib.contextmanager
def running_program(command, folder):
    """Ends its workers too."""
    with subprocess.Popen(command, cwd=folder, start_new_session=True) as program:
        try:
            yield program
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(program.pid, signal.SIGKILL)


def ask_web_server(address, request):
    with socket.socket(socket.AF_UNIX) as client:
        until(lambda: client.connect_ex(address) == 0)
        client.settimeout(PATIENCE)
        client.sendall(f"{request} HTTP/1.0\r\n\r\n".encode())
        return b"".join(iter(lambda: client.recv(100), b"")).decode()
