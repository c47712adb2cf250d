"""Signal handling for commands that run a program.

Invariants:

1. The first signal calls the command's handler, which stops the program. A second signal ends this process
   immediately, as does a timeout after the first (`EXIT_TIMEOUT_SECONDS`, which a command can extend).
2. A signal that is ignored (`nohup`) stays ignored.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from typing import TYPE_CHECKING, TypeVar

from wetware.admin.command_error import CommandError
from wetware.cli.exit_codes import ExitCode

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

__all__ = ["SIGNALS", "Interrupts", "interruptible"]

T = TypeVar("T")

EXIT_TIMEOUT_SECONDS = 2.0
"""Time from the first signal to a forced exit, which is needed because compilation cannot be interrupted."""

SIGNALS = {
    signal.SIGINT: ExitCode.INTERRUPTED,
    signal.SIGTERM: ExitCode.TERMINATED,
    signal.SIGHUP: ExitCode.HANGUP,
}


class Interrupts:
    """Handles the signals that stop a command.

    Args:
        loop: the command's event loop.
        cancel: cancels the command's work. The first signal calls it, unless `on_first` is replaced.

    Attributes:
        exit_timeout: the time that the command has to exit after the first signal, in seconds.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, cancel: Callable[[], object]) -> None:
        self.received: signal.Signals | None = None
        self.exit_timeout = EXIT_TIMEOUT_SECONDS
        self.cancel = self.on_first = cancel
        self._loop = loop

    @contextlib.contextmanager
    def handling_signals(self) -> Iterator[None]:
        """Handle the signals while the block runs. A signal that is ignored (`nohup`) stays ignored."""
        handled = [number for number in SIGNALS if signal.getsignal(number) is not signal.SIG_IGN]
        before = {number: signal.getsignal(number) for number in handled}
        for number in handled:
            self._loop.add_signal_handler(number, self._receive, number)
        try:
            yield
        finally:
            self._loop.remove_signal_handler(signal.SIGTSTP)
            for number in handled:
                self._loop.remove_signal_handler(number)
                signal.signal(number, before[number])

    def stop_on_ctrl_z(self, stopped: Callable[[], contextlib.AbstractContextManager[None]]) -> None:
        """Be within `stopped()` while Ctrl-Z stops this process. The terminal does not reach its workers."""

        def stop() -> None:
            with stopped():
                handler = signal.signal(signal.SIGTSTP, signal.SIG_DFL)
                signal.raise_signal(signal.SIGTSTP)  # it returns after `fg` or `bg`
                signal.signal(signal.SIGTSTP, handler)

        if signal.getsignal(signal.SIGTSTP) is signal.SIG_DFL:
            self._loop.add_signal_handler(signal.SIGTSTP, stop)

    def _receive(self, number: signal.Signals) -> None:
        if self.received is not None:
            self._force_exit()
        self.received = number
        self._loop.call_later(self.exit_timeout, self._force_exit)
        self.on_first()

    def _force_exit(self) -> None:
        os._exit(SIGNALS[self.received or signal.SIGINT])


async def interruptible(work: Callable[[Interrupts], Awaitable[T]]) -> T:
    """Run the coroutine function `work`, and cancel it when the first signal arrives.

    `work` can handle that signal differently by replacing `Interrupts.on_first`.

    Raises:
        CommandError: a signal interrupted the work.
    """
    task = asyncio.current_task()
    if task is None:  # for the type checker: asyncio runs every coroutine in a task
        raise RuntimeError
    interrupts = Interrupts(asyncio.get_running_loop(), task.cancel)
    with interrupts.handling_signals():
        try:
            return await work(interrupts)
        except asyncio.CancelledError:
            if interrupts.received is None:
                raise
            task.uncancel()
            raise CommandError("interrupted", exit_code=SIGNALS[interrupts.received]) from None
