"""Forwards a free TCP port to a server's unix socket, as a tunnel does.

    forward.py SERVER_SOCKET DELAY [CERTIFICATE KEY]

It prints its port, and then one line for each connection. Replies come DELAY seconds late.
After SIGUSR1, the connections that it has by then carry nothing, but stay open.
"""
import asyncio
import contextlib
import signal
import ssl
import sys

server_path, reply_delay = sys.argv[1], float(sys.argv[2])
served = set()


async def copy(source, target, delay):
    served.add(target)
    with contextlib.closing(target):
        while data := await source.read(65536):
            await asyncio.sleep(delay)
            if target in served:
                target.write(data)


async def serve(from_client, to_client):
    print("connection", flush=True)
    from_server, to_server = await asyncio.open_unix_connection(server_path)
    await asyncio.gather(copy(from_client, to_server, 0), copy(from_server, to_client, reply_delay),
                         return_exceptions=True)


def tls_context():
    if len(sys.argv) <= 3:
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(sys.argv[3], sys.argv[4])
    return context


async def main():
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, served.clear)
    server = await asyncio.start_server(serve, "127.0.0.1", 0, ssl=tls_context())
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(main())
