"""Rewrites an interpreter's component so that its resource handles are plain numbers.

The engine keeps a table of handles for each instance, but all threads of a process must be able to use its
files and sockets. So `own` and `borrow` become `u32`, which has the same representation in core code. Methods
are renamed, because their `self` must be a resource, and `resource.drop` becomes a call of the host.

Invariants:

1. No index in the component changes, and its core modules stay the same.
2. The host checks each number and its type instead of the engine (`component/handles.py`). It takes the
   expected types from its own table (`wasi2/signatures.py`), never from the component.

Source: see `binary/index_spaces.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.component import MAX_NAME_BYTES, read_description, read_name
from wetware.wasm.binary.cursor import Buffer, Cursor, byte_view, leb, name_bytes
from wetware.wasm.binary.index_spaces import ALIAS, CANON, TYPE, Alias, IndexSpaces, section
from wetware.wasm.binary.instance_types import read_type
from wetware.wasm.wasi2.interfaces import THREADS_INTERFACE, import_name_for_plain_handles

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["rewrite_handles_as_numbers"]

_OWN, _BORROW, _INSTANCE_TYPE = 0x69, 0x68, 0x42
_U32: Final = b"\x79"
_TYPE_DECLARATION, _ALIAS_DECLARATION = 1, 2
_FUNCTION_EXPORT_ALIAS: Final = b"\1\0"
_OUTER_ALIAS_TARGET: Final = 2
_RESOURCE_DROP_KIND: Final = 3


def rewrite_handles_as_numbers(component: bytes) -> bytes:
    """Rewrite a component to pass resource handles as plain numbers.

    The component must import `THREADS_INTERFACE`.

    Raises:
        UnknownDefinitionError, ValueError: The component has an unknown structure.
    """
    data = byte_view(component)
    spaces = IndexSpaces(data)
    interface = [each and each[0] for each in spaces.instances].index(THREADS_INTERFACE)
    drop = b"\1\0" + leb(spaces.functions.index(Alias(interface, "drop-handle"))) + b"\0"
    rewriters: dict[int, Callable[[Cursor], bytes]] = {
        TYPE: _rewrite_type,
        ALIAS: _rewrite_alias,
        CANON: lambda cursor: _rewrite_canonical_definition(cursor, drop),
    }
    pieces: list[Buffer] = [data[:8]]
    for place in spaces.sections:
        if place.number in rewriters:
            cursor = Cursor(data, place.start, place.end, "a section of the component")
            pieces += section(place.number, _rewrite_vector(cursor, rewriters[place.number]))
            cursor.expect_end()
        else:
            pieces.append(data[place.begin : place.end])
    return b"".join(pieces)


def _rewrite_vector(cursor: Cursor, rewrite: Callable[[Cursor], bytes]) -> bytes:
    count = cursor.read_unsigned()
    return leb(count) + b"".join([rewrite(cursor) for _ in range(count)])


def _bytes_since(cursor: Cursor, start: int) -> bytes:
    return bytes(cursor.data[start : cursor.pos])


def _rewrite_type(cursor: Cursor) -> bytes:
    start, kind = cursor.pos, cursor.data[cursor.pos]
    if kind == _INSTANCE_TYPE:
        return bytes([cursor.read_byte()]) + _rewrite_vector(cursor, _rewrite_declaration)
    read_type(cursor)
    return _U32 if kind in (_OWN, _BORROW) else _bytes_since(cursor, start)


def _rewrite_declaration(cursor: Cursor) -> bytes:
    kind = cursor.read_byte()
    if kind == _TYPE_DECLARATION:
        return bytes([kind]) + _rewrite_type(cursor)
    if kind == _ALIAS_DECLARATION:
        return bytes([kind]) + _rewrite_alias(cursor)
    name = read_name(cursor)
    start = cursor.pos
    read_description(cursor)
    return bytes([kind, 0]) + name_bytes(import_name_for_plain_handles(name)) + _bytes_since(cursor, start)


def _rewrite_alias(cursor: Cursor) -> bytes:
    start = cursor.pos
    if not cursor.read_byte():  # a core sort has a second byte
        cursor.read_byte()
    target = cursor.read_byte()
    cursor.read_unsigned()
    if target == _OUTER_ALIAS_TARGET:
        cursor.read_unsigned()
        return _bytes_since(cursor, start)
    head, name = _bytes_since(cursor, start), cursor.read_utf8_name(MAX_NAME_BYTES)
    return head + name_bytes(
        import_name_for_plain_handles(name) if head.startswith(_FUNCTION_EXPORT_ALIAS) else name
    )


def _rewrite_canonical_definition(cursor: Cursor, drop: bytes) -> bytes:
    start, kind = cursor.pos, cursor.read_byte()
    if kind > 1:  # an operation on a resource type
        cursor.read_unsigned()
        return drop if kind == _RESOURCE_DROP_KIND else _bytes_since(cursor, start)
    cursor.read_byte()
    cursor.read_unsigned()
    for _ in range(cursor.read_unsigned()):
        if cursor.read_byte() > 2:  # an option with an index
            cursor.read_unsigned()
    if not kind:  # a lifted function has a type
        cursor.read_unsigned()
    return _bytes_since(cursor, start)
