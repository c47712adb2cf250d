"""Operations that Python guests need but WASI lacks: permission bits, locks, pipes and local time.

Only libc can map a descriptor or a path to a WASI resource. So a guest passes a command as a path to
`readlink`, whose result is the reply, or to `open` for the commands that create a descriptor:

    [PATH/]COMMAND_PREFIX COMMAND ARGUMENT...

Without a path, the command applies to the descriptor itself. Numbers are hexadecimal. The senders are
`guest/runner/file_control.py` and `python/patches/libc_corrections.py`.

Invariants:

1. No file has such a path, because the marker is longer than a file name may be.
2. No command waits. A guest that wants a busy lock sleeps and tries again.
3. Saved sessions keep sending the commands of their version, so a command never changes its meaning.
"""

from __future__ import annotations

import json
import re
from contextlib import nullcontext
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, NoReturn, cast

from wetware.base.guest_protocol.process_calls import is_shared_offset
from wetware.wasm.common import abi
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import ENXIO, READ_LOCK, UNLOCKED, WRITE_LOCK, FileError
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.files.tree_paths import resolve
from wetware.wasm.files.tree_storage import check_writable
from wetware.wasm.wasi2.input_files import move_input
from wetware.wasm.wasi2.local_time import local_time
from wetware.wasm.wasi2.path_view import resolved

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller

__all__ = [
    "COMMAND_PREFIX",
    "OWNED_FLAG",
    "PERMISSION_BITS_TAG",
    "is_command",
    "open_descriptor_by_command",
    "run_command",
]

COMMAND_PREFIX: Final = "\x01" * 256
PERMISSION_BITS_TAG: Final = 0x6D6F6465
"""Marks the upper half of a `metadata-hash-value` as permission bits. Other hosts put a hash there."""
OWNED_FLAG: Final = 1 << 16
"""Follows those bits after the command `own-files`, which only a libc that knows this flag sends."""

_HEX_NUMBER_PATTERN: Final = re.compile("[0-9a-f]{1,16}")
_MAX_OFFSET: Final = (1 << 63) - 1
_SUCCESS_REPLY: Final = "ok"
_RANGES_PER_REPLY: Final = 64
"""As many locked ranges as always fit into the buffer of a guest's `readlink`."""
_REQUIRED_ACCESS_BY_LOCK: Final = {READ_LOCK: "read", WRITE_LOCK: "write"}


def is_command(caller: Caller, path: str) -> bool:
    """Return whether a path encodes a file control command (see the module docstring).

    Only Python programs can send such commands, because only they have an in-memory file tree.
    """
    return COMMAND_PREFIX in path and caller.handles.tree is not None


@lru_cache(maxsize=256)  # SQLite sends the same few numbers several times for each statement
def _parse_hex_number(text: str, maximum: int) -> int:
    if not _HEX_NUMBER_PATTERN.fullmatch(text) or int(text, 16) > maximum:
        raise FileError(abi.EINVAL)
    return int(text, 16)


def _parse_numbers(texts: list[str]) -> list[int]:
    return [_parse_hex_number(text, (1 << 64) - 1) for text in texts]


def run_command(caller: Caller, at: Descriptor, request: str) -> str:
    """Run a command, and return its reply. Raises `FileError`."""
    before, _, command = request.partition(COMMAND_PREFIX)
    path = before.removesuffix("/") or None
    if path is not None:
        creates = command.startswith("mkfifo ")
        at, path = resolved(caller, at, path, "entry" if creates else "content", follow=not creates)
    files, number = at.files, at.number
    files.user = caller.handles.user
    match command.split(" ", 4):
        case ["lock" | "test" as name, kind, start, length]:  # first, because each SQL statement has several
            wanted = (
                _parse_hex_number(kind, UNLOCKED),
                _parse_hex_number(start, _MAX_OFFSET),
                _parse_hex_number(length, _MAX_OFFSET),
            )
            if name == "test":
                return str(files.conflicting_lock(number, *wanted))
            if wanted[0] != UNLOCKED and _REQUIRED_ACCESS_BY_LOCK[wanted[0]] not in at.flags:
                raise FileError(abi.EBADF)
            files.lock_range(number, *wanted)
        case ["chmod", mode]:
            files.set_mode(number, _parse_hex_number(mode, 0o7777), path)
        case ["created", mode]:
            files.set_creation_mode(number, _parse_hex_number(mode, 0o7777), path)
        case ["check-mount"]:  # for a granted directory, libc knows the answer
            if isinstance(files, FileTree):
                node = resolve(files.get_open_file(number), path or ".", follow=True)[2]
                if node is not None:
                    check_writable(node)
        case ["umask", mask]:
            files.user.umask = _parse_hex_number(mask, 0o777)
        case ["own-files"]:
            files.user.owns_files = True
        case ["usage"]:
            return _describe_usage(caller)
        case ["mkfifo", mode]:
            files.make_named_pipe(number, path or ".", _parse_hex_number(mode, 0o7777))
        case ["tail"] if at.cursor is not None and files.stat(number).filetype == abi.FILETYPE_REGULAR:
            pass  # the reply confirms that appending moves the cursor
        case ["seek", distance, origin]:
            offset, whence = _parse_numbers([distance, origin])
            if is_shared_offset(offset):  # `pass_to_child` learns from this that the file is shared already
                raise FileError(abi.EINVAL)
            return str(at.seek(int.from_bytes(offset.to_bytes(8), signed=True), whence))
        case ["part", _, _]:
            count = at.partly_written
            at.partly_written = 0
            return str(count)
        case ["input-directory", *words]:
            caller.handles.view.input_directory = " ".join(words)
        case ["copy-input", *words]:  # format 14
            input_name, _, directory = " ".join(words).partition(COMMAND_PREFIX)
            return move_input(caller, input_name, directory) or _SUCCESS_REPLY
        case ["pass" | "offer" as name, *numbers]:
            return str(caller.subprocess_handler("send")(caller, at, name, _parse_numbers(numbers)))
        case ["flock", kind]:
            files.lock_file(number, _parse_hex_number(kind, UNLOCKED))
        case ["list-mounts"]:
            caller.handles.view.lists_mounts = True
        case ["blocking", value]:
            at.blocking = bool(_parse_hex_number(value, 1))
        case ["access"]:
            return " ".join(sorted(at.flags & {"read", "write"})) or "none"
        case ["number"]:
            return str(number)
        case ["data-only"]:
            return str(int(isinstance(files, FileTree) and files.is_data_only(number)))
        case ["describe"]:
            return _encode_reopen_state(at)
        case ["ranges", skipped] if isinstance(files, FileTree):
            first = _parse_hex_number(skipped, _MAX_OFFSET)
            return json.dumps(files.own_ranges(number)[first : first + _RANGES_PER_REPLY])
        case ["preopened"]:
            return str(int(at.is_root))
        case ["zone", moment, *zone]:
            seconds = int.from_bytes(_parse_hex_number(moment, (1 << 64) - 1).to_bytes(8), signed=True)
            return "{} {:d} {}".format(*local_time(" ".join(zone), seconds))
        case _:
            raise FileError(abi.EINVAL)
    return _SUCCESS_REPLY


def _describe_usage(caller: Caller) -> str:
    """Return the size of the process's memory, its limit, and the CPU time of the children it waited for."""
    size = 0 if caller.image_memory is None else caller.image_memory.mapping.loan.size
    return f"{size} {caller.limits.memory} {0 if caller.posix is None else caller.posix.member.cpu_ns}"


def _encode_reopen_state(at: Descriptor) -> str:
    """Return the state that is needed to reopen an in-memory file after a snapshot, as JSON.

    The state consists of the path, the read and write rights, the lock, and the blocking mode.
    """
    if not isinstance(at.files, FileTree) or at.is_root:
        return "null"
    opened = at.files.get_open_file(at.number)
    state = *at.files.paths_of(at.number), opened.reads, opened.writes, opened.lock, at.blocking
    return json.dumps(state, ensure_ascii=False)


def open_descriptor_by_command(caller: Caller, at: Descriptor, request: str) -> Descriptor:
    """Run a file control command that creates a descriptor, such as a pipe's. Raises `FileError`."""
    tree: FileTree = caller.handles.tree
    match request.removeprefix(COMMAND_PREFIX).split(" ", 3):
        case ["inherit" | "take" | "copy" | "exit" as name, *numbers]:
            return cast(
                "Descriptor", caller.subprocess_handler("receive")(caller, name, _parse_numbers(numbers))
            )
        case ["pipe"]:
            return Descriptor(tree, tree.open_pipe(), frozenset({"read"}))
        case ["write-end"] if isinstance(at.files, FileTree):
            return Descriptor(tree, tree.open_pipe(at.number), frozenset({"write"}))
        case ["lost"]:
            return Descriptor(_PLACEHOLDER_FILE_STORE, 0, frozenset({"read", "write"}))
    raise FileError(abi.EINVAL)


class _PlaceholderFileStore:
    """A file store for placeholder descriptors, which only reserve a number.

    Every call except `close` fails.
    """

    roots = folders = ()
    lock = nullcontext()

    def close(self, _descriptor: int) -> None:
        pass

    def __getattr__(self, _name: str) -> Any:
        return self._fail

    def _fail(self, *_arguments: object, **_options: object) -> NoReturn:
        raise FileError(ENXIO)


_PLACEHOLDER_FILE_STORE: Final[Any] = _PlaceholderFileStore()
