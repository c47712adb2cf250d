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

from wetware.admin.command_error import CommandError

if TYPE_CHECKING:
    from typing import BinaryIO

    from wetware.base.escape_filter import EscapeFilter

__all__ = ["MAX_LINE_BYTES", "Destination", "escape_filter_for", "write_and_flush"]

MAX_LINE_BYTES: Final = 16 << 10


def escape_filter_for(stream: BinaryIO) -> EscapeFilter | None:
    """Return an escape filter if the stream is a terminal or another character device, else None."""
    try:
        if not stat.S_ISCHR(os.fstat(stream.fileno()).st_mode):
            return None
    except OSError:
        return None
    from wetware.base.escape_filter import EscapeFilter

    return EscapeFilter(sys.stdout.encoding)


def write_and_flush(stream: BinaryIO, content: bytes) -> None:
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
    """Writes a remote program's stdout or stderr to a local stream.

    Args:
        stream: the stream to write to.
        raw: whether to pass escape sequences through.
        label: the prefix for each line; empty if there is only one program.
    """

    __slots__ = ("_filter", "_label", "_partial_line", "_stream")

    def __init__(self, stream: BinaryIO, *, raw: bool = False, label: str = "") -> None:
        self._stream = stream
        self._filter = None if raw else escape_filter_for(stream)
        self._label = label.encode()
        self._partial_line = b""

    def write(self, content: bytes) -> None:
        """Write the next chunk of output."""
        if self._filter is not None:
            content = self._filter.feed(content)
        if self._label:
            *lines, self._partial_line = (self._partial_line + content).split(b"\n")
            content = b"".join([self._label + line + b"\n" for line in lines])
            if len(self._partial_line) > MAX_LINE_BYTES:
                content += self._label + self._partial_line + b"\n"
                self._partial_line = b""
        write_and_flush(self._stream, content)

    def close(self) -> None:
        """Write any buffered output."""
        rest = b"" if self._filter is None else self._filter.close()
        self._partial_line += rest if self._label else b""
        if self._partial_line:
            rest = self._label + self._partial_line + b"\n"
        if rest:
            write_and_flush(self._stream, rest)
        self._partial_line = b""
