"""Checks that a paused process uses no CPU time, in either isolation mode."""

import asyncio

__all__ = ["check_pause_and_resume"]

SAMPLE_INTERVAL_SECONDS = 0.02
TIMEOUT_SECONDS = 60


async def check_pause_and_resume(process):
    """Pause a busy process and check that its CPU time stops. Then resume it and check that it runs again."""
    await process.pause()
    assert process.info().state == "paused"
    async with asyncio.timeout(TIMEOUT_SECONDS):
        # One pair of samples is not enough: a worker is parked as soon as its main thread has stopped, but
        # its watchdog thread stops only when it is next scheduled, which costs microseconds of CPU time.
        while not await _is_stopped(process):
            pass
        used = process.info().cpu
        await process.resume()
        while process.info().cpu < used + SAMPLE_INTERVAL_SECONDS:  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.001)


async def _is_stopped(process):
    """Return True if the process is parked, and its CPU time is constant, for one sample interval."""
    before = (process.fiber.state, process.info().cpu)
    await asyncio.sleep(SAMPLE_INTERVAL_SECONDS)
    return before == ("parked", process.info().cpu)
