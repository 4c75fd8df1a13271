"""Runs dlock, and signals its process group while it waits for a certain reply.

    early_signal.py SERVER_SOCKET TEXT SIGNAL DLOCK [ARGUMENT...]

The signal is sent before the first request with that text reaches the server. The exit status is
that of dlock.
"""
import asyncio
import contextlib
import os
import signal
import sys

server_path, text, signal_name, *command = sys.argv[1:]


async def copy(source, target, inspect):
    with contextlib.closing(target):
        while data := await source.read(65536):
            await inspect(data)
            target.write(data)


async def main():
    started = asyncio.get_running_loop().create_future()
    unsent = [signal.Signals["SIG" + signal_name]]

    async def inspect(data):
        if unsent and text.encode() in data:
            number = unsent.pop()
            os.killpg((await started).pid, number)

    async def serve(from_client, to_client):
        from_server, to_server = await asyncio.open_unix_connection(server_path)
        await asyncio.gather(copy(from_client, to_server, inspect),
                             copy(from_server, to_client, inspect), return_exceptions=True)

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    os.environ["DLOCK_URL"] = f"redis://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    dlock = await asyncio.create_subprocess_exec(*command, start_new_session=True)
    started.set_result(dlock)
    return await dlock.wait()


sys.exit(asyncio.run(main()))
