"""Passwords, TLS, and servers without scripts."""
import os
import pickle
import shutil
import socket
import subprocess
import traceback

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


def serve_tls(server, folder):
    """Returns the URL. The folder gets the files `key` and `certificate`."""
    key, certificate = str(folder / "key"), str(folder / "certificate")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                   check=True, capture_output=True, env=WITHOUT_ASAN)
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    assert server("config", "set", "tls-key-file", key, "tls-cert-file", certificate,
                  "tls-auth-clients", "no", "tls-port", str(port)) == "OK"

    return f"rediss://127.0.0.1:{port}?connect_timeout_ms=20000&command_timeout_ms=20000"


def test_tls_trusts_the_authorities_of_the_system(server, tmp_path, monkeypatch):
    url, certificate = serve_tls(server, tmp_path), str(tmp_path / "certificate")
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


def test_a_copied_mutex_reads_its_tls_files_at_once(server, tmp_path, monkeypatch):
    folders, copies = [tmp_path / "old", tmp_path / "new"], []
    for folder in folders:
        folder.mkdir()
        url = serve_tls(server, folder) + "&tls_ca_file=certificate"

    for folder in folders:
        monkeypatch.chdir(folder)
        copies.append(pickle.loads(pickle.dumps(dlock.Locks(url).lock("key"))))
        (folder / "certificate").unlink()

    monkeypatch.undo()
    pytest.raises(dlock.Error, copies[0].acquire).match("certificate")
    with copies[1]:
        assert copies[1].held


def test_a_copied_mutex_needs_its_tls_pipe_only_once(server, tmp_path):
    url = serve_tls(server, tmp_path)
    certificate = (tmp_path / "certificate").read_bytes()

    def fill_pipe():
        reader, writer = os.pipe()
        os.write(writer, certificate)
        os.close(writer)
        os.dup2(reader, pipe.fileno())
        os.close(reader)

    with open(os.devnull) as pipe:
        fill_pipe()
        pickled = pickle.dumps(dlock.Locks(f"{url}&tls_ca_file=/dev/fd/{pipe.fileno()}").lock("k"))
        fill_pipe()
        mutex = pickle.loads(pickled)
    with mutex:
        assert mutex.held


def test_a_copied_mutex_opens_a_named_tls_pipe_only_once(server, tmp_path):
    url = serve_tls(server, tmp_path) + f"&tls_ca_file={tmp_path}/pipe"
    os.mkfifo(tmp_path / "pipe")
    assert server.run(f"""
        import copy, subprocess

        def with_full_pipe(read):
            with subprocess.Popen(["cp", "certificate", "pipe"], cwd={str(tmp_path)!r}, env={{}}):
                return read()

        mutex = with_full_pipe(lambda: dlock.Locks({url!r}).lock("key"))
        with with_full_pipe(lambda: copy.deepcopy(mutex)):
            assert not server.is_free()
    """) == ""


def test_copies_share_connections_until_a_tls_file_changes(server, tmp_path):
    stranger = tmp_path / "stranger"
    stranger.mkdir()
    serve_tls(server, stranger)
    url = serve_tls(server, tmp_path) + f"&ssl_ca_certs={tmp_path}/certificate"
    pickled = pickle.dumps(dlock.Locks(url).lock("key"))

    first, second = pickle.loads(pickled), pickle.loads(pickled)
    with first:
        assert first._locks._factory() is second._locks._factory()
        (stranger / "certificate").rename(tmp_path / "certificate")
        pytest.raises(dlock.Error, pickle.loads(pickled).locked).match("certificate")


def test_copies_on_a_quorum_notice_a_changed_tls_file(server, tmp_path):
    serve_tls(server, tmp_path)
    servers = [f"rediss://127.0.0.1:{port}?tls_ca_file={tmp_path}/certificate" for port in "123"]
    pickled = pickle.dumps(dlock.Locks(" ".join(servers)).lock("key"))

    copies = [pickle.loads(pickled), pickle.loads(pickled)]
    shutil.copy(tmp_path / "certificate", tmp_path / "new")
    (tmp_path / "new").rename(tmp_path / "certificate")
    copies.append(pickle.loads(pickled))
    first, second, third = (mutex._locks._factory() for mutex in copies)
    assert first is second is not third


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


def shown_by_a_reporter(error):
    """The exceptions of a chain, the locals of their frames, and the attributes of those."""
    shown = []
    while error is not None:
        frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)
                  if frame.f_code.co_filename != __file__
                  and not frame.f_globals["__name__"].startswith("_pytest")]
        values = [value for frame in frames for value in frame.f_locals.values()]
        shown += [error, values, [getattr(value, "__dict__", None) for value in values]]
        error = error.__cause__ or error.__context__
    return repr(shown)


@pytest.mark.parametrize("url, keywords", [
    ("redis://:s3cret@127.0.0.1:1?db=x", {}),
    ("redis://127.0.0.1:1?db=x", {"password_file": "token"}),
    ("redis://:s3cret@127.0.0.1:1", {"password_file": "missing"}),
    ("redis://127.0.0.1:1", {"password_file": "s3cret"}),
    ("redis://127.0.0.1:1", {"password_file": bytearray(b"s3cret")}),
    ("redis://:s3cret@127.0.0.1:1", {"password_file": 7}),
    ("redis://:s3cret@127.0.0.1:1", {"no_scripts": "yes"}),
    ("redis://:s3cret@127.0.0.1:1\0", {}),
    ("redis://:s3cret\ud800@127.0.0.1:1", {}),
    (b"redis://:s3cret@127.0.0.1:1", {}),
])
def test_no_frame_of_a_failed_open_has_the_password(url, keywords, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "token").write_text("s3cret")
    failed = pytest.raises((TypeError, ValueError), dlock.Locks, url, **keywords)
    shown = shown_by_a_reporter(failed.value)
    assert "<dlock.Locks" in shown and "s3cret" not in shown


def test_no_frame_of_a_failed_unpickling_has_the_password(server, tmp_path):
    token = tmp_path / "token"
    token.write_text("other")
    with dlock.Locks(server.url_with("app:s3cret@"), password_file=token) as locks:
        token.unlink()
        for original in locks, locks.lock("key"):
            failed = pytest.raises(ValueError, pickle.loads, pickle.dumps(original))
            assert "s3cret" not in shown_by_a_reporter(failed.value)


def test_no_frame_of_a_failed_open_after_a_fork_has_the_password(server, tmp_path, monkeypatch):
    (tmp_path / "token").write_text("s3cret")
    with dlock.Locks(server.url_with("app:s3cret@"), password_file=tmp_path / "token") as locks:
        monkeypatch.setattr(dlock._locks, "process_number", lambda: -1)
        monkeypatch.setattr(dlock._locks, "Factory", int)  # raises without a frame of its own
        for call, keys in (locks.acquire, "key"), (locks.acquire_all, ["key"]):
            assert "s3cret" not in shown_by_a_reporter(pytest.raises(TypeError, call, keys).value)
