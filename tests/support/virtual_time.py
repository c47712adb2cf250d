"""An event loop with virtual time: sleeping tasks are woken immediately, in the correct order."""

import asyncio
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


class VirtualTimeLoop(asyncio.SelectorEventLoop):
    """The virtual-time loop. Its tasks must not wait for sockets or threads."""

    def __init__(self):
        self._virtual = _Selector()
        super().__init__(self._virtual)

    def time(self):
        """Return the virtual seconds since the loop was created."""
        return self._virtual.now


def run(main):
    """Run a coroutine like `asyncio.run`, in a virtual-time loop."""
    with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        return runner.run(main)
