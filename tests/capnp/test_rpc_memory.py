"""Calls do not leak: object counts and memory stay constant over many calls."""

import gc
import tracemalloc
from pathlib import Path

import pytest
from lab import Lab, as_echo, pair, tables
from lab_capnp import Echo
from resident_memory import anonymous_bytes
from waiting import until

from wetware.capnp.rpc.exceptions import FailedError

pytestmark = pytest.mark.slow


async def batch(echo, me, count):
    """Make `count` calls of all kinds, 100 at a time."""
    for _ in range(count // 100):
        calls = [echo.ping(n=n) for n in range(70)]
        calls += [echo.child(name="x").child.ping(n=n) for n in range(5)]
        calls += [echo.give(cap=me) for _ in range(5)]
        calls += [as_echo(echo.give(cap=me).cap).ping(n=n) for n in range(3)]
        failing = [echo.fail(why="no", kind=n % 4) for n in range(3)]
        for call in [echo.wait() for _ in range(3)]:
            call.cancel()
        for call in calls:
            await call
        for call in failing:
            with pytest.raises(FailedError.__mro__[1]):
                await call


async def run(warm, measured, used_bytes):
    mine, theirs = pair(Lab())
    echo = mine.bootstrap(Echo)
    me = Lab()
    await batch(echo, me, warm)
    gc.collect()
    objects, memory = len(gc.get_objects()), used_bytes()
    await batch(echo, me, measured)
    await echo.ping(n=0)
    gc.collect()
    more_objects, more_memory = len(gc.get_objects()) - objects, used_bytes() - memory
    del echo, me
    await until(lambda: not tables(mine) and not tables(theirs))  # empty tables
    return more_objects, more_memory


async def test_five_thousand_calls_do_not_leak():
    # Resident memory varies by megabytes with what earlier tests have left in the allocator.
    tracemalloc.start()
    try:
        objects, memory = await run(1_000, 5_000, lambda: tracemalloc.get_traced_memory()[0])
    finally:
        tracemalloc.stop()
    assert objects < 200
    assert memory < 5_000 * 200


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.skipif(not Path("/proc/self/status").exists(), reason="resident memory is read from /proc")
async def test_a_million_calls_do_not_leak():
    objects, memory = await run(100_000, 1_000_000, anonymous_bytes)
    assert objects < 200
    assert memory < 4 << 20
