"""Interrupts a running snippet at the host's request, using a signal that nothing else handles.

Invariants:

1. While the interrupt request is unread, the host triggers the handler every few milliseconds and wakes any
   wait (`host.set_interrupt_signal`). An exception can be swallowed, for example in `__del__`, so it is
   raised again after `RETRY_SECONDS`.
2. The snippet's code, and libraries that it calls, get a `KeyboardInterrupt`. Interrupting wetware's own code
   or asyncio would leave it half done, so there the exception is deferred until control returns.
3. Inside the event loop, the snippet's task is cancelled, and code that keeps computing also gets a
   `CancelledError`. Any other exception would escape the loop and reach the next snippet that awaits.
"""

from __future__ import annotations

import asyncio
import signal
import sys
import time
from asyncio.events import Handle
from typing import TYPE_CHECKING, Any, Final, NoReturn

from wetware.guest import host, threads

if TYPE_CHECKING:
    from types import CodeType, FrameType

    from wetware.guest.loop import GuestLoop

__all__ = ["Interruption"]

RETRY_SECONDS: Final = 0.2
LOOP_GRACE_SECONDS: Final = 0.05
"""How long a responsive event loop needs to notice an interrupt request."""

_CANCEL_MESSAGE: Final = "interrupted by the host"
_INTERRUPT_SIGNAL: Final = 30
_MONITORING_TOOL: Final = 4
"""A `sys.monitoring` tool id that debuggers and profilers do not use."""
_ASYNCIO_HANDLE_RUN_CODE: Final = Handle._run.__code__  # noqa: SLF001 - there is no other way
"""The function that runs each callback of an event loop."""
_SNIPPET_RUNNER_MODULE: Final = "wetware.guest.snippets"
_UNINTERRUPTIBLE_MODULE_PREFIXES: Final = ("wetware.", "asyncio.")
_BLOCKING_CALL_MODULES: Final = (
    *("wetware.guest.pip_command", "wetware.guest.pools", "wetware.guest.runner.file_control"),
    *("wetware.guest.processes.", "wetware.guest.multiprocess.", "wetware.guest.script"),
    *("wetware.guest.runner.key_derivation", "wetware.base.wrapping"),
    "wetware.guest.runner.trio_support",
    *("wetware.guest.notebook.", "wetware.guest.outcome"),  # they run the snippet's code
)
"""Modules that replace blocking calls of the standard library. They may never return unless interrupted."""


class Interruption:
    """The interruption state of the running snippet.

    Attributes:
        active: Whether a snippet is running. It is a plain attribute, because the signal handler could run
            during a method call.
        happened: Whether that snippet was interrupted.
    """

    def __init__(self) -> None:
        self.active = False
        self.happened = False
        self._not_before = 0.0
        self._has_request = False
        self._is_polling = False
        self._task: asyncio.Task[Any] | None = None
        self._retry_timer: asyncio.TimerHandle | None = None

    def install(self) -> None:
        """Install the signal handler, so that the host can interrupt snippets."""
        signal.signal(_INTERRUPT_SIGNAL, self._handle_signal)
        host.set_interrupt_signal(_INTERRUPT_SIGNAL)

    def begin(self) -> None:
        """Reset the state at the start of a snippet."""
        self.happened = self._has_request = False
        self._not_before = 0.0
        self.active = True

    # --- in the event loop
    def cancel_task_on_interrupt(self, loop: asyncio.AbstractEventLoop, task: asyncio.Task[Any]) -> None:
        """Cancel `task` if an interrupt request arrives before `stop_watching_for_interrupts` is called."""
        self._task = task
        if self.active:
            loop.add_reader(host.STDIN, self._cancel_task_repeatedly, loop)

    def stop_watching_for_interrupts(self, loop: GuestLoop) -> None:
        """Stop watching for interrupt requests, because the event loop has stopped."""
        self._task = None
        if loop.is_reading_stdin:
            loop.remove_reader(host.STDIN)
        if self._retry_timer is not None:
            self._retry_timer.cancel()
            self._retry_timer = None

    def _cancel_task_repeatedly(self, loop: asyncio.AbstractEventLoop) -> None:
        loop.remove_reader(host.STDIN)
        self._mark_interrupted()
        if self._task is not None:
            self._task.cancel(_CANCEL_MESSAGE)
            self._retry_timer = loop.call_later(RETRY_SECONDS, self._cancel_task_repeatedly, loop)

    def exception_for(self, error: asyncio.CancelledError) -> BaseException:
        """Return the exception for a cancelled snippet: `KeyboardInterrupt` if interrupted, else `error`."""
        return (
            KeyboardInterrupt(_CANCEL_MESSAGE).with_traceback(error.__traceback__) if self.happened else error
        )

    # --- the handler
    def _handle_signal(self, _signal: int, frame: FrameType | None) -> None:
        if not self.active or time.monotonic() < self._not_before or not self._is_interrupt_requested():
            return
        place, in_step = _interruptible_frame(frame)
        if self._task is not None and not self._not_before:
            self._not_before = time.monotonic() + LOOP_GRACE_SECONDS  # give the loop time to cancel the task
        elif place is None:
            return
        elif place is frame or (not in_step and asyncio._get_running_loop() is not None):  # noqa: SLF001 - as asyncio
            self._interrupt()
        else:
            self._interrupt_on_return(place.f_code)

    def _is_interrupt_requested(self) -> bool:
        """Return whether the host has sent a request. During a snippet, that is always an interrupt."""
        # Polling gives other threads a turn, in which the host triggers the handler again. If that call also
        # polled, handlers would nest without end while another thread computes.
        if not self._has_request and not self._is_polling:
            self._is_polling = True
            try:
                self._has_request = bool(host.wait(host.STDIN_READABLE, 0))
            finally:
                self._is_polling = False
        return self._has_request

    def _mark_interrupted(self) -> None:
        self.happened = True
        self._not_before = time.monotonic() + RETRY_SECONDS

    def _interrupt(self) -> NoReturn:
        self._mark_interrupted()
        if self._task is not None:
            self._task.cancel(_CANCEL_MESSAGE)
            raise asyncio.CancelledError(_CANCEL_MESSAGE)
        raise KeyboardInterrupt(_CANCEL_MESSAGE)

    def _interrupt_on_return(self, code: CodeType) -> None:
        """Interrupt the function whose code object is `code`, once the call that it is making returns."""
        monitoring: Any = sys.monitoring
        events = monitoring.events

        def on_return(code: CodeType, *_position: object) -> None:
            if not threads.is_main():  # another thread is running the same function
                return
            monitoring.set_local_events(_MONITORING_TOOL, code, 0)
            if self.active and time.monotonic() >= self._not_before and self._is_interrupt_requested():
                self._interrupt()

        if monitoring.get_tool(_MONITORING_TOOL) is None:
            monitoring.use_tool_id(_MONITORING_TOOL, "wetware")
        for event in (events.JUMP, events.LINE):
            monitoring.register_callback(_MONITORING_TOOL, event, on_return)
        monitoring.set_local_events(_MONITORING_TOOL, code, events.JUMP | events.LINE)


def _interruptible_frame(frame: FrameType | None) -> tuple[FrameType | None, bool]:
    """Return the innermost frame that is safe to interrupt, and whether it is in an event loop callback.

    A frame is safe unless wetware or asyncio called it. The returned frame is None if neither the snippet nor
    a library is running.
    """
    found = None
    while frame is not None:
        if frame.f_code is _ASYNCIO_HANDLE_RUN_CODE:
            return found, True
        module = str(frame.f_globals.get("__name__"))
        if module == _SNIPPET_RUNNER_MODULE:
            break
        if module.startswith(_UNINTERRUPTIBLE_MODULE_PREFIXES) and not module.startswith(
            _BLOCKING_CALL_MODULES
        ):
            found = None
        elif found is None:
            found = frame
        frame = frame.f_back
    return found, False
