"""Converts component model values between Python and the engine.

An engine value (`wasmtime_component_val_t`) is 32 bytes: its kind at offset 0, and at 8 either a number or
pointers to data that the engine has allocated.

Invariants:

1. Arguments are decoded by their own kind tags, which the engine has checked against the function's type. A
   `list<u8>` becomes bytes, a string text, a record or tuple a tuple, a variant a (case, value) pair, flags a
   set, and a resource its object in `Handles`. An empty list is b"" whatever its type.
2. Results are encoded by a *shape*: a function from a Python value (plus the process and its store) to those
   32 bytes. The engine takes ownership of the memory that they point to. So a shape allocates with the
   engine's functions, and an encoded value must be handed over exactly once.
3. Text passed to the engine must be valid UTF-8, or the engine aborts the program. `text` replaces
   surrogates.
4. Byte lists are copied with strides rather than byte by byte: 64 KiB take a fraction of a millisecond.
"""

from __future__ import annotations

import ctypes
import struct
from collections.abc import Callable, Collection, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.process.reasons import Trapped
from wetware.wasm import capi
from wetware.wasm.wasi.functions import EndOfProcess

if TYPE_CHECKING:
    from wetware.wasm.caller import Caller

__all__ = [
    "WRONG_TYPE_MESSAGE",
    "Decoder",
    "Parameters",
    "Shape",
    "boolean",
    "byte_list",
    "decode",
    "encoded_text",
    "enumeration",
    "flags",
    "list_of",
    "option",
    "owned_resource_encoder",
    "parameters",
    "put_text",
    "record",
    "result",
    "s32",
    "text",
    "tuple_of",
    "u8",
    "u16",
    "u32",
    "u64",
    "u64_tuple_encoder",
    "variant",
]

MAX_ITEMS: Final = 10_000
"""The maximum length of a list, other than a list of bytes."""

Shape = Callable[[Any, "Caller", int], bytes]
"""A function that encodes a value, given the value, the process, and the context of its store."""

Decoder = Callable[[int, int, "Caller", int], list[Any]]
"""A function that decodes a call's arguments, given their address and count, the process, and its context."""

WRONG_TYPE_MESSAGE: Final = "the component imports a host function with the wrong type"

# wasmtime_component_valkind_t
_BOOL, _S8, _U8, _S16, _U16, _S32, _U32, _S64, _U64, _F32, _F64, _CHAR = range(12)
_STRING, _LIST, _RECORD, _TUPLE, _VARIANT, _ENUM, _OPTION, _RESULT, _FLAGS, _RESOURCE = range(12, 22)

_VALUE_BYTES: Final = capi.COMPONENT_VAL_SIZE
_ENTRY_BYTES: Final = capi.COMPONENT_ENTRY_SIZE
_NUMBER_LAYOUTS: Final = {
    _BOOL: struct.Struct("<8x?23x"),
    _S8: struct.Struct("<8xb23x"),
    _U8: struct.Struct("<8xB23x"),
    _S16: struct.Struct("<8xh22x"),
    _U16: struct.Struct("<8xH22x"),
    _S32: struct.Struct("<8xi20x"),
    _U32: struct.Struct("<8xI20x"),
    _S64: struct.Struct("<8xq16x"),
    _U64: struct.Struct("<8xQ16x"),
    _F32: struct.Struct("<8xf20x"),
    _F64: struct.Struct("<8xd16x"),
    _CHAR: struct.Struct("<8xI20x"),
}
_SIZE_AND_ADDRESS_LAYOUT: Final = struct.Struct("<8xQQ8x")  # size and address of a vector
_NAME_AND_VALUE_LAYOUT: Final = struct.Struct("<8xQQQ")  # a name's size and address, a value's address
_NAME_LAYOUT: Final = struct.Struct("<QQ")
_PARAMETER_LAYOUTS: Final = {
    "bool": (_BOOL, _NUMBER_LAYOUTS[_BOOL]),
    "u32": (_U32, _NUMBER_LAYOUTS[_U32]),
    "u64": (_U64, _NUMBER_LAYOUTS[_U64]),
    "s64": (_S64, _NUMBER_LAYOUTS[_S64]),
    "string": (_STRING, _SIZE_AND_ADDRESS_LAYOUT),
    "text": (_STRING, _SIZE_AND_ADDRESS_LAYOUT),
    "resource": (_RESOURCE, struct.Struct("<8xQ16x")),
}

_VECTOR_LAYOUT: Final = struct.Struct("<B7xQQ8x")
_POINTER_LAYOUT: Final = struct.Struct("<B7xQ16x")
_RESULT_LAYOUT: Final = struct.Struct("<B7x?7xQ8x")
_VARIANT_LAYOUT: Final = struct.Struct("<B7xQQQ")


# --- from the engine ---
def decode(address: int, caller: Caller, context: int) -> Any:
    """Decode the value at an address.

    Raises `EndOfProcess` for a list longer than `MAX_ITEMS`.
    """
    raw = ctypes.string_at(address, _VALUE_BYTES)
    kind = raw[0]
    if kind in _NUMBER_LAYOUTS:
        (number,) = _NUMBER_LAYOUTS[kind].unpack(raw)
        return number
    if kind == _STRING:
        size, data = _SIZE_AND_ADDRESS_LAYOUT.unpack(raw)
        return ctypes.string_at(data, size).decode() if size else ""
    if kind == _LIST:
        size, data = _SIZE_AND_ADDRESS_LAYOUT.unpack(raw)
        if not size:
            return b""
        if ctypes.string_at(data, 1)[0] == _U8:
            return ctypes.string_at(data, size * _VALUE_BYTES)[8::_VALUE_BYTES]
        if size > MAX_ITEMS:
            raise EndOfProcess(
                Trapped(f"a host call was passed a list of {size} values; the limit is {MAX_ITEMS}")
            )
        return [decode(data + i * _VALUE_BYTES, caller, context) for i in range(size)]
    if kind == _RESOURCE:
        (resource,) = struct.unpack_from("<Q", raw, 8)
        return caller.handles.get(_take_resource_number(resource, context))
    if kind == _TUPLE:
        size, data = _SIZE_AND_ADDRESS_LAYOUT.unpack(raw)
        return tuple(decode(data + i * _VALUE_BYTES, caller, context) for i in range(size))
    if kind == _RECORD:
        size, data = _SIZE_AND_ADDRESS_LAYOUT.unpack(raw)
        return tuple(decode(data + i * _ENTRY_BYTES + 16, caller, context) for i in range(size))
    if kind == _ENUM:
        return _decode_name(raw[8:24])
    if kind == _VARIANT:
        _, _, value = _NAME_AND_VALUE_LAYOUT.unpack(raw)
        return _decode_name(raw[8:24]), decode(value, caller, context) if value else None
    if kind == _OPTION:
        (value,) = struct.unpack_from("<Q", raw, 8)
        return decode(value, caller, context) if value else None
    if kind == _RESULT:
        (value,) = struct.unpack_from("<Q", raw, 16)
        return bool(raw[8]), decode(value, caller, context) if value else None
    if kind == _FLAGS:
        size, data = _SIZE_AND_ADDRESS_LAYOUT.unpack(raw)
        names = ctypes.string_at(data, size * 16) if size else b""
        return {_decode_name(names[i : i + 16]) for i in range(0, len(names), 16)}
    raise ValueError(f"host functions do not support values of kind {kind}")


class Parameters(NamedTuple):
    """The kinds of all parameters of a host function, from which one decoder for all arguments is built."""

    kinds: tuple[str, ...]

    def decoder(self, *, numbered: bool) -> Decoder:
        """Return a function that decodes the arguments.

        With `numbered`, resources are passed as plain numbers, which the function returns unchanged.
        """
        kinds = ["u32" if numbered and kind == "resource" else kind for kind in self.kinds]
        layout = struct.Struct("<" + "".join([_PARAMETER_LAYOUTS[kind][1].format[1:] for kind in kinds]))
        tags = bytes([_PARAMETER_LAYOUTS[kind][0] for kind in kinds])
        size, unpack, string_at = layout.size, layout.unpack, ctypes.string_at
        texts = [(at, kind == "text") for at, kind in enumerate(kinds) if kind in {"string", "text"}]
        resources = [at for at, kind in enumerate(kinds) if kind == "resource"]

        def take(address: int, count: int, caller: Caller, context: int) -> list[Any]:
            # A component declares the types of its imports itself. Without this check, it could pass a number
            # where a string is expected, and the host would read from that address.
            if count != len(tags) or (raw := string_at(address, size))[::_VALUE_BYTES] != tags:
                raise EndOfProcess(Trapped(WRONG_TYPE_MESSAGE))
            values: list[Any] = list(unpack(raw))
            for at, is_raw in texts:  # replace the text's size and address by the text
                length = values[at]
                content = string_at(values[at + 1], length) if length else b""
                values[at : at + 2] = [content if is_raw else content.decode()]
            for at in resources:
                values[at] = caller.handles.get(_take_resource_number(values[at], context))
            return values

        return take


def parameters(*kinds: str) -> Parameters:
    """Describe the parameters of a host function.

    The kinds are "bool", "u32", "u64", "s64", "string", "resource", and "text" for a string's UTF-8 bytes.
    """
    return Parameters(kinds)


def _decode_name(raw: bytes) -> str:
    size, data = _NAME_LAYOUT.unpack(raw)
    return ctypes.string_at(data, size).decode()


def _take_resource_number(resource: int, context: int) -> int:
    """Return the host's number for a resource. This also releases a borrowed resource."""
    host = ctypes.c_size_t()
    error = capi.component_resource_any_to_host(context, resource, ctypes.addressof(host))
    if error:
        raise KeyError(capi.take_error_message(error))
    representation = capi.component_resource_host_rep(host.value)
    capi.component_resource_host_delete(host.value)
    return representation


# --- to the engine ---
def _number_encoder(kind: int, letter: str) -> Shape:
    layout = struct.Struct(f"<B7x{letter}{24 - struct.calcsize(letter)}x")
    return lambda value, _caller, _context: layout.pack(kind, value)


boolean = _number_encoder(_BOOL, "?")
u8 = _number_encoder(_U8, "B")
u16 = _number_encoder(_U16, "H")
u32 = _number_encoder(_U32, "I")
u64 = _number_encoder(_U64, "Q")
s32 = _number_encoder(_S32, "i")


def _bytes_vector(content: bytes) -> tuple[int, int]:
    vector = capi.ByteVec()
    capi.byte_vec_new(ctypes.addressof(vector), len(content), content)
    return vector.size, vector.data


_STRING_TAG: Final = struct.pack("<Q", _STRING)


def text(value: str, _caller: Caller, _context: int) -> bytes:
    """Encode a string."""
    return _VECTOR_LAYOUT.pack(_STRING, *_bytes_vector(value.encode(errors="replace")))


def put_text(address: int, value: str) -> None:
    """Write a string value at the given address. The engine owns the string."""
    content = value.encode(errors="replace")
    ctypes.memmove(address, _STRING_TAG, 8)
    capi.byte_vec_new(address + 8, len(content), content)


def encoded_text(value: bytes, _caller: Caller, _context: int) -> bytes:
    """Encode a string from UTF-8 bytes.

    The caller must guarantee that the bytes are valid UTF-8 (invariant 3 in the module docstring).
    """
    return _VECTOR_LAYOUT.pack(_STRING, *_bytes_vector(value))


def enumeration(value: str, _caller: Caller, _context: int) -> bytes:
    """Encode an enum case by its name."""
    return _VECTOR_LAYOUT.pack(_ENUM, *_bytes_vector(value.encode()))


def _encode_vector(kind: int, new: Callable[..., int], content: bytes, count: int) -> bytes:
    vector = capi.ByteVec()
    new(ctypes.addressof(vector), count)
    if count:
        ctypes.memmove(vector.data, content, len(content))
    return _VECTOR_LAYOUT.pack(kind, count, vector.data)


_U8_VALUE_TEMPLATE: Final = bytes([_U8]) + bytes(31)
_CHUNK_BYTES: Final = 64 * 1024


def byte_list(value: bytes, _caller: Caller, _context: int) -> bytes:
    """Encode a `list<u8>`. The work is done in chunks, because the engine uses 32 bytes for each element."""
    vector = capi.ByteVec()
    capi.component_vallist_new_uninit(ctypes.addressof(vector), len(value))
    for begin in range(0, len(value), _CHUNK_BYTES):
        piece = value[begin : begin + _CHUNK_BYTES]
        content = bytearray(_U8_VALUE_TEMPLATE) * len(piece)
        content[8::_VALUE_BYTES] = piece
        source = (ctypes.c_char * len(content)).from_buffer(content)
        ctypes.memmove(vector.data + begin * _VALUE_BYTES, source, len(content))
    return _VECTOR_LAYOUT.pack(_LIST, len(value), vector.data)


def list_of(shape: Shape) -> Shape:
    """Return the encoder for a list whose elements use the encoder `shape`."""

    def encode(values: Collection[Any], caller: Caller, context: int) -> bytes:
        content = b"".join([shape(value, caller, context) for value in values])
        return _encode_vector(_LIST, capi.component_vallist_new_uninit, content, len(values))

    return encode


def tuple_of(*shapes: Shape) -> Shape:
    """Return the encoder for a tuple, given one encoder for each element."""

    def encode(values: Sequence[Any], caller: Caller, context: int) -> bytes:
        content = b"".join(
            [shape(value, caller, context) for shape, value in zip(shapes, values, strict=True)]
        )
        return _encode_vector(_TUPLE, capi.component_valtuple_new_uninit, content, len(shapes))

    return encode


def u64_tuple_encoder(count: int) -> Shape:
    """Return the encoder for a tuple of `count` 64-bit integers."""
    layout, kinds = struct.Struct("<" + "8xQ16x" * count), bytes([_U64]) * count

    def encode(values: Sequence[int], _caller: Caller, _context: int) -> bytes:
        content = bytearray(layout.pack(*values))
        content[::_VALUE_BYTES] = kinds
        return _encode_vector(_TUPLE, capi.component_valtuple_new_uninit, bytes(content), count)

    return encode


def record(**fields: Shape) -> Shape:
    """Return the encoder for a record. The encoder takes the values as a sequence in field order."""
    names = [name.replace("_", "-").encode() for name in fields]
    shapes = list(fields.values())

    def encode(values: Sequence[Any], caller: Caller, context: int) -> bytes:
        content = b"".join(
            [
                _NAME_LAYOUT.pack(*_bytes_vector(name)) + shape(value, caller, context)
                for name, shape, value in zip(names, shapes, values, strict=True)
            ]
        )
        return _encode_vector(_RECORD, capi.component_valrecord_new_uninit, content, len(shapes))

    return encode


def flags(values: Collection[str], _caller: Caller, _context: int) -> bytes:
    """Encode a set of flags by their names."""
    content = b"".join([_NAME_LAYOUT.pack(*_bytes_vector(value.encode())) for value in values])
    return _encode_vector(_FLAGS, capi.component_valflags_new_uninit, content, len(values))


def _box_value(content: bytes) -> int:
    """Allocate an engine value that takes ownership of this content, and return its address."""
    source = ctypes.create_string_buffer(content, _VALUE_BYTES)
    return capi.component_val_new(ctypes.addressof(source))


def option(shape: Shape) -> Shape:
    """Return the encoder for an option. The encoder treats None as the empty case."""

    def encode(value: Any, caller: Caller, context: int) -> bytes:
        return _POINTER_LAYOUT.pack(
            _OPTION, 0 if value is None else _box_value(shape(value, caller, context))
        )

    return encode


def result(ok: Shape | None, error: Shape | None) -> Shape:
    """Return the encoder for a result type. The encoder takes an `(is_ok, value_or_error)` pair."""

    def encode(value: tuple[bool, Any], caller: Caller, context: int) -> bytes:
        is_ok, inner = value
        shape = ok if is_ok else error
        boxed = 0 if shape is None else _box_value(shape(inner, caller, context))
        return _RESULT_LAYOUT.pack(_RESULT, is_ok, boxed)

    return encode


def variant(**cases: Shape | None) -> Shape:
    """Return the encoder for a variant. The encoder takes a `(case name, value)` pair."""
    shapes = {name.replace("_", "-"): shape for name, shape in cases.items()}

    def encode(value: tuple[str, Any], caller: Caller, context: int) -> bytes:
        name, inner = value
        shape = shapes[name]
        boxed = 0 if shape is None else _box_value(shape(inner, caller, context))
        return _VARIANT_LAYOUT.pack(_VARIANT, *_bytes_vector(name.encode()), boxed)

    return encode


def owned_resource_encoder(resource: int) -> Shape:
    """Return an encoder that passes a host object to the guest as a new owned resource of this type."""

    def encode(value: Any, caller: Caller, context: int) -> bytes:
        if caller.handles.numbered:
            return u32(caller.handles.add_with_plain_handle(value, resource), caller, context)
        representation = caller.handles.add(value)
        host = capi.component_resource_host_new(True, representation, resource)
        resource_any = ctypes.c_size_t()
        error = capi.component_resource_host_to_any(context, host, ctypes.addressof(resource_any))
        capi.component_resource_host_delete(host)
        capi.raise_if_error(error)
        return _POINTER_LAYOUT.pack(_RESOURCE, resource_any.value)

    return encode
