"""Passwords, TLS, and servers without scripts."""
import pickle
import socket
import subprocess

import dlock
import pytest
from support import PATIENCE, WITHOUT_ASAN, running_server, until


def test_the_file_is_read_for_each_connection(server, tmp_path, monkeypatch):
    def reconnect():
        server("client", "kill", "user", "app")
        locks.acquire("key", wait=PATIENCE).release()

    token = tmp_path / "token"
    token.write_bytes(b"\xef\xbb\xbffirst #\r\n")
    server.set_password("first #")
    monkeypatch.chdir(tmp_path)
    with dlock.Locks(server.url_with("app@"), password_file="token") as locks:
        monkeypatch.undo()
        reconnect()
        assert b"first" not in pickle.dumps(locks)
        assert not pickle.loads(pickle.dumps(locks)).locked("key")

        # A loaded machine may read the file too slowly for one connection.
        def is_accepted():
            try:
                reconnect()
            except dlock.Error:
                return False
            return True

        token.write_text("second")
        server.set_password("second")
        until(is_accepted)

        token.write_text("two\nlines")
        reconnect()
        token.unlink()
        reconnect()


def test_a_server_of_a_quorum_keeps_its_own_password(server, tmp_path):
    (tmp_path / "token").write_text("common")
    server.set_password("common")
    with running_server() as other:
        other.set_password("own")
        urls = [server.url_with("app@") + "&abstain_ms=0", other.url_with("app:own@"),
                f"unix://{server.folder}/missing"]
        with dlock.Locks(" ".join(urls), password_file=tmp_path / "token") as locks:
            locks.acquire("key", wait=PATIENCE).release()


def test_no_text_has_the_password(server, tmp_path):
    missing = pytest.raises(ValueError, dlock.Locks, server.url, password_file=tmp_path / "s3cret")
    missing.match("The password file cannot be read")
    invalid = pytest.raises(ValueError, dlock.Locks, server.url_with("app:s3cret@") + "&db=x")

    with dlock.Locks(server.url_with("app:s3cret@")) as locks:
        refused = pytest.raises(dlock.Error, locks.acquire, "key", wait=PATIENCE)
        assert refused.type is dlock.Error
        shown = [missing.value, invalid.value, refused.value, locks, vars(locks), locks.lock("key")]
        assert "s3cret" not in repr(shown)


def test_tls_trusts_the_authorities_of_the_system(server, tmp_path, monkeypatch):
    key, certificate = str(tmp_path / "key"), str(tmp_path / "certificate")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                   check=True, capture_output=True, env=WITHOUT_ASAN)
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    assert server("config", "set", "tls-key-file", key, "tls-cert-file", certificate,
                  "tls-auth-clients", "no", "tls-port", str(port)) == "OK"

    url = f"rediss://127.0.0.1:{port}?connect_timeout_ms=20000&command_timeout_ms=20000"
    with dlock.Locks(url) as locks:
        pytest.raises(dlock.Error, locks.acquire, "key").match("certificate")

    with dlock.Locks(url, tls_insecure=True) as locks, pickle.loads(pickle.dumps(locks)) as copy:
        locks.acquire("key").release()
        copy.acquire("key").release()

    # A daemon changes its directory before its first lock.
    monkeypatch.chdir(tmp_path)
    with dlock.Locks(url + "&tls_ca_file=certificate") as locks:
        monkeypatch.undo()
        locks.acquire("key").release()

    monkeypatch.setenv("SSL_CERT_FILE", certificate)  # where OpenSSL finds the system's
    with dlock.Locks(url) as locks:
        locks.acquire("key").release()


def test_errors_advise_what_python_can_do(server):
    def refusal(url, **keywords):
        with pytest.raises((TypeError, ValueError, dlock.Error)) as caught:
            dlock.Locks(url, **keywords).acquire("k" * 256)
        return str(caught.value)

    server.set_password("secret")
    server("acl", "setuser", "app", "-@scripting")
    assert "needs Locks(url, no_scripts=True), one" in refusal(server.url_with("app:secret@"))
    assert "Locks(url, tls_insecure=True)." in refusal("rediss://127.0.0.1:1?ssl_cert_reqs=none")
    assert refusal(server.url, tls_insecure=True).startswith("tls_insecure is set, but")
    assert refusal(server.url, tls_insecure="false").startswith("tls_insecure must be a bool")
    assert refusal(server.url + "&prefix=app:").endswith("because the URL has a prefix.")


def test_no_scripts_refuses_what_needs_them(server):
    with pickle.loads(pickle.dumps(dlock.Locks(server.url, no_scripts=True))) as locks:
        pytest.raises(ValueError, locks.lock, "key", holders=2).match("no_scripts")
        pytest.raises(ValueError, locks.acquire, "key", label="a").match("no_scripts")
        pytest.raises(dlock.Error, locks.locked, "key").match("no_scripts")

        with locks.acquire("key") as lock:
            assert lock.fence == 0
