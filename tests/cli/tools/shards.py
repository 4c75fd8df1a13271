"""A proxy that spreads keys over servers. A command without a key goes to the first one.

    shards.py SOCKET SERVER_SOCKET...

It knows only the keys of scripts.
"""
import binascii
import contextlib
import re
import socket
import socketserver
import sys

listen_path, *server_paths = sys.argv[1:]


def read(file):
    """Returns the bytes of a message, and its value."""
    line = file.readline()
    if not line:
        raise ConnectionError
    if line.startswith(b"*"):
        parts = [read(file) for _ in range(int(line[1:]))]
        return line + b"".join(raw for raw, _ in parts), [value for _, value in parts]
    body = file.read(int(line[1:]) + 2) if re.match(rb"\$\d", line) else b""
    return line + body, body[:-2]


def shards_of(words):
    if words[0] == b"AUTH":
        return range(len(server_paths))
    if not words[0].startswith(b"EVAL") or words[2] == b"0":
        return [0]
    tag = re.match(rb"[^{]*\{([^}]+)\}", words[3])
    slot = binascii.crc_hqx(tag[1] if tag else words[3], 0) % 16384
    return [slot * len(server_paths) // 16384]


def connect(path):
    with socket.socket(socket.AF_UNIX) as server:
        server.connect(path)
        return server.makefile("rwb")


class Client(socketserver.StreamRequestHandler):
    def handle(self):
        servers = [connect(path) for path in server_paths]
        with contextlib.suppress(OSError):
            while True:
                request, words = read(self.rfile)
                for shard in shards_of(words):
                    servers[shard].write(request)
                    servers[shard].flush()
                    reply, _ = read(servers[shard])
                self.wfile.write(reply)


socketserver.ThreadingUnixStreamServer(listen_path, Client).serve_forever()
