"""The state of one run of a core module, which every handler receives."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final, Protocol, TypedDict, Unpack

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import EINTR, MAX_PATH_BYTES, FileError
from wetware.wasm.files.listing import Listings
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.posix.calls.table import WORKING_DIRECTORY

if TYPE_CHECKING:
    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.posix.descriptions import Description
    from wetware.wasm.posix.process import Launch, SandboxProcess
    from wetware.wasm.posix.process_files import ProcessFiles
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.runtime.hostcall import Attempt
    from wetware.wasm.streams.waker import Waker

__all__ = ["FileCaller", "Invocation", "OpenFiles", "OpenOptions", "attempt_of", "directory", "signed"]

QUICK_CALLS_NS: Final = 1_000_000


def directory(fd: int) -> int | None:
    """Convert the directory descriptor of a path to the `at` of `ProcessFiles`."""
    return None if fd == WORKING_DIRECTORY else fd


def signed(value: int, bits: int = 32) -> int:
    """Return the signed value of an argument. Handlers receive all arguments as unsigned."""
    return value - (value >> (bits - 1) << bits)


def attempt_of(handler: Attempt, *, quick: bool) -> Attempt:
    """Return the attempt of a host function whose handler takes the fiber's `FileCaller`.

    A `quick` one is tried inside the callback, which is faster. But it declines every `QUICK_CALLS_NS`. The
    fiber is then suspended, so that a row of calls without a loop can be preempted too.
    """
    now = time.monotonic_ns

    def attempt(fiber: Caller, *arguments: int) -> int | None:
        call: FileCaller = fiber.keep
        if not quick:
            call.memory, call.quick_until = fiber.memory, now() + QUICK_CALLS_NS
        elif now() > call.quick_until or fiber.ending is not None:
            return None
        try:
            errno = handler(call, *arguments)
        except FileError as error:
            errno = error.number
        if call.process is not None and call.process.pending:
            call.announce_signals()
        return errno

    return attempt


class OpenOptions(TypedDict):
    """The options of `ProcessFiles.open`."""

    at: int | None
    read: bool
    write: bool
    append: bool
    blocking: bool
    follow: bool
    mode: int


class OpenFiles(Protocol):
    """The files of a subprocess (`ProcessFiles`, which documents the methods) or of a plain module."""

    def get(self, number: int) -> Description: ...
    def close(self, number: int) -> int: ...
    def open_descriptor(
        self, waker: Waker, path: str, oflags: int, /, **options: Unpack[OpenOptions]
    ) -> int | None: ...
    def mount_points(self, folder: Description, /) -> dict[bytes, Stat]: ...
    def stat(self, path: str, *, at: int | None, follow: bool) -> Stat: ...
    def set_times(
        self, path: str, accessed: int, modified: int, flags: int, *, at: int | None, follow: bool
    ) -> None: ...
    def readlink(self, path: str, *, at: int | None) -> str: ...
    def mkdir(self, path: str, *, at: int | None) -> None: ...
    def rmdir(self, path: str, *, at: int | None) -> None: ...
    def unlink(self, path: str, *, at: int | None) -> None: ...
    def rename(self, old: str, new: str, *, at: int | None, new_at: int | None) -> None: ...
    def link(self, old: str, new: str, *, at: int | None, new_at: int | None, follow: bool) -> None: ...
    def symlink(self, target: str, path: str, *, at: int | None) -> None: ...


class FileCaller:
    """What the handlers of WASI's file functions need. Only the thread that runs the fiber uses it.

    Attributes:
        fiber: The module's fiber.
        process: The process for which its calls act: its own, or its child between `vfork` and `exec`.
            A plain module has none, and so no signals.
        files: The descriptors of that process.
        signal_flag: The offset of the word that announces pending signals; 0 for none.
        memory: Its linear memory.
        preopens: The name of each preopened directory, by descriptor.
        listings: The directories that it is reading.
        quick_until: The `time.monotonic_ns` time until which calls are made without suspending the fiber.
        has_used_stderr: Whether it has written to descriptor 2.
    """

    __slots__ = (
        *("fiber", "files", "has_used_stderr", "listings", "memory", "preopens", "process", "quick_until"),
        "signal_flag",
    )

    def __init__(self, fiber: Caller, files: OpenFiles, process: SandboxProcess | None = None) -> None:
        self.fiber = fiber
        self.process = process
        self.signal_flag = 0
        self.files = files
        self.memory = fiber.memory
        self.preopens: dict[int, bytes] = {}
        self.listings = Listings(HostMemory(fiber, is_subprocess=process is not None))
        self.quick_until = 0
        self.has_used_stderr = False

    def path(self, pointer: int, length: int) -> str:
        """Read a path from the guest's memory. Raises `FileError`. `files` checks its characters."""
        if length > MAX_PATH_BYTES:
            raise FileError(abi.ENAMETOOLONG)
        return self.memory.read(pointer, length).decode(errors="surrogateescape")

    def wait(self) -> int | None:
        """Return the result of a call that cannot finish yet: EINTR if a signal is pending, or else None."""
        if self.process is None or not self.process.pending:
            return None
        self.process.files.cancel_open()
        return EINTR

    def announce_signals(self) -> None:
        """Make the guest run its signal handlers at its next check."""
        if self.signal_flag:  # `proc_start` has checked it, and a memory never shrinks
            self.memory.write_u32(self.signal_flag, 1)


class Invocation(FileCaller):
    """A core module that runs in a sandbox.

    Attributes:
        can_fork: See `CommandSummary`.
        is_forked: Whether it continues from a copy of its parent's memory.
        launch: The fork or exec for which it is waiting.
    """

    __slots__ = ("can_fork", "is_forked", "launch")
    process: SandboxProcess
    files: ProcessFiles

    def __init__(self, fiber: Caller, process: SandboxProcess, *, can_fork: bool) -> None:
        super().__init__(fiber, process.files, process)
        self.can_fork = can_fork
        self.is_forked = process.start_state is not None
        self.launch: Launch | None = None

    def act_as(self, process: SandboxProcess) -> None:
        """Make the following calls act for `process`."""
        self.process, self.files = process, process.files
