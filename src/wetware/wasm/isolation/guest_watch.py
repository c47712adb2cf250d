"""A worker's watchdog thread, which flushes a busy guest's output and delivers interrupts to the guest.

In a node, this work happens at the end of each time slice. A worker's guest has no slices, so its own thread
never gets the chance.

Invariants:

1. The thread is created before the process loses the right to create threads, and is confined in the same way
   (`confinement.py`).
2. It flushes buffered output only once that is unchanged for a tick, because the guest writes to the buffer
   without synchronisation.
3. After `MAX_IDLE_TICKS` ticks without activity, the thread sleeps until it is woken.
4. A worker has one such thread for all its runs. After `forget`, it no longer touches the run that has ended.
"""

from __future__ import annotations

import select
import threading
from typing import TYPE_CHECKING, Final, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.runtime.fiber import Fiber

__all__ = ["SignalInterrupter", "SliceTimer", "WatchdogThread"]

TICK_SECONDS: Final = 0.01
MAX_IDLE_TICKS: Final = 50
YIELD_SIGNAL: Final = 64
"""The signal on which Python code without epoch checks calls the host (`guest/processes/signals.py`)."""


class Pollable(Protocol):
    """An object that the watch thread polls."""

    def poll_output(self, *, last: bool = False) -> bool:
        """Flush new output, and return True if there was any activity.

        `last` is true for the final poll before the watch thread goes to sleep.
        """


class WatchdogThread:
    """A thread in the worker that periodically polls the objects that are passed to `start_watching`.

    Attributes:
        lock: Held while buffered output is flushed, so that two threads do not write the same bytes.
        on_tick: Called after each poll, with its argument `last`.
    """

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.on_tick: Callable[..., object] = lambda **_: None
        self._watched: Pollable | None = None
        self._poll_lock = threading.Lock()
        self._wakeup = threading.Event()
        self._never_set = threading.Event()  # never set: a sleep that uses only permitted system calls
        threading.Thread(target=self._run, name="ww-watch", daemon=True).start()

    def start_watching(self, watched: Pollable) -> None:
        """Start polling an object."""
        self._watched = watched
        if not self._wakeup.is_set():
            self._wakeup.set()

    def forget(self) -> None:
        """Stop polling, and wait for a poll that is in progress."""
        with self._poll_lock:
            self._watched, self.on_tick = None, lambda **_: None

    def _poll(self, *, last: bool) -> bool:
        return self._watched is not None and self._watched.poll_output(last=last)

    def _run(self) -> None:
        while self._wakeup.wait():
            idle = 0
            while idle < MAX_IDLE_TICKS and self._watched is not None:
                self._never_set.wait(TICK_SECONDS)
                with self._poll_lock:
                    idle = 0 if self._poll(last=False) else idle + 1
                    self.on_tick(last=False)
            self._wakeup.clear()
            if idle < MAX_IDLE_TICKS:  # the run has ended, but the next may have started before the `clear`
                if self._watched is not None:
                    self._wakeup.set()
                continue
            for _ in range(3):  # the guest may be about to write, or to compute
                with self._poll_lock:
                    self._poll(last=True)
                self._never_set.wait(TICK_SECONDS)
            with self._poll_lock:
                self.on_tick(last=True)


class SliceTimer:
    """A timer that ends the time slices of a Python guest.

    A guest needs this timer if it can be interrupted, buffers its output, or has threads.

    The native code must be compiled with epoch interruption. The watch thread advances the epoch.

    Attributes:
        lock: The watch's lock.
    """

    def __init__(self, fiber: Fiber, watch: WatchdogThread) -> None:
        self._fiber = fiber
        self._watch = watch
        self._is_computing = False
        self._sharing: Fiber | None = None
        self.lock = watch.lock

    def call_periodically(self, callback: Callable[..., object]) -> None:
        """Set `WatchdogThread.on_tick`."""
        self._watch.on_tick = callback

    def share_thread(self, fiber: Fiber | None) -> None:
        """Preempt a fiber that is about to run, because others may be waiting. Pass None after its slice."""
        with self.lock:  # its memory may be freed next
            self._sharing = fiber
        if fiber is not None:
            self._watch.start_watching(self)

    def _preempt_for_others(self, *, last: bool) -> bool:
        with self.lock:
            if (fiber := self._sharing) is None:
                return False
            if not fiber.program.engine.worker:
                fiber.program.engine.tick()
            else:
                is_handled = fiber.posix is not None and fiber.posix.caught >> (YIELD_SIGNAL - 1)
                interrupt = fiber.program.interrupt(fiber, YIELD_SIGNAL) if is_handled else fiber.interrupt
                if interrupt is not None:
                    interrupt()
                if fiber.threads is not None and fiber.threads.count:
                    fiber.threads.request_yield()
        if last:
            self._watch.start_watching(self)
        return True

    def start_watching(self, _output: object = None) -> None:
        """Make the watch thread start preempting the guest."""
        self._is_computing = True
        self._watch.start_watching(self)

    def on_computing_started(self) -> None:
        """Record that the guest has started computing."""
        fiber = self._fiber
        if fiber.interrupt is not None or fiber.gathered is not None or fiber.threads is not None:
            self.start_watching()

    def on_computing_stopped(self) -> None:
        """Record that the guest has stopped computing."""
        self._is_computing = False

    def poll_output(self, *, last: bool = False) -> bool:
        """End the guest's current time slice if the guest is computing, and return True in that case."""
        if self._is_computing:
            self._fiber.program.engine.tick()
            if last:
                self._watch.start_watching(self)
        return self._preempt_for_others(last=last) or self._is_computing


class SignalInterrupter(SliceTimer):
    """Interrupts a guest that cannot be preempted, by signalling the guest when the node sends data.

    This is for native code that was compiled without epoch checks. The guest's signal handler asks the host
    whether the data is an interrupt request (`guest/interruption.py`).

    Args:
        stdin_descriptor: The descriptor that becomes readable when the node sends data.
        will_be_notified: Returns whether the node still owes a response to a request for standard input.
    """

    def __init__(
        self,
        fiber: Fiber,
        watch: WatchdogThread,
        stdin_descriptor: int,
        will_be_notified: Callable[[], bool] = lambda: True,
    ) -> None:
        super().__init__(fiber, watch)
        self._will_be_notified = will_be_notified
        self._stdin_ready = False
        self._poller = select.poll()
        self._poller.register(stdin_descriptor, select.POLLIN)

    def on_computing_started(self) -> None:
        """Record that the guest has started computing. The guest is signalled while stdin has unread data."""
        fiber = self._fiber
        self._stdin_ready = fiber.interrupt is not None and fiber.inputs[0].available(fiber) is not None
        super().on_computing_started()

    def on_computing_stopped(self) -> None:
        """Record that the guest has stopped computing.

        No signal may be written to the guest's memory after this call, because the memory may be freed.
        """
        with self.lock:
            super().on_computing_stopped()

    def _may_have_input(self) -> bool:
        # A host call may have received the node's response during this slice. The descriptor then stays
        # quiet, and without the second test the guest would never be interrupted.
        return self._stdin_ready or not self._will_be_notified() or bool(self._poller.poll(0))

    def poll_output(self, *, last: bool = False) -> bool:
        """Deliver any pending interrupt, and flush the guest's output. Return True if it is computing."""
        with self.lock:
            interrupt = self._fiber.interrupt
            if self._is_computing and interrupt is not None and self._may_have_input():
                interrupt()
            threads = self._fiber.threads
            if self._is_computing and threads is not None and threads.count:
                threads.request_yield()
        gathered = self._fiber.gathered
        if gathered is not None:
            gathered.poll_output(last=last)
        if last and self._is_computing:
            self._watch.start_watching(self)
        return self._preempt_for_others(last=last) or self._is_computing
