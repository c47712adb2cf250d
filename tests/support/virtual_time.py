"""An event loop with virtual time: sleeping tasks are woken immediately, in the correct order.

A program that takes its randomness from a seed runs the same way every time: neither memory addresses nor the
garbage collector affect the order of its tasks.
"""

import asyncio
import functools
import gc
import itertools
import selectors


class _Selector(selectors.SelectSelector):
    """Advances the clock instead of waiting."""

    def __init__(self):
        super().__init__()
        self.now = 0.0

    def select(self, timeout=None):
        ready = super().select(0)
        if not ready:
            assert timeout is not None, "everybody waits for something that never comes"
            self.now += max(timeout, 0.0)
        return ready


class _Numbered:
    """Hashes by order of creation instead of by address. asyncio cancels and wakes the members of sets."""

    def __init__(self, *arguments, loop, **options):
        self._number = next(loop.numbers)
        super().__init__(*arguments, loop=loop, **options)

    def __hash__(self):
        return self._number


class _Future(_Numbered, asyncio.Future):
    pass


class _Task(_Numbered, asyncio.Task):
    pass


class VirtualTimeLoop(asyncio.SelectorEventLoop):
    """The virtual-time loop. Its tasks must not wait for sockets or threads."""

    def __init__(self):
        self._virtual = _Selector()
        super().__init__(self._virtual)
        self.numbers = itertools.count()
        self.set_task_factory(lambda loop, work, **options: _Task(work, loop=loop, **options))

    def create_future(self):
        return _Future(loop=self)

    def time(self):
        """Return the virtual seconds since the loop was created."""
        return self._virtual.now


def run(main):
    """Run a coroutine like `asyncio.run`, in a virtual-time loop."""
    # A collected capability sends a message, and the time of a collection depends on what ran earlier.
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
            return runner.run(main)
    finally:
        if was_enabled:
            gc.enable()


def skip_ahead(monkeypatch, seconds):
    """Advance the clock of the running, ordinary event loop, so that a long timeout expires at once."""
    loop = asyncio.get_running_loop()
    before = loop.time
    monkeypatch.setattr(loop, "time", lambda: before() + seconds)


def in_virtual_time(test):
    """Decorate an async test, so that it runs in a virtual-time loop."""
    return functools.wraps(test)(lambda **fixtures: run(test(**fixtures)))
