"""Forwards a free TCP port to a server's unix socket, as a tunnel does.

    forward.py SERVER_SOCKET DELAY

It prints its port, and then one line for each connection. Replies come DELAY seconds late.
"""
import asyncio
import contextlib
import sys

server_path, reply_delay = sys.argv[1], float(sys.argv[2])


async def copy(source, target, delay):
    with contextlib.closing(target):
        while data := await source.read(65536):
            await asyncio.sleep(delay)
            target.write(data)


async def serve(from_client, to_client):
    print("connection", flush=True)
    from_server, to_server = await asyncio.open_unix_connection(server_path)
    await asyncio.gather(copy(from_client, to_server, 0), copy(from_server, to_client, reply_delay),
                         return_exceptions=True)


async def main():
    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(main())
