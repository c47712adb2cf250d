"""The state of one run of a core module in a sandbox, which every handler receives."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import EINTR, MAX_PATH_BYTES, FileError
from wetware.wasm.files.listing import Listings
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.posix.calls.table import WORKING_DIRECTORY

if TYPE_CHECKING:
    from wetware.wasm.posix.process import Launch, SandboxProcess
    from wetware.wasm.runtime.caller import Caller

__all__ = ["Invocation", "directory", "signed"]


def directory(fd: int) -> int | None:
    """Convert the directory descriptor of a path to the `at` of `ProcessFiles`."""
    return None if fd == WORKING_DIRECTORY else fd


def signed(value: int, bits: int = 32) -> int:
    """Return the signed value of an argument. Handlers receive all arguments as unsigned."""
    return value - (value >> (bits - 1) << bits)


class Invocation:
    """A running core module. Only the thread that runs its fiber uses it.

    Attributes:
        fiber: Its fiber.
        process: The process for which its calls act: its own, or its child between `vfork` and `exec`.
        files: The descriptors and the working directory of `process`.
        memory: Its linear memory.
        can_fork: See `CommandSummary`.
        is_forked: Whether it continues from a copy of its parent's memory.
        signal_flag: The offset of the word that announces pending signals; 0 for none.
        preopens: The name of each preopened directory, by descriptor.
        listings: The directories that it is reading.
        launch: The fork or exec for which it is waiting.
        quick_until: The `time.monotonic_ns` time until which calls are made without suspending the fiber.
    """

    __slots__ = (
        *("can_fork", "fiber", "files", "is_forked", "listings", "memory", "preopens", "process"),
        *("has_used_stderr", "launch", "quick_until", "signal_flag"),
    )

    def __init__(self, fiber: Caller, process: SandboxProcess, *, can_fork: bool) -> None:
        self.fiber = fiber
        self.process = process
        self.files = process.files
        self.memory = fiber.memory
        self.can_fork = can_fork
        self.is_forked = process.start_state is not None
        self.signal_flag = 0
        self.preopens: dict[int, bytes] = {}
        self.listings = Listings(HostMemory(fiber, is_subprocess=True))
        self.launch: Launch | None = None
        self.quick_until = 0
        self.has_used_stderr = False

    def act_as(self, process: SandboxProcess) -> None:
        """Make the following calls act for `process`."""
        self.process, self.files = process, process.files

    def path(self, pointer: int, length: int) -> str:
        """Read a path from the guest's memory. Raises `FileError`. `ProcessFiles` checks its characters."""
        if length > MAX_PATH_BYTES:
            raise FileError(abi.ENAMETOOLONG)
        return self.memory.read(pointer, length).decode(errors="surrogateescape")

    def wait(self) -> int | None:
        """Return the result of a call that cannot finish yet: EINTR if a signal is pending, or else None."""
        return EINTR if self.process.pending else None

    def announce_signals(self) -> None:
        """Make the guest run its signal handlers at its next check."""
        if self.signal_flag:  # `proc_start` has checked it, and a memory never shrinks
            self.memory.write_u32(self.signal_flag, 1)
