"""The stdin of a command that stands in for a terminal. It is a pipe, so `isatty` stays false."""

from __future__ import annotations

import posixpath
import re
from typing import TYPE_CHECKING, Final

from wetware.wasm.posix.sandbox_access import END_OF_FILE_KEY, INTERRUPT_KEY

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.waker import Waker

__all__ = ["TerminalInput", "prompt_arguments"]

MAX_TYPED_BYTES: Final = 64 << 10
"""A terminal has no separate stderr, so the charge for that buffer covers this one."""
_LINE: Final = re.compile(b"[^\n%b]*\n?" % END_OF_FILE_KEY)
_PYTHON_FLAGS: Final = re.compile(rb"-[bBdEiIOPqRsSuv]+")
_BANNER: Final = b"print('Python', __import__('sys').version)"


class TerminalInput:
    """Passes on one line at a time, so that a program leaves the later ones to the shell.

    Ctrl-D at the start of a line ends a single read. Ctrl-C discards the unread input before it. The
    writer pairs each Ctrl-C with `INTERRUPT_KEY_SIGNAL`. Either can arrive first at a worker.
    """

    def __init__(self, source: Input) -> None:
        self.filetype = source.filetype
        self._source = source
        self._typed = bytearray()
        self._is_in_line = False
        self._late_interrupts = 0  # the signals, less the keys

    def on_interrupt(self) -> None:
        """Note the signal of a Ctrl-C. If its key has yet to arrive, discard all input until then."""
        self._late_interrupts += 1
        if self._late_interrupts > 0:
            self._typed.clear()

    def _fill(self, waker: Waker) -> bool:
        """Take what was typed. Return False if a reader must wait for more."""
        chunk = None
        while room := MAX_TYPED_BYTES - len(self._typed):
            if not (chunk := self._source.read(waker, room)):
                break
            _, interrupt, rest = chunk.rpartition(INTERRUPT_KEY)
            if interrupt:
                self._typed.clear()
                self._is_in_line = False
            self._late_interrupts -= chunk.count(INTERRUPT_KEY)
            if self._late_interrupts <= 0:
                self._typed += rest
        if self._is_in_line and self._typed.startswith(END_OF_FILE_KEY):  # it only ends the line
            del self._typed[0]
            self._is_in_line = False
            return self._fill(waker)
        return bool(self._typed) or chunk is not None

    def read(self, waker: Waker, limit: int) -> bytes | None:
        """See `Input`."""
        if not self._fill(waker):
            return None
        found = _LINE.match(self._typed, 0, limit)
        line = bytes(found[0]) if found else b""
        del self._typed[: len(line) or len(END_OF_FILE_KEY)]
        self._is_in_line = bool(line) and not line.endswith(b"\n")
        return line

    def available(self, waker: Waker) -> int | None:
        """See `Input`. It promises one byte, because a read may stop at the next key."""
        return len(self._typed[:1]) if self._fill(waker) else None

    def close(self) -> None:
        """See `Input`."""
        self._typed.clear()
        self._source.close()


def prompt_arguments(path: str, argv: Sequence[bytes]) -> list[bytes]:
    """Return the further arguments that give a `python` without a program its prompt; usually none."""
    is_bare = all(map(_PYTHON_FLAGS.fullmatch, argv[1:]))
    return [b"-i", b"-c", _BANNER] if is_bare and posixpath.basename(path).startswith("python") else []
