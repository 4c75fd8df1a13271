"""Servers and programs for the tests."""
import contextlib
import os
import subprocess
import sys
import tempfile
import textwrap
import time

PATIENCE = 90
WITHOUT_ASAN = {name: value for name, value in os.environ.items() if name != "LD_PRELOAD"}


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.02)


class Server:
    def __init__(self, folder):
        self.folder = folder
        self.socket = f"{folder}/socket"
        self.url = self.url_with("")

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
def running_server():
    with tempfile.TemporaryDirectory() as folder:
        server = Server(folder)
        command = ["redis-server", "--port", "0", "--bind", "127.0.0.1", "--save", "",
                   "--unixsocket", server.socket, "--dir", folder, "--logfile", "log"]
        with subprocess.Popen(command, env=WITHOUT_ASAN) as process:
            try:
                until(lambda: server("ping") == "PONG")
                yield server
            finally:
                process.kill()
