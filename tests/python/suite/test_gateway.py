"""A gateway that restarts shows a default certificate for a while."""
import socket
import subprocess
import time

import dlock
import pytest
from dlock import _long_waits
from dlock._gathering import Gathering
from support import PATIENCE, WITHOUT_ASAN, until


@pytest.fixture
def gateway(own_server, tmp_path):
    def show(name):
        assert own_server("config", "set", "tls-key-file", str(tmp_path / f"{name}.key"),
                          "tls-cert-file", str(tmp_path / f"{name}.pem")) == "OK"
        for kind in "normal", "pubsub":
            own_server("client", "kill", "type", kind)

    for name in "own", "default":
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj",
                        f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1",
                        "-keyout", f"{name}.key", "-out", f"{name}.pem"],
                       check=True, capture_output=True, env=WITHOUT_ASAN, cwd=tmp_path)
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    show("own")
    assert own_server("config", "set", "tls-auth-clients", "no", "tls-port", str(port)) == "OK"

    with dlock.Locks(f"rediss://127.0.0.1:{port}?tls_ca_file={tmp_path}/own.pem"
                     "&connect_timeout_ms=20000&command_timeout_ms=20000") as locks:
        yield locks, show


def test_a_wait_goes_on_and_logs_why(gateway, own_server, threads, caplog, monkeypatch):
    locks, show = gateway
    monkeypatch.setattr(_long_waits, "QUIET", 0)
    own_server("set", "key", "another", "px", "1000000")
    waiter = threads.submit(lambda: locks.acquire("key", wait=PATIENCE).release())
    until(own_server.waiters)

    show("default")
    until(lambda: "unknown authority" in caplog.text)
    own_server("del", "key")
    show("own")
    waiter.result()


def test_acquire_all_goes_on_after_a_probe(gateway, own_server, threads, caplog, monkeypatch):
    def probe(*arguments):
        monkeypatch.setattr(Gathering, "_probe", first_probe)
        show("default")
        return first_probe(*arguments)

    locks, show = gateway
    first_probe = Gathering._probe
    monkeypatch.setattr(Gathering, "_probe", probe)
    monkeypatch.setattr(_long_waits, "QUIET", 0)
    call = threads.submit(lambda: locks.acquire_all(["a", "b"], wait=PATIENCE, lease=500).release())

    until(lambda: call.done() or "unknown authority" in caplog.text)
    show("own")
    call.result()


def test_keep_is_retried(gateway, own_server):
    locks, show = gateway
    with pytest.raises(dlock.Error, match="unknown authority"):
        with locks.acquire("key", lease=500, keep=1000):
            show("default")

    time.sleep(0.3)
    show("own")
    until(lambda: int(own_server("pttl", "key")) > 500_000)
