"""The trial worker, which shows whether this system can isolate programs (`isolation="auto"`).

Invariants:

1. The worker confines itself and exits. It gets no program, so no input can change the outcome.
2. Only the failures that are listed here mean that the system cannot isolate. Any other, such as a lack of
   time, memory, processes or descriptors, leaves the question open.
"""

from __future__ import annotations

import contextlib
import errno
import os
import pickle
import signal
import socket
from typing import TYPE_CHECKING, Final, NoReturn

from wetware.errors import InternalError, LocalError
from wetware.wasm.common.event_loop import new_event
from wetware.wasm.isolation.confinement import confine
from wetware.wasm.isolation.messages import START_TASK, Task, encode_message
from wetware.wasm.limits import DEFAULT_LIMITS

if TYPE_CHECKING:
    from wetware.wasm.isolation.worker_handle import Worker

__all__ = ["Trial", "is_refusal", "is_refused_start", "run_trial"]

_REFUSALS: Final = (errno.EPERM, errno.EACCES, errno.ENOSYS, errno.EOPNOTSUPP, errno.EINVAL, errno.ENOENT)
_MAX_TEXT_BYTES: Final = 500


def is_refusal(error: BaseException) -> bool:
    """Return whether an error says that the system lacks or forbids an operation."""
    return isinstance(error, OSError) and error.errno in _REFUSALS


def is_refused_start(status: int) -> bool:
    """Return whether the exit status of a new fork server says that it cannot run on this system."""
    return status in (os.EX_UNAVAILABLE, -signal.SIGSYS)


def run_trial(task: Task, connection: socket.socket) -> NoReturn:
    """Confine this worker, and exit."""
    try:
        confine(task)
    except (LocalError, InternalError, OSError) as error:
        cause = error.__cause__ or error
        if not (is_refusal(cause) or isinstance(cause, InternalError)):  # an emulator has its own threads
            raise
        connection.send(str(cause).encode(errors="replace"))
        os._exit(os.EX_UNAVAILABLE)
    os._exit(os.EX_OK)


class Trial:
    """The node's side of a trial.

    Attributes:
        worker: The trial worker, while it runs.
        ended: Set when the trial is over.
        has_passed: Whether the worker has run.
        refusal: Why the system cannot isolate programs; empty unless that is known.
    """

    def __init__(self) -> None:
        self.worker: Worker | None = None
        self.ended = new_event()
        self.has_passed, self.refusal = False, ""

    def run_in_worker(self, worker: Worker) -> None:
        self.worker, task = worker, Task(b"", 0, None, DEFAULT_LIMITS, (), None, None, {}, (), is_trial=True)
        with contextlib.suppress(OSError):  # it has died, as the fork server will report
            worker.connection.sendall(encode_message(START_TASK, pickle.dumps(task)))

    def on_worker_exited(self, worker: Worker, status: int) -> None:
        self.has_passed = status == os.EX_OK
        if status == os.EX_UNAVAILABLE:
            said = worker.connection.recv(_MAX_TEXT_BYTES, socket.MSG_DONTWAIT).decode(errors="replace")
            self.end(f"a worker could not be confined: {said}")
        else:
            self.end("a filter of system calls has killed a worker" if status == -signal.SIGSYS else "")

    def end(self, refusal: str = "") -> None:
        """End the trial. If this is called more than once, the first outcome is kept."""
        if not self.ended.is_set():
            self.refusal = refusal
            self.ended.set()
        if self.worker is not None:
            self.worker.close()
            self.worker = None
