"""Converts component model values between Python and wasmtime, according to their types.

A `wasmtime_component_val_t` is 32 bytes: its kind, and at offset 8 either a number or pointers to data that
wasmtime has allocated.

Invariants:

1. A decoder follows a value's pointers only after it has checked the value's kind. So decoding is safe even
   for a type that the link-time check (`component.py`) would refuse.
2. A decoder checks a length against its limit before it copies anything. It returns only values of its type.
3. An encoded value owns what it points to, which is allocated with wasmtime's functions. It must be freed
   exactly once: by wasmtime if it is a result, and by `component.py` if it is an argument.
4. A component's own types have a `cost`. Their lists and strings are charged before they are decoded, and
   their decoders and encoders are not cached, so that they are freed with the program.
"""

from __future__ import annotations

import itertools
import struct
from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Final, cast

from wetware.process.reasons import Trapped
from wetware.wasm.common.bytes_as_text import ASCII_PREFIX, HEX_PREFIX
from wetware.wasm.common.traps import EndOfProcess, trap
from wetware.wasm.common.value_types import content_cost
from wetware.wasm.unsafe import capi
from wetware.wasm.unsafe.memory import read_native, write_native

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from wetware.wasm.common.value_types import ValueType
    from wetware.wasm.unsafe.store import Resources, Store

__all__ = [
    "TooLongError",
    "arguments_decoder",
    "decoder",
    "encoder",
    "resource_number",
    "wrong_type",
]

Decoder = Callable[[bytes, "Store"], object]
"""Converts the 32 bytes of a value, which must still be alive, to a Python value."""
Encoder = Callable[[object, "Store"], bytes]

_SIZE: Final = capi.COMPONENT_VAL_SIZE
_FIELD_SIZE: Final = capi.VECTOR.size + _SIZE  # a record's field: a name and a value
_KINDS: Final = {name: number for number, name in enumerate(capi.COMPONENT_VALUE_KINDS)}
_FORMATS: Final = {
    "bool": "?",
    "u8": "B",
    "u16": "H",
    "u32": "I",
    "u64": "Q",
    "char": "I",
    "s8": "b",
    "s16": "h",
    "s32": "i",
    "s64": "q",
    "f32": "f",
    "f64": "d",
}
_HANDLES: Final = ("own", "borrow")
_VECTOR: Final = struct.Struct("<B7xQQ8x")  # kind, size, address
_POINTER: Final = struct.Struct("<B7xQ16x")
_RESULT: Final = struct.Struct("<B7x?7xQ8x")
_VARIANT: Final = struct.Struct("<B7xQQQ")  # kind, the name's size and address, the value's address
_U8_VALUE: Final = bytes([_KINDS["u8"]]) + bytes(_SIZE - 1)
_CHUNK_ITEMS: Final = 64 * 1024
"""The number of bytes of a `list<u8>` that are converted at once. wasmtime uses 32 bytes for each."""

_resource_numbers: Final[dict[str, int]] = {}
_next_resource_number: Final = itertools.count()


class TooLongError(EndOfProcess):
    """A guest passed a list, a string or a length that exceeds its limit."""


def wrong_type() -> EndOfProcess:
    """Return the exception for a value of another type than the host's."""
    return trap("the component passed a value of the wrong type to its host")


def _too_long(kind: ValueType, size: int) -> TooLongError:
    return TooLongError(Trapped(f"a host call was passed a length of {size}; the limit is {kind.limit}"))


def resource_number(name: str) -> int:
    """Return the number by which wasmtime knows a resource type. The name must be one of the host's own."""
    return _resource_numbers.setdefault(name, next(_next_resource_number))


def _resources(store: Store) -> Resources:
    assert store.resources is not None
    return store.resources


def _resource(kind: ValueType, number: int, store: Store) -> object:
    resources = _resources(store)
    return (resources.take if kind.kind == "own" else resources.get)(number, kind.names[0])


def _number_layout(kind: str) -> str:
    return f"B7x{_FORMATS[kind]}{24 - struct.calcsize('<' + _FORMATS[kind])}x"


# --- from wasmtime ---
def arguments_decoder(
    parameters: Sequence[ValueType], *, numbered: bool
) -> Callable[[int, int, Store], list[object]]:
    """Return a function that decodes a call's arguments, given their address and count.

    With `numbered`, handles arrive as plain numbers. The function raises `EndOfProcess`.
    """
    kinds = [_value_kind(kind, numbered=numbered) for kind in parameters]
    plain = [name in _FORMATS and not kind.limit for name, kind in zip(kinds, parameters, strict=True)]
    formats = ("x" + _number_layout(k)[1:] if p else "32s" for k, p in zip(kinds, plain, strict=True))
    layout = struct.Struct("<" + "".join(formats))
    tags = bytes(_KINDS[name] for name in kinds)
    handles = [
        (at, kind.kind == "own", kind.names[0])
        for at, kind in enumerate(parameters)
        if plain[at] and kind.kind in _HANDLES
    ]
    # Handles come first: wasmtime traps if a call that is refused for a length has not taken them all.
    order = sorted(range(len(parameters)), key=lambda at: parameters[at].kind not in _HANDLES)
    steps = [(at, decoder(parameters[at], numbered=numbered)) for at in order if not plain[at]]
    unpack, size, expected = layout.unpack, layout.size, len(parameters)

    def decode(address: int, count: int, store: Store) -> list[object]:
        # SAFETY: wasmtime passes an array of `count` values.
        if count != expected or (raw := read_native(address, size))[::_SIZE] != tags:
            raise wrong_type()
        values = list(unpack(raw))
        for at, is_owned, resource in handles:
            table = store.resources
            assert table is not None
            values[at] = table.take(values[at], resource) if is_owned else table.get(values[at], resource)
        for at, step in steps:
            values[at] = step(values[at], store)
        return values

    return decode


def _value_kind(kind: ValueType, *, numbered: bool) -> str:
    return kind.kind if kind.kind not in _HANDLES else "u32" if numbered else "resource"


def _charge(kind: ValueType, length: int, store: Store) -> None:
    assert store.charge is not None
    store.charge.add(content_cost(kind, length))


def decoder(kind: ValueType, *, numbered: bool) -> Decoder:
    """Return the decoder for a type."""
    return (_new_decoder if kind.cost else _cached_decoder)(kind, numbered=numbered)


def _new_decoder(kind: ValueType, *, numbered: bool) -> Decoder:
    name = _value_kind(kind, numbered=numbered)
    tag = _KINDS[name]
    if name in _FORMATS:
        return _number_decoder(kind, name)
    if name == "string":
        return _string_decoder(kind)
    if name == "resource":
        return _handle_decoder(kind)
    if name == "flags":
        return _flags_decoder(kind)
    parts = [None if part is None else decoder(part, numbered=numbered) for part in kind.parts]
    cases = {name.encode(): (name, at) for at, name in enumerate(kind.names)}

    def case_at(size: int, address: int) -> tuple[str, int]:
        found = cases.get(read_native(address, min(size, 256)))  # SAFETY: the name of a case
        if found is None:
            raise wrong_type()
        return found

    def part_at(at: int, address: int, store: Store) -> object:
        part = parts[at]
        if (part is None) != (not address):
            raise wrong_type()
        # SAFETY: The caller has taken the address from a value of a kind that points to values.
        return None if part is None else part(read_native(address, _SIZE), store)

    def decode(raw: bytes, store: Store) -> object:
        found, first, second, third = _VARIANT.unpack(raw)
        if found != tag:
            raise wrong_type()
        match name:
            case "list":
                if first > kind.limit and not kind.shortens:
                    raise _too_long(kind, first)
                count = min(first, kind.limit)
                if kind.cost:
                    _charge(kind, count, store)
                if kind.parts[0] is not None and kind.parts[0].kind == "u8":
                    return _read_byte_list(second, count)
                return [part_at(0, second + at * _SIZE, store) for at in range(count)]
            case "tuple" | "record" if first == len(parts):
                step = _SIZE if name == "tuple" else _FIELD_SIZE
                return tuple(part_at(at, second + (at + 1) * step - _SIZE, store) for at in range(first))
            case "enum":
                return case_at(first, second)[0]
            case "variant":
                case, at = case_at(first, second)
                return case, part_at(at, third, store)
            case "option":
                return part_at(0, first, store) if first else None
            case "result":
                return bool(raw[8]), part_at(0 if raw[8] else 1, second, store)
        raise wrong_type()

    return decode


def _flags_decoder(kind: ValueType) -> Decoder:
    flags, tag = {name.encode(): name for name in kind.names}, _KINDS["flags"]

    def decode(raw: bytes, _store: Store) -> object:
        found, count, address = _VECTOR.unpack(raw)
        if found != tag or count > len(flags):
            raise wrong_type()
        chosen = set()
        if count:  # SAFETY: a vector of names, and then each of them
            for size, name in capi.VECTOR.iter_unpack(read_native(address, count * capi.VECTOR.size)):
                if (flag := flags.get(read_native(name, min(size, 256)))) is None:
                    raise wrong_type()
                chosen.add(flag)
        return chosen

    return decode


def _handle_decoder(kind: ValueType) -> Decoder:
    unpack, tag = _POINTER.unpack, _KINDS["resource"]

    def decode(raw: bytes, store: Store) -> object:
        found, pointer = unpack(raw)
        if found != tag:
            raise wrong_type()
        return _resource(kind, _take_handle(pointer, store), store)

    return decode


def _number_decoder(kind: ValueType, name: str) -> Decoder:
    unpack, tag, limit = struct.Struct("<" + _number_layout(name)).unpack, _KINDS[name], kind.limit
    is_handle = kind.kind in _HANDLES

    def decode(raw: bytes, store: Store) -> object:
        found, number = unpack(raw)
        if found != tag:
            raise wrong_type()
        if is_handle:
            return _resource(kind, number, store)
        if limit and number > limit:
            if not kind.shortens:
                raise _too_long(kind, number)
            return limit
        return number

    return decode


def _string_decoder(kind: ValueType) -> Decoder:
    unpack, tag, limit, form = _VECTOR.unpack, _KINDS["string"], kind.limit, kind.form
    longest = 2 * limit if form == "latin-1" else limit  # a character above 127 takes two bytes

    def decode(raw: bytes, store: Store) -> object:
        found, size, address = unpack(raw)
        if found != tag:
            raise wrong_type()
        if form == "encoded":
            return _read_encoded_bytes(kind, address, size)
        if size > longest and not kind.shortens:
            raise _too_long(kind, size)
        if kind.cost:
            _charge(kind, size, store)
        content = read_native(address, min(size, longest))  # SAFETY: a string of `size` bytes
        if form == "text":
            return content.decode(errors="ignore")  # shortening may have split the last character
        if form == "latin-1" and not content.isascii():
            try:
                content = content.decode(errors="ignore").encode("latin-1")
            except UnicodeEncodeError:
                raise trap("a character above U+00FF was passed in place of a byte") from None
        if len(content) > limit and not kind.shortens:
            raise _too_long(kind, len(content))
        return content[:limit]

    return decode


def _read_encoded_bytes(kind: ValueType, address: int, size: int) -> bytes:
    marker = read_native(address + size - 1, 1) if size else b""  # SAFETY: the string's last byte
    width = 2 if marker == HEX_PREFIX else 1
    if marker not in (ASCII_PREFIX, HEX_PREFIX) or (size - 1) % width:
        raise trap("the program passed bytes in an unknown encoding")
    if size - 1 <= width * kind.limit:
        return read_native(address, size)  # SAFETY: the whole string
    if not kind.shortens:
        raise _too_long(kind, (size - 1) // width)
    return read_native(address, width * kind.limit) + marker  # SAFETY: less than the whole string


def _read_byte_list(address: int, count: int) -> bytes:
    chunks = []
    for first in range(0, count, _CHUNK_ITEMS):
        # SAFETY: The list has at least `count` values.
        raw = read_native(address + first * _SIZE, min(_CHUNK_ITEMS, count - first) * _SIZE)
        if raw[0] != _KINDS["u8"]:  # all elements of a list have one kind
            raise wrong_type()
        chunks.append(raw[8::_SIZE])
    return b"".join(chunks)


def _take_handle(resource: int, store: Store) -> int:
    """Return the host's number for a resource, and end the borrow."""
    # SAFETY: The pointer comes from a value of the kind "resource", in this store.
    if error := capi.component_resource_any_to_host(store.context, resource, store._scratch):
        capi.take_error_message(error)
        raise wrong_type()
    host, _ = store._scratch_words()
    number = capi.component_resource_host_rep(host)  # SAFETY: just created, and deleted once
    capi.component_resource_host_delete(host)
    return number


# --- to wasmtime ---
def _new_bytes(content: bytes, store: Store) -> tuple[int, int]:
    capi.byte_vec_new(store._scratch, len(content), content)  # SAFETY: it copies the bytes into a new vector
    return store._scratch_words()


def _new_vector(kind: str, content: bytes | bytearray, count: int, store: Store) -> bytes:
    """Encode a list, tuple, record or flags from the bytes of its `count` items."""
    new, item_size = capi.COMPONENT_VECTORS[kind]
    assert len(content) == count * item_size
    new(store._scratch, count)
    _, address = store._scratch_words()
    write_native(address, content)  # SAFETY: the new vector has room for exactly these items
    return _VECTOR.pack(_KINDS[kind], count, address)


def _encode_byte_list(value: object, store: Store) -> bytes:
    content = cast("bytes", value)
    capi.COMPONENT_VECTORS["list"][0](store._scratch, len(content))
    _, address = store._scratch_words()
    for first in range(0, len(content), _CHUNK_ITEMS):
        chunk = content[first : first + _CHUNK_ITEMS]
        values = bytearray(_U8_VALUE) * len(chunk)
        values[8::_SIZE] = chunk
        write_native(address + first * _SIZE, values)  # SAFETY: the new vector has one value for each byte
    return _VECTOR.pack(_KINDS["list"], len(content), address)


def _box(part: Encoder | None, value: object, store: Store) -> int:
    if part is None:
        return 0
    store._set_scratch(part(value, store))
    return capi.component_val_new(store._scratch)  # SAFETY: it moves the value out of the scratch space


def _result_encoder(ok: Encoder | None, error: Encoder | None) -> Encoder:
    pack, tag = _RESULT.pack, _KINDS["result"]

    def encode(value: object, store: Store) -> bytes:
        is_ok, inner = cast("tuple[bool, object]", value)
        return pack(tag, is_ok, _box(ok if is_ok else error, inner, store))

    return encode


def _handle_encoder(resource: str, *, numbered: bool) -> Encoder:
    number_layout, type_number = struct.Struct("<" + _number_layout("u32")), resource_number(resource)

    def encode(value: object, store: Store) -> bytes:
        number = _resources(store).add(value, resource)
        if numbered:
            return number_layout.pack(_KINDS["u32"], number)
        host = capi.component_resource_host_new(True, number, type_number)
        error = capi.component_resource_host_to_any(
            store.context, host, store._scratch
        )  # SAFETY: just created
        capi.component_resource_host_delete(host)
        capi.raise_if_error(error)
        return _POINTER.pack(_KINDS["resource"], store._scratch_words()[0])

    return encode


def encoder(kind: ValueType, *, numbered: bool) -> Encoder:
    """Return the encoder for a type. With `numbered`, handles are passed as plain numbers."""
    return (_new_encoder if kind.cost else _cached_encoder)(kind, numbered=numbered)


def _new_encoder(kind: ValueType, *, numbered: bool) -> Encoder:
    name = kind.kind
    if name in _HANDLES:
        return _handle_encoder(kind.names[0], numbered=numbered)
    tag = _KINDS[name]
    if name in _FORMATS:
        pack = struct.Struct("<" + _number_layout(name)).pack
        return lambda value, _store: pack(tag, value)
    if name in ("string", "enum"):
        if kind.form != "text":
            return lambda value, store: _VECTOR.pack(tag, *_new_bytes(cast("bytes", value), store))
        return lambda value, store: _VECTOR.pack(
            tag, *_new_bytes(cast("str", value).encode(errors="replace"), store)
        )
    kinds = {part.kind for part in kind.parts if part is not None}
    if (name, kinds) == ("list", {"u8"}):
        return _encode_byte_list
    if (name, kinds) == ("tuple", {"u64"}):  # one `pack` for all words of `ww-stat`
        words = struct.Struct("<" + "8xQ16x" * len(kind.parts))
        tags = bytes([_KINDS["u64"]]) * len(kind.parts)

        def encode_words(value: object, store: Store) -> bytes:
            content = bytearray(words.pack(*cast("Sequence[int]", value)))
            content[::_SIZE] = tags
            return _new_vector(name, content, len(tags), store)

        return encode_words
    parts = [None if part is None else encoder(part, numbered=numbered) for part in kind.parts]
    if name == "result":  # most host functions return one
        return _result_encoder(*parts)
    fields, names = [part for part in parts if part is not None], [each.encode() for each in kind.names]

    def encode(value: object, store: Store) -> bytes:
        match name:
            case "option":
                return _POINTER.pack(tag, 0 if value is None else _box(parts[0], value, store))
            case "variant":
                case, inner = cast("tuple[str, object]", value)
                at = kind.names.index(case)
                return _VARIANT.pack(tag, *_new_bytes(names[at], store), _box(parts[at], inner, store))
            case "flags":
                items = [
                    capi.VECTOR.pack(*_new_bytes(each.encode(), store))
                    for each in cast("Collection[str]", value)
                ]
            case "list":
                items = [fields[0](each, store) for each in cast("Collection[object]", value)]
            case _:
                pairs = zip(fields, cast("Sequence[object]", value), strict=True)
                items = [field(each, store) for field, each in pairs]
                if name == "record":
                    labelled = zip(names, items, strict=True)
                    items = [capi.VECTOR.pack(*_new_bytes(label, store)) + item for label, item in labelled]
        return _new_vector(name, b"".join(items), len(items), store)

    return encode


_cached_decoder: Final = cache(_new_decoder)
_cached_encoder: Final = cache(_new_encoder)
