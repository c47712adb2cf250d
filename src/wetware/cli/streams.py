"""Writes the output of remote programs to this command's terminal, pipe or file.

Invariants:

1. Output to a terminal is filtered by `terminal.py`, unless the user asked for raw output.
2. Lines from several programs never mix, and each is prefixed with its program's name. An incomplete line is
   buffered, up to `MAX_LINE_BYTES`.
"""

from __future__ import annotations

import os
import stat
import sys
from typing import TYPE_CHECKING, Final

from wetware.cli.command_error import CommandError

if TYPE_CHECKING:
    from typing import BinaryIO

    from wetware.cli.terminal import EscapeFilter

__all__ = ["MAX_LINE_BYTES", "Destination", "filtered", "put"]

MAX_LINE_BYTES: Final = 16 << 10


def filtered(stream: BinaryIO) -> EscapeFilter | None:
    """Return an escape filter if the stream is a terminal or another character device, else None."""
    try:
        if not stat.S_ISCHR(os.fstat(stream.fileno()).st_mode):
            return None
    except OSError:
        return None
    from wetware.cli.terminal import EscapeFilter

    return EscapeFilter(sys.stdout.encoding)


def put(stream: BinaryIO, content: bytes) -> None:
    """Write to one of this command's streams, and flush it.

    Raises:
        CommandError: the write failed, for example on a full disk.
        BrokenPipeError: the reader closed the stream.
    """
    try:
        stream.write(content)
        stream.flush()
    except BrokenPipeError:
        raise
    except OSError as problem:
        raise CommandError(f"the output cannot be written: {problem.strerror}") from None


class Destination:
    """The destination of one output stream of a program.

    Args:
        stream: the stream to write to.
        raw: whether to pass escape sequences through.
        label: the prefix for each line; empty if there is only one program.
    """

    __slots__ = ("_clean", "_label", "_rest", "_stream")

    def __init__(self, stream: BinaryIO, *, raw: bool = False, label: str = "") -> None:
        self._stream = stream
        self._clean = None if raw else filtered(stream)
        self._label = label.encode()
        self._rest = b""

    def write(self, content: bytes) -> None:
        """Write the next chunk of output."""
        if self._clean is not None:
            content = self._clean.feed(content)
        if self._label:
            *lines, self._rest = (self._rest + content).split(b"\n")
            content = b"".join([self._label + line + b"\n" for line in lines])
            if len(self._rest) > MAX_LINE_BYTES:
                content += self._label + self._rest + b"\n"
                self._rest = b""
        put(self._stream, content)

    def close(self) -> None:
        """Write any buffered output."""
        rest = b"" if self._clean is None else self._clean.close()
        self._rest += rest if self._label else b""
        if self._rest:
            rest = self._label + self._rest + b"\n"
        if rest:
            put(self._stream, rest)
        self._rest = b""
