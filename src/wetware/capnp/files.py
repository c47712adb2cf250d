"""Reads and writes files of one or more consecutive messages, packed or unpacked."""

from __future__ import annotations

from os import PathLike
from typing import TYPE_CHECKING, Any, BinaryIO, TypeVar

from wetware.capnp.errors import DecodeError
from wetware.capnp.wire.framer import read_message_from
from wetware.capnp.wire.framing import frame
from wetware.capnp.wire.packing import PackedFramer, pack
from wetware.capnp.wire.segments import DEFAULT_LIMITS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.capnp.wire.message_reader import MessageReader
    from wetware.capnp.wire.reader import StructReader
    from wetware.capnp.wire.segments import Limits

__all__ = ["read_file", "write_file"]

R = TypeVar("R", bound="StructReader")
CHUNK_BYTES = 1 << 20


def write_file(
    file: str | PathLike[str] | BinaryIO, *structs: StructReader, packed: bool = False, append: bool = False
) -> None:
    """Write structs to a file, one message each.

    Args:
        file: a path, or a binary file that is open for writing.
        structs: builders or readers.
        packed: omit zero bytes, as `capnp convert binary:packed` does.
        append: if `file` is a path, append to the file instead of replacing it.
    """
    # Encode everything before opening the file, so that an encoding error leaves the file intact.
    data = b"".join([pack(frame(struct)) if packed else frame(struct) for struct in structs])
    if isinstance(file, (str, PathLike)):
        with open(file, "ab" if append else "wb") as opened:  # noqa: PTH123 - it takes both kinds of path
            opened.write(data)
    else:
        file.write(data)


def read_file(
    file: str | PathLike[str] | BinaryIO,
    kind: type[R],
    *,
    packed: bool = False,
    limits: Limits = DEFAULT_LIMITS,
) -> Iterator[R]:
    """Read the structs of a file lazily, in order.

    Args:
        file: a path, or a binary file that is open for reading.
        kind: the class of the structs.
        packed: whether the file is packed.
        limits: the limits for each message.

    Raises:
        OSError: the file cannot be opened.
        DecodeError, MessageLimitError: when the bad message is reached, after the earlier ones were yielded.
    """
    opened: Any = file
    if isinstance(file, (str, PathLike)):
        opened = open(file, "rb")  # noqa: PTH123, SIM115 - as above; `iter_root_structs` closes it
    messages = packed_messages(opened, limits) if packed else iter_unpacked_messages(opened, limits)
    return iter_root_structs(messages, kind, None if opened is file else opened)


def iter_root_structs(messages: Iterator[MessageReader], kind: type[R], close: Any) -> Iterator[R]:
    """Yield the root of each message, then close the file."""
    try:
        for message in messages:
            yield message.root(kind)
    finally:
        if close is not None:
            close.close()


def iter_unpacked_messages(file: Any, limits: Limits) -> Iterator[MessageReader]:
    """Yield the messages of an unpacked file."""
    while (message := read_message_from(file.read, limits=limits)) is not None:
        yield message


def packed_messages(file: Any, limits: Limits) -> Iterator[MessageReader]:
    """Yield the messages of a packed file."""
    framer = PackedFramer(limits)
    while data := file.read(CHUNK_BYTES):
        yield from framer.feed(data)
    if framer.pending or not framer.at_word_boundary:
        raise DecodeError("the file ends in the middle of a message")
