"""Stands in front of a server, and answers one command itself.

    front.py SOCKET SERVER_SOCKET RULES

The file RULES has the name of that command, such as EVAL or CLIENT|LIST, a blank, and the bytes of
the reply. Commas separate several names, and KEYLESS is any script without a key. The file is read
for each command. Only clients that wait for each reply get their replies in order.
"""
import contextlib
import socket
import socketserver
import sys
import threading

listen_path, server_path, rules_path = sys.argv[1:]


def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)


class Client(socketserver.StreamRequestHandler):
    def read_word(self):
        head = self.rfile.readline()
        return head + self.rfile.read(int(head[1:]) + 2)

    def handle(self):
        with socket.socket(socket.AF_UNIX) as server, contextlib.suppress(OSError):
            server.connect(server_path)
            threading.Thread(target=copy, args=(server, self.request), daemon=True).start()
            for head in self.rfile:
                words = [self.read_word() for _ in range(int(head[1:]))]
                with open(rules_path, "rb") as rules:
                    names, reply = rules.read().split(b" ", 1)
                sent = [b"|".join(w.split(b"\r\n")[1] for w in words[:n]) for n in (1, 2)]
                if sent[0].startswith(b"EVAL") and words[2] == b"$1\r\n0\r\n":
                    sent.append(b"KEYLESS")
                if any(name in names.split(b",") for name in sent):
                    self.wfile.write(reply)
                else:
                    server.sendall(head + b"".join(words))
            server.shutdown(socket.SHUT_RDWR)


socketserver.ThreadingUnixStreamServer(listen_path, Client).serve_forever()
