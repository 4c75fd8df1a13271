"""Stands in front of a server, and delays each of its replies by SECONDS.

    slow.py SOCKET SERVER_SOCKET SECONDS

It also prints a TCP port that accepts connections, and never replies. For each of those
connections it prints a line to the standard error.
"""
import asyncio
import sys

listen_path, server_path, seconds = sys.argv[1:]


async def copy(source, target, delay):
    while data := await source.read(65536):
        asyncio.get_running_loop().call_later(delay, target.write, data)


async def serve(from_client, to_client):
    from_server, to_server = await asyncio.open_unix_connection(server_path)
    await asyncio.gather(copy(from_client, to_server, 0),
                         copy(from_server, to_client, float(seconds)), return_exceptions=True)


async def ignore(from_client, to_client):
    print("ignored a connection", file=sys.stderr, flush=True)
    await from_client.read()


async def main():
    server = await asyncio.start_unix_server(serve, listen_path)
    silent = await asyncio.start_server(ignore, "127.0.0.1", 0)
    print(silent.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(main())
