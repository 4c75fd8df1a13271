"""Stands in front of a server, and pauses a connection after its first request for a lock. The
client thus gets the first grant well before the other replies, as it can on a busy machine.

    first_alone.py SOCKET SERVER_SOCKET
"""
import asyncio
import sys

OWNER, PAUSE_SECONDS = b"\r\ndl1-", 0.2

listen_path, server_path = sys.argv[1:]


async def copy(source, target, has_paused):
    owners = 0
    while data := await source.read(65536):
        owners += data.count(OWNER)
        if owners > 1 and not has_paused:
            has_paused = True
            first, *others = data.rsplit(OWNER, owners - 1)
            target.write(first)
            await asyncio.sleep(PAUSE_SECONDS)
            data = OWNER.join([b"", *others])
        target.write(data)
    target.close()


async def serve(from_client, to_client):
    from_server, to_server = await asyncio.open_unix_connection(server_path)
    await asyncio.gather(copy(from_client, to_server, False), copy(from_server, to_client, True),
                         return_exceptions=True)


async def main():
    server = await asyncio.start_unix_server(serve, listen_path)
    await server.serve_forever()


asyncio.run(main())
