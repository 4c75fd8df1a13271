"""A private server, and the hosts that run a recipe on it."""
import contextlib
import fcntl
import os
import pathlib
import signal
import subprocess
import threading
import time

import redis

PATIENCE = 120
OUTAGE = 10
HERE = pathlib.Path(__file__).resolve().parent
TOP = HERE.parents[3]

# The names by which the samples call the user's program.
WORK = "work deploy.sh migrate train backup worker celery sort my-program".split()

is_interrupted = threading.Event()


def until(condition, what, every=0.5):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, f"this never happened: {what}"
        assert not is_interrupted.wait(every), "the test was interrupted"


class Gate:
    """A file lock on which the work blocks, until the test lets it go on."""

    def __init__(self, path):
        self.file = path.open("w")
        fcntl.flock(self.file, fcntl.LOCK_EX)

    def open(self):
        fcntl.flock(self.file, fcntl.LOCK_UN)


class Host:
    """The processes that work in one folder, even after one has become a daemon."""

    def __init__(self, folder, recipe, command, variables):
        self.folder, self.recipe, self.name = folder, recipe, folder.name
        self.known = []
        (folder / "parts").mkdir(parents=True)
        for name in WORK:
            (folder / name).symlink_to(HERE / "work.sh")
        (folder / "server").symlink_to("/bin/true")

        with (folder / "notes").open("a") as notes:
            self.process = subprocess.Popen(
                command, cwd=folder, stdin=subprocess.DEVNULL, stdout=notes, stderr=notes,
                env={**variables, "PATH": f"{folder}:{variables['PATH']}"}, start_new_session=True)
        self.started = time.monotonic()

    def notes(self):
        return (self.folder / "notes").read_text()

    def count(self, words):
        return self.notes().count(words)

    def has_begun(self):
        return self.count(self.recipe.begins) > 0

    def is_in_a_command(self):
        return self.count("begins as a command") > 0

    def has_exited(self):
        return self.process.poll() is not None

    def succeeds(self):
        until(self.has_exited, f"{self.name} exits")
        return self.process.returncode == 0

    def owns(self, pid):
        try:
            return os.readlink(f"/proc/{pid}/cwd") == str(self.folder)
        except OSError:
            return False

    def processes(self):
        self.known = [int(pid) for pid in os.listdir("/proc") if pid.isdigit() and self.owns(pid)]
        return self.known

    def is_gone(self):
        """Searches all processes only if none of the known ones is left, because that is slow."""
        return self.has_exited() and not any(map(self.owns, self.known)) and not self.processes()

    def send(self, number):
        for pid in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def terminate(self):
        if self.recipe.term_to_all:
            self.send(signal.SIGTERM)
        else:
            self.process.terminate()

    def kill(self):
        """As a host dies: no process has the time to react to the end of another."""
        self.send(signal.SIGSTOP)
        while self.processes():
            self.send(signal.SIGKILL)
            time.sleep(0.1)
        self.process.wait()


class Scene:
    def __init__(self, folder, recipe, variables):
        self.folder, self.recipe = folder, recipe
        self.socket = str(folder / "socket")
        self.variables = {
            **variables, "CUT_STATUS": "0" if recipe.is_once else "143",
            "DLOCK_URL": f"unix://{self.socket}?connect_timeout_ms=5000&command_timeout_ms=5000"}

        self.hosts = []
        self.server = None
        self.client = redis.Redis(unix_socket_path=self.socket, decode_responses=True)
        self.work = Gate(folder / "work")
        self.cleanup = Gate(folder / "cleanup")

    def start(self, program=None):
        command = (program or self.recipe.program)()
        folder = self.folder / f"host{len(self.hosts) + 1}"
        self.hosts.append(Host(folder, self.recipe, command, self.variables))
        return self.hosts[-1]

    def count(self, words):
        return sum(host.count(words) for host in self.hosts)

    def locks(self):
        return self.client.keys("[^{]*")  # a lock's other keys begin with a brace

    def is_held(self):
        return bool(self.locks())

    def has_waiter(self):
        return bool(self.client.keys("*:queue"))

    def server_replies(self):
        assert self.server.poll() is None, (self.folder / "log").read_text()
        try:
            return self.client.ping()
        except redis.ConnectionError:
            return False

    def start_server(self):
        """A low --hz saves processor time, because over a hundred servers are idle at once."""
        with (self.folder / "log").open("a") as log:
            self.server = subprocess.Popen(
                ["sh", TOP / "tools/packages/server.sh", "--port", "0", "--unixsocket", self.socket,
                 "--dir", self.folder, "--save", "", "--appendonly", "yes", "--hz", "2"],
                stdout=log, stderr=log)
        until(self.server_replies, "the server replies")

    def await_renewal(self):
        """A slow machine prolongs the outage, so it begins while most of a lease is left. A lock
        that has a short lease, or is not renewed, gets there too, after 12 s."""
        limit = time.monotonic() + 12
        until(lambda: all(self.client.pttl(key) > 26000 for key in self.locks())
              or time.monotonic() > limit, "the lock is renewed")

    def restart_server(self, meanwhile):
        self.await_renewal()
        end = time.monotonic() + OUTAGE
        self.server.terminate()
        self.server.wait()

        meanwhile()
        time.sleep(max(0, end - time.monotonic()))
        self.start_server()

    def report(self):
        return "".join(f"{host.name}, status {host.process.poll()}:\n{host.notes()[-1000:]}"
                       for host in self.hosts)

    def close(self):
        for host in self.hosts:
            if not host.is_gone():
                host.kill()
        if self.server:
            self.server.kill()
            self.server.wait()
