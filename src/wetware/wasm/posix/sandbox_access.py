"""The operations with which the host reaches into a sandbox: plain messages, which can cross to a worker."""

from __future__ import annotations

import stat
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, Protocol, TypeAlias

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output

__all__ = [
    "CHUNK_BYTES",
    "END_OF_FILE_KEY",
    "INTERRUPT_KEY",
    "INTERRUPT_KEY_SIGNAL",
    "LOCAL_WRITE_BYTES",
    "MAX_REPLACEMENT_BYTES",
    "PAGE_ENTRIES",
    "PORT_HEADROOM_BYTES",
    "PORT_PART_BYTES",
    "TERMINAL_COMMAND",
    "CommandRequest",
    "FileInfo",
    "FileOperation",
    "FileReply",
    "FileRequest",
    "SandboxAccess",
    "StartedCommand",
    "bytes_of",
    "text_of",
]

CHUNK_BYTES: Final = 256 << 10
"""The maximum content of one message."""
LOCAL_WRITE_BYTES: Final = 2 << 20
"""The maximum instead for a write of the program that owns the node. Each call has a high fixed cost."""
MAX_REPLACEMENT_BYTES: Final = 1 << 30
"""The maximum that "replace" copies. Nothing can interrupt it, and a sparse file costs its owner nothing."""
PAGE_ENTRIES: Final = 500
"""The maximum number of directory entries in one message."""
PORT_PART_BYTES: Final = 64 << 10
"""The bytes that a connection to a port moves at once."""
PORT_HEADROOM_BYTES: Final = 4 << 20
"""The memory that connections to ports leave free under each limit, for the sandbox and its owner."""
TERMINAL_COMMAND: Final = "ww-terminal"
"""The host's command that runs its arguments with keys as stdin, and one output."""
INTERRUPT_KEY: Final = b"\x03"
INTERRUPT_KEY_SIGNAL: Final = 16  # SIGSTKFLT, which Linux does not use
"""A terminal takes it as a SIGINT that an `INTERRUPT_KEY` follows. A plain SIGINT discards no input."""
END_OF_FILE_KEY: Final = b"\x04"

FileOperation: TypeAlias = Literal[
    "read",
    "create",
    "write",
    "replace",
    "shorten",
    "stat",
    "readlink",
    "list",
    "mkdir",
    "remove",
    "rename",
    "chmod",
    "list-mounts",
]


def text_of(name: bytes | memoryview) -> str:
    """Decode a path or an argument, as `os.fsdecode` does in a UTF-8 locale."""
    return str(name, "utf-8", "surrogateescape")


def bytes_of(name: str) -> bytes:
    """Undo `text_of`."""
    return name.encode(errors="surrogateescape")


class FileInfo(NamedTuple):
    """A file or directory of a sandbox.

    Attributes:
        name: The last part of its path.
        mode: Its type and permission bits, as in `os.stat`.
        size: Its size in bytes.
        modified: The Unix time of its last change.
    """

    name: str
    mode: int
    size: int
    modified: float

    @property
    def is_dir(self) -> bool:
        """Whether it is a directory."""
        return stat.S_ISDIR(self.mode)


class FileRequest(NamedTuple):
    """An operation on a path. Nothing stays open afterwards.

    - "read" returns `CHUNK_BYTES` from `offset`, or fewer at the end of the file.
    - "create" creates or truncates the file, and writes `content`; "write" writes it at `offset`. Without an
      offset, "create" succeeds whole or not at all.
    - "replace" gives an existing file the `content`, or else that of the file `target`, whole or not at all.
      The file keeps its permissions and links. `target` may have `MAX_REPLACEMENT_BYTES`.
    - "shorten" removes the content from `offset` on.
    - "stat" returns one entry, and follows links; "readlink" returns the target of a link as the content.
    - "list" returns at most `PAGE_ENTRIES` entries from `offset` on. If more may follow, the content is the
      next offset, in 8 little-endian bytes.
    - "list-mounts" is like "list", for the mount points that only commands see in the directory.
    - "mkdir" creates one directory; "remove" removes a file, a link or an empty directory.
    - "rename" moves `path` to `target`; "chmod" sets a regular file's permission bits to `offset`.
    """

    operation: FileOperation
    path: str
    offset: int = 0
    content: bytes = b""
    target: str = ""


class FileReply(NamedTuple):
    """The outcome of a `FileRequest`. `errno` is a Linux error number, or 0."""

    errno: int = 0
    content: bytes = b""
    entries: tuple[FileInfo, ...] = ()


class CommandRequest(NamedTuple):
    """A command to start. `env` is added to the sandbox's, and an empty `cwd` means "/"."""

    argv: tuple[str, ...]
    env: dict[str, str]
    cwd: str


class StartedCommand(Protocol):
    """A command that the host has started."""

    @property
    def pid(self) -> int:
        """The number by which the sandbox's programs know its first process."""

    def signal(self, number: int) -> None:
        """Send a signal to its process group, if any process is left in it."""

    async def wait(self) -> int:
        """Return its exit code, or 128 plus a signal's number. Also returns if the sandbox ends."""


class SandboxAccess(Protocol):
    """A sandbox, in this process or in a worker."""

    @property
    def is_ending(self) -> bool:
        """Whether it has begun to end, which closes its connections before its process has exited."""

    async def file(self, request: FileRequest) -> FileReply:
        """Perform an operation with the rights of the sandbox's own programs."""

    async def start(
        self, request: CommandRequest, stdin: Input, stdout: Output, stderr: Output
    ) -> StartedCommand:
        """Start a command. Raises `OSError`. Each stream is closed once no process has it open."""

    async def connect(
        self, port: int, request: bytes, source: Input, output: Output, on_cut: Callable[[], None]
    ) -> Callable[[bool], None]:
        """Join two streams to a port of its loopback, and write `request` first. Raises `OSError`.

        `on_cut` is called before `output` is closed, if an error has ended the connection.
        Returns the function that ends the connection. With True, the server gets a reset.
        """
