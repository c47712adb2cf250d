"""The fields of a `Result` that are built when a program first reads them.

wetware's own code reads them through `plain_field`. So it never raises, and a node builds no value
that it only stores or passes on.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Final, NoReturn, cast

from wetware.base.steps import finish
from wetware.base.typed_values.envelope import Packed
from wetware.base.typed_values.unpacking import Unpacker
from wetware.base.values import plain_data
from wetware.base.values.plain_values import to_sendable
from wetware.errors import LimitError, LocalError
from wetware.spawn.calls.received_values import received

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from types import MemberDescriptorType

    from wetware.base.typed_values.envelope import Typed

__all__ = ["LazyField", "TypedValue", "has_buffers", "packed_field", "plain_field", "shown_field"]
__all__ += ["IncompleteFiles"]
__all__ += ["UnreadContent", "UnreadFiles", "dropped_note", "refused_value", "unread_field", "unread_files"]

_MAX_NOTE_LENGTH: Final = 300
_MAX_BYTES_WITH_TIMES: Final = 16 << 20
"""Bounds the time for which building such a value holds up the node."""
_FRAME_HEADERS: Final = (b'["pandas","frame"]', b'["pandas","series"]', b'["pandas","index"]')
_BUFFER_HEADERS: Final = _FRAME_HEADERS + tuple(
    f'["numpy","{form}","{dtype}8['.encode()
    for form in ("array", "scalar")
    for dtype in ("<M", "<m", ">M", ">m")
)


@dataclass
class TypedValue:
    """A value with its shape, as it was sent by a process with `memory_limit` if that is known."""

    packed: Packed
    typed: Typed = True
    memory_limit: int | None = None

    @cached_property
    def value(self) -> object:
        """The value. Raises `TypedValueError`."""
        return received(self.packed, self.typed, self.memory_limit)


class UnreadContent:
    """A file's content in chunks. As for bytes, `len` and `bytes` work on it."""

    __slots__ = ("_chunks", "_size")

    def __init__(self, chunks: Sequence[bytes], size: int) -> None:
        self._chunks, self._size = chunks, size

    def __len__(self) -> int:
        return self._size

    def __bytes__(self) -> bytes:
        return self.value

    @property
    def value(self) -> bytes:
        """The content, which replaces the chunks."""
        content = b"".join(self._chunks)
        self._chunks = (content,)  # joining one chunk does not copy it
        return content


@dataclass
class UnreadFiles:
    """The files of a result (`result_files.py`)."""

    contents: Mapping[str, bytes | UnreadContent]

    @property
    def size(self) -> int:
        """Their total size, in which each name counts."""
        return sum(map(len, self.contents.values()))

    @cached_property
    def value(self) -> dict[str, bytes]:
        """The contents by name."""
        self.contents = files = {name: bytes(content) for name, content in self.contents.items()}
        return files


@dataclass
class IncompleteFiles(UnreadFiles):
    """The files of a result that lacks `omitted` others, which exceeded `allowed` bytes."""

    omitted: int
    allowed: int

    @property
    def value(self) -> NoReturn:
        """Raise `LimitError`."""
        raise LimitError(
            f"the result lacks {self.omitted} of the changed files, because it can have {self.allowed} bytes "
            "of them: read them with the sandbox's `files.read`",
            limit="files",
            allowed=self.allowed,
        )


class LazyField:
    """Replaces the slot of a dataclass's field, which may then hold an object of the classes above."""

    def __init__(self, slot: MemberDescriptorType) -> None:
        self.slot = slot

    def __get__(self, result: object, _owner: object = None) -> object:
        if result is None:
            return self
        held = self.slot.__get__(result)
        if isinstance(held, TypedValue | UnreadFiles | UnreadContent):
            return held.value
        return held

    def __set__(self, result: object, value: object) -> None:
        self.slot.__set__(result, value)


def unread_field(result: object, name: str = "value") -> object:
    """Return what any field of a result holds."""
    field = getattr(type(result), name, None)
    return field.slot.__get__(result) if isinstance(field, LazyField) else getattr(result, name)


def unread_files(result: object) -> Mapping[str, bytes | UnreadContent]:
    """Return a result's files without reading their contents."""
    held = unread_field(result, "files")
    return held.contents if isinstance(held, UnreadFiles) else cast("Mapping[str, bytes]", held)


def packed_field(result: object, name: str = "value") -> Packed:
    """Return a field as it was received."""
    held = unread_field(result, name)
    if isinstance(held, TypedValue):
        return held.packed
    if isinstance(held, UnreadFiles):
        return Packed(held.contents if isinstance(held, IncompleteFiles) else held.value)
    return Packed(held)


def has_buffers(packed: Packed, headers: Sequence[bytes] = _BUFFER_HEADERS) -> bool:
    """Return whether a value's data is useless without its shape, as that of frames and numpy's times is."""
    try:
        shape = b"" if packed.shape is None else plain_data.encode(packed.shape)
    except LocalError:  # a forged shape can be too deep
        return True
    return any(header in shape for header in headers)


def plain_field(result: object, name: str = "value") -> object:
    """Return a field as plain data, or None if it has no such form."""
    packed = packed_field(result, name)
    if not has_buffers(packed):
        return packed.plain
    if has_buffers(packed, _FRAME_HEADERS):
        return None
    with suppress(LocalError):
        unpacker = Unpacker(has_libraries=False, memory_limit=_MAX_BYTES_WITH_TIMES)
        return to_sendable(finish(unpacker.unpacking(packed)))
    return None


def shown_field(result: object, name: str) -> str:
    """Return the `repr` of a field: with its types if that is possible, and otherwise as plain data."""
    if isinstance(held := unread_field(result, name), TypedValue):
        with suppress(Exception):  # pandas cannot print every time that it can hold
            return repr(held.value)
    return repr(plain_field(result, name))


def refused_value(problem: str) -> TypedValue:
    """Return what a result holds for a value that could not be sent. Reading it raises."""
    return TypedValue(Packed(None, ["refused", problem]))


def dropped_note(result: object) -> str:
    """Return why a result's value could not be sent; usually nothing."""
    match packed_field(result).shape:
        case ["refused", str(problem)]:
            return "".join(filter(str.isprintable, problem[:_MAX_NOTE_LENGTH]))
    return ""
