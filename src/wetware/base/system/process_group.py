"""Runs a local command in its own process group, so that all its descendants can be killed."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
from typing import TYPE_CHECKING, Any

from wetware.base.system.private_paths import scratch_folder

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

__all__ = ["process_group"]


@contextlib.contextmanager
def process_group(command: Sequence[str], **options: Any) -> Iterator[subprocess.Popen[str]]:
    """Run a command during a `with` block, and kill its process group if the block is interrupted.

    Ctrl-C in the terminal reaches only this process, which then ends the command's processes. Killed
    processes cannot clean up, so their temporary files go to a private directory that is removed afterwards.

    Args:
        command: the command to run.
        options: keyword arguments for `subprocess.Popen`.

    Raises:
        OSError: the command cannot be started.
    """
    environment = dict(options.pop("env", None) or os.environ)
    with contextlib.ExitStack() as cleanup:
        with contextlib.suppress(OSError):  # read-only file system: the command may not need one
            scratch = scratch_folder(ignore_cleanup_errors=True)
            environment["TMPDIR"] = cleanup.enter_context(scratch)
        signals = _DeferredSignals()  # a signal before the child is known here would orphan it
        try:
            child = subprocess.Popen(command, start_new_session=True, env=environment, **options)  # noqa: S603 - the caller's
        except BaseException:
            signals.release()
            raise
        cleanup.enter_context(child)
        try:
            signals.release()
            yield child
        except BaseException:
            if sys.platform == "win32":  # pragma: no cover - not on this system
                child.kill()
            else:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(child.pid, signal.SIGKILL)
            raise


class _DeferredSignals:
    """Defers the termination signals that have Python handlers, until `release` is called."""

    def __init__(self) -> None:
        self._received: list[int] = []
        self._previous_handlers: dict[int, Any] = {}
        with contextlib.suppress(ValueError):  # only the main thread has signals
            for name in ("SIGINT", "SIGTERM", "SIGHUP"):
                number = getattr(signal, name, None)
                if number is not None and callable(signal.getsignal(number)):
                    self._previous_handlers[number] = signal.signal(
                        number, lambda came, _frame: self._received.append(came)
                    )

    def release(self) -> None:
        """Restore the previous handlers, and deliver any deferred signals."""
        for number, handler in self._previous_handlers.items():
            signal.signal(number, handler)
        self._previous_handlers.clear()
        while self._received:
            signal.raise_signal(self._received.pop())
