"""A stream server on loopback that closes all its connections.

asyncio's own server closes its port but not its connections. Those still open when the loop ends cause
warnings, which would fail an unrelated later test.
"""

import asyncio
import contextlib

_TURNS_TO_ACCEPT = 3
"""The turns of the event loop in which asyncio creates a transport, reports it, and starts its task."""


@contextlib.asynccontextmanager
async def stream_server(talk, **options):
    """Serve each connection with `talk(reader, writer)`, then close it. Yields the port.

    `options` are passed to `asyncio.start_server`.
    """
    serving = {}

    def connected(reader, writer):
        serving[asyncio.ensure_future(serve(reader, writer))] = writer

    async def serve(reader, writer):
        with contextlib.suppress(ConnectionError, EOFError):
            await talk(reader, writer)
        writer.close()

    server = await asyncio.start_server(connected, "127.0.0.1", 0, **options)
    try:
        yield server.sockets[0].getsockname()[1]
    finally:
        # asyncio leaks a connection that it has accepted, but not yet passed on, when the server closes.
        asyncio.get_running_loop().remove_reader(server.sockets[0])
        for _ in range(_TURNS_TO_ACCEPT):
            await asyncio.sleep(0)
        server.close()
        for task, writer in serving.items():
            task.cancel()
            writer.transport.abort()
        if serving:
            await asyncio.wait(serving)
            await asyncio.sleep(0)  # TLS closes its transport in a later loop iteration
