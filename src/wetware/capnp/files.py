"""Messages in files: one or many, one behind the other, packed or not."""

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
PIECE = 1 << 20


def write_file(
    file: str | PathLike[str] | BinaryIO, *structs: StructReader, packed: bool = False, append: bool = False
) -> None:
    """Write structs to a file, a message each.

    Args:
        file: its path, or a file that is open for writing bytes.
        structs: builders or readers.
        packed: leave out zero bytes, as `capnp convert binary:packed` does.
        append: keep what a file of this path holds, and write behind it.
    """
    # all of it before the file is touched, so that a struct that cannot be written costs nothing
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
    """Read the structs of a file, one after the other as they are asked for.

    Args:
        file: its path, or a file that is open for reading bytes.
        kind: the structs' class.
        packed: whether zero bytes were left out.
        limits: what each message may ask for.

    Raises:
        OSError: the file cannot be opened.
        DecodeError, MessageLimitError: when the message at fault is reached; those before it were given.
    """
    opened: Any = file
    if isinstance(file, (str, PathLike)):
        opened = open(file, "rb")  # noqa: PTH123, SIM115 - as above; `structs_of` closes it
    messages = packed_messages(opened, limits) if packed else plain_messages(opened, limits)
    return structs_of(messages, kind, None if opened is file else opened)


def structs_of(messages: Iterator[MessageReader], kind: type[R], close: Any) -> Iterator[R]:
    """The root of each message; the file is closed at the end."""
    try:
        for message in messages:
            yield message.root(kind)
    finally:
        if close is not None:
            close.close()


def plain_messages(file: Any, limits: Limits) -> Iterator[MessageReader]:
    """The messages of a file that is not packed."""
    while (message := read_message_from(file.read, limits=limits)) is not None:
        yield message


def packed_messages(file: Any, limits: Limits) -> Iterator[MessageReader]:
    """The messages of a packed file."""
    framer = PackedFramer(limits)
    while data := file.read(PIECE):
        yield from framer.feed(data)
    if framer.pending or not framer.at_word:
        raise DecodeError("the file ends in the middle of a message")
