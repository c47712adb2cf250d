"""Stalls event loops at random, as a busy machine does."""

import asyncio
import contextlib
import random
import time
from collections.abc import Iterator

STALL_SECONDS = (0.001, 0.001, 0.002, 0.005, 0.005, 0.02, 0.05, 0.2)
STALL_PROBABILITY = 0.1
FREE_SECONDS = 0.5
"""Beyond this time, stalls take at most half of the elapsed time, so that a long simulation still ends."""

seed: int | None = None
"""The seed of the current stalls. Forked commands take it over."""


@contextlib.contextmanager
def stalling(new_seed: int) -> Iterator[None]:
    """Block each event loop of this process before some of its callbacks."""
    global seed  # noqa: PLW0603 - the patch is global too
    chance = random.Random(new_seed)
    run = asyncio.Handle._run
    now = time.monotonic  # a test may replace these two
    sleep = time.sleep
    started = now()
    stalled = 0.0

    def stall_and_run(handle: asyncio.Handle) -> None:
        nonlocal stalled
        if chance.random() < STALL_PROBABILITY and stalled < FREE_SECONDS + (now() - started) / 2:
            seconds = chance.choice(STALL_SECONDS)
            stalled += seconds
            sleep(seconds)
        if not handle.cancelled():  # by another thread, meanwhile
            run(handle)

    seed = new_seed
    asyncio.Handle._run = stall_and_run
    try:
        yield
    finally:
        asyncio.Handle._run = run
        seed = None
