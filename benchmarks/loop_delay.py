"""Measure event loop latency with round trips over a socket pair."""

import asyncio
import contextlib
import socket
import time


@contextlib.asynccontextmanager
async def round_trips():
    """Provide a function that makes `count` round trips and returns the seconds that each took."""
    left, right = socket.socketpair()
    near, near_writer = await asyncio.open_connection(sock=left)
    far, far_writer = await asyncio.open_connection(sock=right)

    async def echo():
        while data := await far.read(100):
            far_writer.write(data)

    async def make(count):
        times = []
        for _ in range(count):
            start = time.perf_counter()
            near_writer.write(b"x" * 50)
            await near.readexactly(50)
            times.append(time.perf_counter() - start)
        return times

    echoing = asyncio.create_task(echo())
    try:
        yield make
    finally:
        echoing.cancel()
        near_writer.close()
        far_writer.close()
