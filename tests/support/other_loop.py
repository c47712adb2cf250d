"""A second event loop, in a thread of its own."""

import asyncio
import contextlib
import threading


@contextlib.asynccontextmanager
async def other_loop():
    """Yield a function that awaits `function()` on the other loop."""
    started, ended = asyncio.Future(), asyncio.Future()
    here = asyncio.get_running_loop()

    async def serve():
        stop = asyncio.Event()
        here.call_soon_threadsafe(started.set_result, (asyncio.get_running_loop(), stop))
        await stop.wait()

    def run():
        asyncio.run(serve())
        here.call_soon_threadsafe(ended.set_result, None)

    async def awaited(function):
        return await function()

    thread = threading.Thread(target=run)
    thread.start()
    loop, stop = await started
    try:
        yield lambda function: asyncio.wrap_future(asyncio.run_coroutine_threadsafe(awaited(function), loop))
    finally:
        loop.call_soon_threadsafe(stop.set)
        await ended
        thread.join()
