"""The host's functions, as a Python guest calls them (`runner/guest.wit`).

Importing this file outside a guest fails: there is no host.
"""

from __future__ import annotations

import json
import os
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:

    class _Host:
        def reads(self, limit: int) -> str | None: ...
        def writes(self, content: str) -> int: ...
        def ends(self) -> None: ...
        def wait(self, interest: int, timeout: int | None) -> int: ...
        def exchange(self, content: str, interest: int, timeout: int) -> str: ...
        def serve(self, content: str, interest: int, timeout: int) -> str: ...
        def prints(self, descriptor: int, content: str) -> int: ...
        def inputs(self, limit: int) -> str: ...
        def request(self) -> str: ...
        def interrupts(self, signal: int) -> None: ...
        def code(self, path: str) -> str: ...
        def files(self) -> int: ...
        def put_file(self, path: str, content: str) -> None: ...
        def changed_files(self) -> str: ...
        def print_files(self, start: int) -> int: ...
        def forget_directories(self) -> None: ...
        def prepare_rest(self) -> str: ...
        def disown(self) -> None: ...
        def disk_space(self, path: str) -> str: ...

    _host = _Host()
else:
    from wit_world.imports import host as _host

__all__ = [
    "CHANNEL",
    "FILES",
    "FILES_OPEN",
    "READABLE",
    "REFUSED",
    "REQUESTS",
    "REQUESTS_WRITABLE",
    "SOCKETS",
    "STDIN",
    "STDIN_READABLE",
    "WRITABLE",
    "changed_files",
    "code",
    "disk_space",
    "disown",
    "end",
    "exchange",
    "files",
    "forget_directories",
    "interrupt_by",
    "prepare_rest",
    "print_bytes",
    "print_files",
    "put_file",
    "read",
    "read_input",
    "read_request",
    "serve",
    "wait",
    "write",
]

STDIN: Final = 0
CHANNEL: Final = 1 << 30
"""The descriptor of the stream to the host, for the event loop alone: no file or socket has that number."""

READABLE: Final = 1
WRITABLE: Final = 2
STDIN_READABLE: Final = 4
REFUSED: Final = 8
SOCKETS: Final = 16
REQUESTS: Final = 32
REQUESTS_WRITABLE: Final = 64

FILES: Final = 1
FILES_OPEN: Final = 2


def read(limit: int) -> bytes | None:
    """At most so many of the bytes that have come; empty at the end, None where there are none yet."""
    content = _host.reads(limit)
    return None if content is None else content.encode("latin-1")


def write(content: bytes | bytearray | memoryview) -> int:
    """The number of bytes that were taken: 0 where there is no room now.

    Raises:
        BrokenPipeError: the host takes no more.
    """
    taken = _host.writes(str(content, "latin-1"))
    if taken < 0:
        raise BrokenPipeError("the host has closed the channel")
    return taken


def end() -> None:
    """Say that nothing more will be written."""
    _host.ends()


def wait(interest: int, seconds: float | None) -> int:
    """Sleep until something of `interest` can be done, or so long; what can be done."""
    return _host.wait(interest, None if seconds is None else max(0, int(seconds * 1e9)))


def exchange(content: bytes | bytearray, interest: int, seconds: float | None) -> tuple[int, bytes]:
    """Write all of it, sleep as `wait` does, and read: all in one crossing to the host.

    Returns:
        What can be done, `REFUSED` where the content was not taken and nothing else was done; and what was
        read, empty at the end, where `READABLE` is of that.
    """
    answer = _host.exchange(
        str(content, "latin-1"), interest, -1 if seconds is None else max(0, int(seconds * 1e9))
    )
    return ord(answer[0]), answer[1:].encode("latin-1")


def serve(content: bytes, interest: int, seconds: float | None) -> tuple[int, bytes]:
    """As `exchange`, with the stream of requests, which is read where `REQUESTS` is of interest."""
    answer = _host.serve(
        str(content, "latin-1"), interest, -1 if seconds is None else max(0, int(seconds * 1e9))
    )
    return ord(answer[0]), answer[1:].encode("latin-1")


def _taken(taken: int) -> int:
    if taken < 0:
        raise OSError(-taken, os.strerror(-taken))
    return taken


def print_bytes(descriptor: int, content: bytes | bytearray | memoryview) -> int:
    """Write to standard output or error; how many of the bytes were taken. Raises OSError."""
    return _taken(_host.prints(descriptor, str(content, "latin-1")))


def read_input(limit: int) -> bytes:
    """At most so many bytes of standard input, for which it waits; empty at the end."""
    return _host.inputs(limit).encode("latin-1")


def read_request() -> str:
    """The first request on standard input, one character a byte.

    Empty where its length and what follows are to be read with `read_input`.
    """
    return _host.request()


def interrupt_by(signal: int) -> None:
    """From now on, have this signal's handler called while there is something to read on standard input."""
    _host.interrupts(signal)


def code(path: str) -> bytes:
    """The compiled code of one of this program's files; empty where the program is to compile it."""
    return _host.code(path).encode("latin-1")


def files() -> int:
    """The files of the process: `FILES` once it has looked for some, `FILES_OPEN` while one is open."""
    return _host.files()


def put_file(path: str, content: bytes) -> None:
    """Write a file of the process's own tree, which does not count as changed; folders are made."""
    _host.put_file(path, str(content, "latin-1"))


def changed_files() -> list[tuple[str, int]]:
    """Name and size of the files that were written since the last call."""
    changed: list[tuple[str, int]] = json.loads(_host.changed_files())
    return changed


def print_files(size: int) -> None:
    """Write the content of the files that were told last to standard output, one after the other."""
    start = 0
    while start < size:
        start += _taken(_host.print_files(start))


def forget_directories() -> None:
    """Have C's library ask for the process's directories anew, and close all that is open."""
    _host.forget_directories()


def prepare_rest() -> list[tuple[int, str, bool, bool]]:
    """Say that the state of this process can be taken once it rests; the open files of its own tree.

    For each: inode, path, whether it can be read, and written. The path of a file without a name is one that
    it gets in a process that goes on from there.
    """
    return [(inode, path, reads, writes) for inode, path, reads, writes in json.loads(_host.prepare_rest())]


def disk_space(path: str) -> list[int] | None:
    """Return the total and the free bytes of the file system at a real path; None if they are unknown."""
    sizes: list[int] | None = json.loads(_host.disk_space(path))
    return sizes


def disown() -> None:
    """Have C's library forget all that is open, without closing it: it is of the process before this one."""
    _host.disown()
