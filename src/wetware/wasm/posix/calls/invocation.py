"""The state of one run of a core module, which every handler receives."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol, TypedDict, Unpack

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import EINTR, MAX_PATH_BYTES, FileError
from wetware.wasm.files.listing import Listings
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.posix.calls.table import WORKING_DIRECTORY
from wetware.wasm.posix.core.signals import SIGPIPE
from wetware.wasm.posix.host_streams import is_keyboard

if TYPE_CHECKING:
    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.posix.descriptions import Description
    from wetware.wasm.posix.process import Launch, SandboxProcess
    from wetware.wasm.posix.process_files import ProcessFiles
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.waker import Waker

__all__ = ["QUICK_CALLS_NS", "FileCaller", "Invocation", "OpenFiles", "OpenOptions", "directory", "signed"]

QUICK_CALLS_NS: Final = 1_000_000


def directory(fd: int) -> int | None:
    """Convert the directory descriptor of a path to the `at` of `ProcessFiles`."""
    return None if fd == WORKING_DIRECTORY else fd


def signed(value: int, bits: int = 32) -> int:
    """Return the signed value of an argument. Handlers receive all arguments as unsigned."""
    return value - (value >> (bits - 1) << bits)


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

    The methods are those of a process without signals.

    Attributes:
        fiber: The module's fiber.
        files: Its descriptors.
        memory: Its linear memory.
        preopens: The name of each preopened directory, by descriptor.
        listings: The directories that it is reading.
        quick_until: The `time.monotonic_ns` time until which calls are made without suspending the fiber.
        has_used_stderr: Whether it has written to descriptor 2.
    """

    __slots__ = ("fiber", "files", "has_used_stderr", "listings", "memory", "preopens", "quick_until")

    def __init__(self, fiber: Caller, files: OpenFiles, *, is_subprocess: bool = False) -> None:
        self.fiber = fiber
        self.files = files
        self.memory = fiber.memory
        self.preopens: dict[int, bytes] = {}
        self.listings = Listings(HostMemory(fiber, is_subprocess=is_subprocess))
        self.quick_until = 0
        self.has_used_stderr = False

    def path(self, pointer: int, length: int) -> str:
        """Read a path from the guest's memory. Raises `FileError`. `files` checks its characters."""
        if length > MAX_PATH_BYTES:
            raise FileError(abi.ENAMETOOLONG)
        return self.memory.read(pointer, length).decode(errors="surrogateescape")

    def wait(self) -> int | None:
        """Return the result of a call that cannot finish yet: EINTR if a signal is pending, or else None."""
        return None

    def signal_comes_first(self, _description: Description, /) -> bool:
        """Return whether a pending signal must interrupt a reader, even if there is input."""
        return False

    def on_broken_pipe(self) -> None:
        """React to a write that fails with EPIPE."""


class Invocation(FileCaller):
    """A core module that runs in a sandbox.

    Attributes:
        process: The process for which its calls act: its own, or its child between `vfork` and `exec`.
        files: The descriptors and the working directory of `process`.
        can_fork: See `CommandSummary`.
        is_forked: Whether it continues from a copy of its parent's memory.
        signal_flag: The offset of the word that announces pending signals; 0 for none.
        launch: The fork or exec for which it is waiting.
    """

    __slots__ = ("can_fork", "is_forked", "launch", "process", "signal_flag")
    files: ProcessFiles

    def __init__(self, fiber: Caller, process: SandboxProcess, *, can_fork: bool) -> None:
        super().__init__(fiber, process.files, is_subprocess=True)
        self.process = process
        self.can_fork = can_fork
        self.is_forked = process.start_state is not None
        self.signal_flag = 0
        self.launch: Launch | None = None

    def act_as(self, process: SandboxProcess) -> None:
        """Make the following calls act for `process`."""
        self.process, self.files = process, process.files

    def wait(self) -> int | None:
        if not self.process.pending:
            return None
        self.files.cancel_open()
        return EINTR

    def signal_comes_first(self, description: Description, /) -> bool:
        # Otherwise, bash would add the keys that follow a Ctrl-C to the line that it is to discard.
        return bool(self.process.pending) and is_keyboard(description)

    def on_broken_pipe(self) -> None:
        self.process.raise_signal(SIGPIPE)

    def announce_signals(self) -> None:
        """Make the guest run its signal handlers at its next check."""
        if self.signal_flag:  # `proc_start` has checked it, and a memory never shrinks
            self.memory.write_u32(self.signal_flag, 1)
