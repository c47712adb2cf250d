"""Waits for a condition for which there is no event."""

import asyncio
import gc
import inspect
import select
import time

WAIT_SECONDS = 60.0
"""The time after which a waiting test fails."""

_MIN_PAUSE_SECONDS = 0.001  # a busy loop would hold the GIL against the runners for 5 ms at a time
_MAX_PAUSE_SECONDS = 1.0


async def until(read, holds=bool, *, seconds=WAIT_SECONDS, collect_garbage=False, busy_turns=0):
    """Call `read` until its result satisfies `holds`, and return that result.

    Args:
        read: a plain or async function without arguments.
        holds: judges a result.
        seconds: the time after which the test fails, by the event loop's clock.
        collect_garbage: collect between the calls, for a condition that needs cycles to be freed.
        busy_turns: the number of calls after which the event loop gets one turn, instead of a pause.
    """
    wait = _Wait(asyncio.get_running_loop().time, seconds)
    while True:
        found = read()
        if inspect.iscoroutine(found):
            found = await found
        if holds(found):
            return found
        if collect_garbage and wait.is_long:
            gc.collect()
        busy_turns -= 1
        await asyncio.sleep(0 if busy_turns >= 0 else wait.next_pause(found))


def block_until(read, holds=bool, *, seconds=WAIT_SECONDS):
    """Do what `until` does, without an event loop."""
    wait = _Wait(time.monotonic, seconds)
    while not holds(found := read()):
        time.sleep(wait.next_pause(found))
    return found


class _Wait:
    """The pauses and the time limit of one wait."""

    def __init__(self, clock, seconds):
        self._clock = clock
        self._seconds = seconds
        self._started = clock()
        self._resumed = self._started

    @property
    def is_long(self):
        return self._clock() - self._started > 10 * _MIN_PAUSE_SECONDS

    def next_pause(self, found):
        now = self._clock()
        waited = now - self._started
        assert waited < self._seconds, f"waited {self._seconds:g} s in vain; the last result was {found!r}"
        # A condition that runs `ww` would otherwise occupy a core for the whole wait.
        cost = now - self._resumed
        pause = min(max(_MIN_PAUSE_SECONDS, min(waited / 20, 0.02), cost), _MAX_PAUSE_SECONDS)
        self._resumed = now + pause
        return pause


def can_read(file, seconds=0):
    """Wait until a file or descriptor can be read, and return whether it can."""
    return _has_event(file, select.POLLIN, seconds)


def can_write(file):
    """Return whether a file or descriptor can be written now."""
    return _has_event(file, select.POLLOUT, 0)


def _has_event(file, event, seconds):
    # `select.select` refuses descriptors above 1023, which a process has after thousands of tests.
    poller = select.poll()
    poller.register(file, event)
    return bool(poller.poll(1000 * seconds))
