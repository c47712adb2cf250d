"""The guest's standard output and error streams.

Invariants:

1. Each line becomes visible promptly, even if the process is killed. A host call costs more than printing a
   line, so short writes go to a buffer in guest memory. The host drains it when the process next calls it,
   waits, ends, or has computed for a few milliseconds (`wasm/runtime/buffered_output.py`).
2. The host may read the buffer between any two instructions. So the size is written last, and only a host
   call reduces it.
"""

from __future__ import annotations

import contextlib
import io
import sys
from collections.abc import Iterator
from functools import partial
from typing import Any, Final

from wetware.guest import host

__all__ = [
    "discarding_output",
    "flush_output",
    "follow_descriptor",
    "is_closed",
    "open_inherited_streams",
    "open_output",
    "stop_buffering",
]

_HEADER_BYTES: Final = 64
_BUFFER_CAPACITY_BYTES: Final = 16384 - _HEADER_BYTES
_BUFFER_MARKER: Final = b"wetware's printed ", b"bytes\n"
"""The marker by which the host finds the buffer. It is split in two so that there is no other copy."""

_buffer: Final = memoryview(
    bytearray(b"".join((bytes(16), *_BUFFER_MARKER)).ljust(_HEADER_BYTES + _BUFFER_CAPACITY_BYTES, b"\0"))
)
_header: Final = _buffer.cast("I")
"""The buffer's header: its byte count, a bit mask of the streams that may use it, and the current stream."""


class _Output(io.FileIO):
    """Standard output or error."""

    def write(self, content: Any, /) -> int:
        if self.closed:
            raise ValueError("write to closed file")
        # `used` is read last: threads can switch after any call, and the other stream shares the buffer.
        size, number, used = len(content), self.fileno(), _header[0]
        end = used + size
        if end > _BUFFER_CAPACITY_BYTES or not _header[1] >> number & 1 or (used and _header[2] != number):
            return host.print_bytes(number, memoryview(content).cast("B"))
        _buffer[_HEADER_BYTES + used : _HEADER_BYTES + end] = content
        _header[2] = number
        _header[0] = end
        return size


_opened_streams: Final[dict[str, io.TextIOWrapper]] = {}


def open_output() -> None:
    """Create the standard streams, or recreate those that were closed.

    The builder leaves an unbuffered stdout, which would lose data on a partial write.
    """
    for number, name, errors in ((1, "stdout", "surrogateescape"), (2, "stderr", "backslashreplace")):
        before = _opened_streams.get(name)
        if before is not None and not is_closed(before):
            continue
        raw = _Output(number, "w", closefd=False)
        _opened_streams[name] = stream = io.TextIOWrapper(
            io.BufferedWriter(raw), encoding="utf-8", errors=errors, line_buffering=True
        )
        vars(raw)["name"], vars(stream)["mode"] = f"<{name}>", "w"
        for each in (name, f"__{name}__"):
            if before is None or getattr(sys, each, None) is before:
                setattr(sys, each, stream)


@contextlib.contextmanager
def discarding_output() -> Iterator[None]:
    """Keep the standard streams from the host for a while. The objects stay, since modules may keep them."""

    def fileno() -> int:
        raise io.UnsupportedOperation("fileno")  # any use of the descriptor would open a stream of the host

    detached = {"write": len, "isatty": bool, "fileno": fileno}
    raws = [stream.buffer.raw.__dict__ for stream in _opened_streams.values()]  # type: ignore[attr-defined]  # it is buffered
    for raw in raws:
        raw.update(detached)
    try:
        yield
    finally:
        flush_output()
        for raw in raws:
            for name in detached:
                del raw[name]


def follow_descriptor(number: int) -> None:
    """Make a standard stream write to its descriptor, which has been redirected, instead of to the host."""
    with contextlib.suppress(KeyError, AttributeError, ValueError):  # the stream is missing or detached
        raw = _opened_streams["stdout" if number == 1 else "stderr"].buffer.raw  # type: ignore[attr-defined]  # it is buffered
        raw.write = partial(io.FileIO.write, raw)


def open_inherited_streams(numbers: set[int]) -> None:
    """Connect a subprocess's standard streams to its descriptors, of which `numbers` are open."""
    # The objects stay, because preloaded modules may hold them.
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        if number not in numbers:
            vars(sys).update({name: None, f"__{name}__": None})
        elif number:
            follow_descriptor(number)
        else:
            stream = open(0, encoding="utf-8", errors="surrogateescape", newline="\n", closefd=False)  # noqa: SIM115 - it stays open
            stream.buffer.raw.name = "<stdin>"  # type: ignore[attr-defined]  # it is buffered
            vars(sys).update(stdin=stream, __stdin__=stream)
    _opened_streams["stdout"].reconfigure(line_buffering=False)  # as in CPython without a terminal


def stop_buffering() -> None:
    """Replace a subprocess's standard output and error by unbuffered streams."""
    for number, (name, before) in enumerate(_opened_streams.items(), 1):
        if getattr(sys, name) is not None:
            raw = io.FileIO(number, "w", closefd=False)
            stream = io.TextIOWrapper(raw, "utf-8", before.errors, write_through=True)
            vars(raw)["name"], vars(stream)["mode"] = f"<{name}>", "w"
            vars(sys).update({name: stream, f"__{name}__": stream})


def flush_output() -> bool:
    """Flush the standard streams, and return whether flushing succeeded.

    The streams may be None or closed, which standard Python also tolerates at exit.
    """
    done = True
    for name, stream in _opened_streams.items():
        current = getattr(sys, name, None)
        if current is not stream:  # the program has replaced it
            with contextlib.suppress(Exception):
                stream.flush()
        try:
            if current is not None:
                current.flush()
        except Exception:  # noqa: BLE001 - it is closed, the reader is gone, or it is a custom stream
            done = done and is_closed(current)
    return done


def is_closed(stream: Any) -> bool:
    """Return whether a stream is closed or detached."""
    try:
        return bool(stream.closed)
    except ValueError:  # the stream was detached
        return True
    except Exception:  # noqa: BLE001 - a custom stream may raise anything
        return False
