"""The node's handle to a worker process: its sockets, signals and measurements."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import socket
import time
from typing import TYPE_CHECKING, Final, Literal

from wetware.base.system.linux import pidfd_send_signal, process_cpu_ns

if TYPE_CHECKING:
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.isolation.stack_requests import StackClient

__all__ = ["Worker"]

_STATE_BY_PROC_LETTER: Final[dict[bytes, Literal["running", "parked"]]] = {
    b"R": "running",
    b"D": "running",
    b"T": "parked",
}
"""Paging (D) is the machine's time, and no sleep of the guest."""
_USAGE_FIELDS: Final = re.compile(rb"\n(VmRSS|RssAnon|VmSwap|VmPTE|Threads):\s*(\d+)")
_KERNEL_BYTES_PER_THREAD: Final = 32 * 1024
_MEASUREMENT_SECONDS: Final = 0.1
_ROUNDS_PER_LOOK: Final = 10
"""After so many rounds without CPU time, a worker's clock is read only once in so many."""
_ROUNDS_PER_IDLE_SAMPLE: Final = 10 * _ROUNDS_PER_LOOK
"""Even an idle worker can grow, if it has asked the kernel to fill huge pages."""


class Worker:
    """The node's handle to one worker.

    Attributes:
        number: The id by which the node and the fork server refer to the worker.
        pid: The worker's process id.
        helper_pid: That of its file helper, or 0.
        connection: The socket for its current or next run.
        following: The socket for the run after the current one, if there may be one.
        code: The code that a reused worker has loaded. Its files stay charged while this refers to it.
        stacks: The client for the stacks of its guests, if they are Python programs.
        runs: The number of runs that it has finished.
        held_bytes: Its memory after the last of them.
        charged_cpu_ns: Its CPU time after the last of them.
        counts_mapped_files: Whether `measure` has had to include the pages of files, which are shared.
    """

    __slots__ = (
        *("_pidfd", "_status_path", "charged_cpu_ns", "connection", "following", "held_bytes"),
        *("_measured_at", "code", "helper_pid", "number", "pid", "runs", "stacks"),
        *("_helper_cpu_ns", "_idle_rounds", "_seen_cpu_ns", "counts_mapped_files"),
    )

    def __init__(self, number: int, pid: int, connection: socket.socket, pidfd: int) -> None:
        self.number = number
        self.pid, self.helper_pid = pid, 0
        self.connection = connection
        connection.settimeout(None)  # under a default timeout, even `MSG_DONTWAIT` would wait
        self.following: socket.socket | None = None
        self.runs = self.held_bytes = self.charged_cpu_ns = self._helper_cpu_ns = 0
        self._seen_cpu_ns = self._idle_rounds = 0
        self.counts_mapped_files = False
        self._measured_at = 0.0
        self.code: WorkerCode | None = None
        self.stacks: StackClient | None = None
        self._pidfd = pidfd
        self._status_path = f"/proc/{pid}/status"

    def signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            pidfd_send_signal(self._pidfd, number)

    def has_died(self) -> bool:
        """Return whether an idle worker has died. The fork server's report of that can come much later."""
        try:
            return not self.connection.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
        except OSError as error:
            return not isinstance(error, BlockingIOError)

    def is_due(self) -> bool:
        """Return whether the node's current round of samples must measure this worker.

        Only the kernel's clock says that it is idle, because a compromised worker could claim that.
        """
        self._idle_rounds += 1
        if self._idle_rounds > _ROUNDS_PER_LOOK and self._idle_rounds % _ROUNDS_PER_LOOK:
            return False
        before, self._seen_cpu_ns = self._seen_cpu_ns, self.cpu_ns()
        if before != self._seen_cpu_ns:
            self._idle_rounds = 0
        return self._idle_rounds % _ROUNDS_PER_IDLE_SAMPLE == 0

    def cpu_ns(self) -> int:
        """Return the CPU time in nanoseconds of the worker, unless it is gone, and of its file helper."""
        # If the sum fell when the helper ends, the worker could spend that time again.
        self._helper_cpu_ns = max(self._helper_cpu_ns, process_cpu_ns(self.helper_pid))
        return process_cpu_ns(self.pid) + self._helper_cpu_ns

    def measure(self) -> tuple[int, int]:
        """Return the worker's memory in bytes and its number of threads, or zeros if it is gone.

        The memory consists of private pages of every kind, page tables and kernel stacks. A worker whose
        memory cannot be measured is killed.
        """
        self._measured_at = time.monotonic()
        try:
            with open(self._status_path, "rb", buffering=0) as file:  # noqa: PTH123 - many times a second
                fields = dict(_USAGE_FIELDS.findall(file.read()))
        except OSError:
            return 0, 0
        if b"VmRSS" not in fields:  # its first thread has exited, but others could continue
            self.signal(signal.SIGKILL)
            return 0, 0
        threads = int(fields.get(b"Threads", 1))
        self.counts_mapped_files = b"RssAnon" not in fields  # gVisor has only the total
        resident = b"VmRSS" if self.counts_mapped_files else b"RssAnon"
        kibibytes = sum(int(fields.get(name, 0)) for name in (resident, b"VmSwap", b"VmPTE"))
        return kibibytes * 1024 + threads * _KERNEL_BYTES_PER_THREAD, threads

    @property
    def was_measured_recently(self) -> bool:
        """Whether the last call of `measure` is less than `_MEASUREMENT_SECONDS` ago."""
        return time.monotonic() - self._measured_at < _MEASUREMENT_SECONDS

    def state(self) -> Literal["running", "waiting", "parked"]:
        """Return whether the worker's thread is runnable, waiting or stopped."""
        try:
            with open(f"/proc/{self.pid}/stat", "rb") as file:  # noqa: PTH123 - as above
                letter = file.read().rpartition(b")")[2].split()[0]
        except OSError, IndexError:
            return "waiting"
        return _STATE_BY_PROC_LETTER.get(letter, "waiting")

    def finish_run(self, held_bytes: int) -> None:
        """Close the socket of the run that has ended, and record what the worker has used so far."""
        assert self.following is not None
        self.connection.close()
        self.connection, self.following = self.following, None
        self.runs, self.held_bytes, self.charged_cpu_ns = self.runs + 1, held_bytes, self.cpu_ns()

    def close(self) -> None:
        """Kill the worker, and close its descriptors."""
        self.signal(signal.SIGKILL)
        self.connection.close()
        if self.following is not None:
            self.following.close()
        if self.stacks is not None:
            self.stacks.close()
        self.code = None
        os.close(self._pidfd)
