"""Rewrites a component's host calls so that the engine passes their bytes and records faster.

The engine's C API turns each byte of a `list<u8>` into a 32-byte value, and a record into several
allocations. A string, or a tuple of numbers, is passed in one piece. So the component calls such functions
under other types (`FAST_VARIANTS`), which are added to the types of the imported instances. Bytes are passed
as text (`common/bytes_as_text.py`), and a record result as the words of its memory layout. Small modules
appended to the component convert between the two forms. Their functions replace the originals in the table
through which the component calls the host:

    (core instance $buffer (instantiate $memory))
    (alias export $streams "ww-read" (func $read))
    (core func $fast (canon lower (func $read) (memory $buffer "m") (realloc $buffer "r")))
    (core instance $given (export "t" (table $table)) (export "m" (memory $m)) (export "0" (func $fast)) …)
    (core instance (instantiate $functions (with "" (instance $given)) (with "buffer" (instance $buffer))))

Invariants:

1. No index in the component changes: everything is appended, to the component and to its types.
2. A program sees no difference, even in the calls to its allocator.
3. A component without the table (`shim_table.py`), or with an unknown definition, is returned unchanged.
4. Changing a form requires changing `REWRITE_VERSION`, so that cached code is not reused.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import islice
from typing import Any, Final

from wetware.errors import WetwareError
from wetware.wasm.binary.cursor import Buffer, Cursor, byte_view, leb, name_bytes, signed_leb
from wetware.wasm.binary.index_spaces import (
    ALIAS,
    CANON,
    CORE_INSTANCE,
    CORE_MODULE,
    TYPE,
    Alias,
    IndexSpaces,
    LoweredFunction,
    UnknownDefinitionError,
    section,
)
from wetware.wasm.binary.instance_types import PRIMITIVES, InstanceType, ValueType, read_types
from wetware.wasm.common.bytes_as_text import decoder_wat, encoder_wat
from wetware.wasm.component.shim_table import Slot, find_slots
from wetware.wasm.runtime.engine import wat_to_wasm
from wetware.wasm.wasi2.interfaces import base_name

__all__ = ["rewrite_with_fast_calls"]

MAX_TRANSFER_BYTES: Final = 128 * 1024
"""The maximum number of bytes that one call transfers."""
_MAX_REWRITTEN_CALLS: Final = 100
"""The maximum number of table slots to replace. Each core module needs at most one per variant."""
_TEXT_ADDRESS: Final = 64
"""The address of the text in the buffer. The call's result is at address 0."""
_BUFFER_PAGES: Final = (2 * MAX_TRANSFER_BYTES + _TEXT_ADDRESS) // 65536 + 1
_BUFFER_MODULE_WAT: Final = f"""(module (memory (export "m") {_BUFFER_PAGES} {_BUFFER_PAGES})
    (func (export "r") (param i32 i32 i32 i32) (result i32) (i32.const {_TEXT_ADDRESS})))""".encode()

_TYPE_CODES: Final = {name: bytes([code]) for code, name in PRIMITIVES.items()}
_STRING_TYPE_CODE: Final = _TYPE_CODES["string"]
_U64: Final = _TYPE_CODES["u64"]


class _AddedTypeDeclarations:
    """The declarations that are added to an instance's type."""

    def __init__(self, instance: InstanceType) -> None:
        self.instance = instance
        self.added: list[bytes] = []
        self.exported: set[str] = set()
        self._count = len(instance.types)

    def define(self, definition: bytes) -> bytes:
        """Add a type, and return its encoded index for use in other types."""
        self.added.append(b"\1" + definition)
        self._count += 1
        return signed_leb(self._count - 1)

    def export(self, name: str, parameters: list[tuple[str, bytes]], result: bytes) -> None:
        """Add an exported function."""
        fields = b"".join(name_bytes(label) + kind for label, kind in parameters)
        self.define(b"\x40" + leb(len(parameters)) + fields + b"\0" + result)
        self.added.append(b"\4\0" + name_bytes(name) + b"\1" + leb(self._count - 1))
        self.exported.add(name)


@dataclass(frozen=True, slots=True)
class _FastVariant:
    """The fast variant of a host function.

    Attributes:
        name: The host's name for the fast function.
        takes: The names and primitive types of the original parameters after `self`. "bytes" stands for a
            `list<u8>`, and "flags" for a set of flags.
        gives: The kind of result: "bytes" for a `list<u8>`, "bytes, end" for such a list and a `bool`, or
            "same" for the original result. An integer means a record that is returned as that many 64-bit
            words.
        signature: The types of the core parameters.
        size: The size of the result in memory, in bytes. Not used for records.
        record: The field names of the record, if the result is a record.
    """

    name: str
    takes: tuple[tuple[str, str], ...]
    gives: str | int
    signature: str
    size: int = 0
    record: tuple[str, ...] = ()

    @property
    def passes_text(self) -> bool:
        """Whether bytes are passed as text."""
        return not isinstance(self.gives, int)

    def declare(self, types: _AddedTypeDeclarations, original_type: int) -> bool:
        """Declare the fast function in the type of the imported instance that has the original function.

        Return False if the original function has an unexpected type, or the new name is taken.
        """
        instance = types.instance
        if self.name in types.exported:  # several core modules call the same function
            return True
        if any(name.lower().endswith(self.name) for name in instance.names):
            return False
        kind, parameters, result = instance.types[original_type]
        if kind != "function" or len(parameters) != 1 + len(self.takes):
            return False
        taken = [("self", _encode_type_reference(parameters[0][1]))]
        for (_, found), (label, wanted) in zip(parameters[1:], self.takes, strict=True):
            actual = instance.resolve_value_type(found)
            if wanted == "bytes":
                matches = actual == ("list", "u8")
            elif wanted == "flags":
                matches = isinstance(actual, tuple) and actual[0] == "flags" and len(actual[1]) <= 32
            else:
                matches = actual in (wanted, (wanted,))
            if not matches:
                return False
            taken.append(
                (
                    label,
                    {"bytes": _STRING_TYPE_CODE, "flags": _TYPE_CODES["u32"]}.get(wanted)
                    or _TYPE_CODES[wanted],
                )
            )
        given = self._result_type(types, result)
        if given is None:
            return False
        types.export(self.name, taken, given)
        return True

    def _result_type(self, types: _AddedTypeDeclarations, result: ValueType) -> bytes | None:
        instance = types.instance
        kind, *parts = instance.resolve_value_type(result) or ("nothing",)
        if kind != "result":
            return None
        if self.gives == "same":
            return _encode_type_reference(result)
        if isinstance(self.gives, int):
            match instance.resolve_value_type(parts[0]):
                case ("record", fields) if tuple(name for name, _ in fields) == self.record:
                    pass
                case _:
                    return None
            return types.define(b"\x6f" + leb(self.gives) + _U64 * self.gives)
        ok, error = parts
        content = instance.resolve_value_type(ok)
        if self.gives == "bytes" and content == ("list", "u8"):
            text = _STRING_TYPE_CODE
        elif self.gives == "bytes, end" and _is_bytes_and_eof_pair(instance, content):
            text = types.define(b"\x6f\2" + _STRING_TYPE_CODE + _TYPE_CODES["bool"])
        else:
            return None
        return types.define(
            b"\x6a\1" + text + (b"\0" if error is None else b"\1" + _encode_type_reference(error))
        )


def _is_bytes_and_eof_pair(instance: InstanceType, content: Any) -> bool:
    match content:
        case ("tuple", [first, second]):
            return bool(instance.resolve_value_type(first) == ("list", "u8") and second == "bool")
    return False


_READ_PARAMETERS: Final = (("len", "u64"),)
_CONTENTS_PARAMETERS: Final = (("contents", "bytes"),)
_PATH_PARAMETERS: Final = (("path-flags", "flags"), ("path", "string"))
_STAT_FIELDS: Final = (
    *("type", "link-count", "size", "data-access-timestamp", "data-modification-timestamp"),
    "status-change-timestamp",
)
_HASH_FIELDS: Final = ("lower", "upper")
_STREAMS_INTERFACE: Final = "wasi:io/streams"
_FILESYSTEM_INTERFACE: Final = "wasi:filesystem/types"

FAST_VARIANTS: Final = {
    (_STREAMS_INTERFACE, "[method]input-stream.read"): _FastVariant(
        "ww-read", _READ_PARAMETERS, "bytes", "i32 i64 i32", 12
    ),
    (_STREAMS_INTERFACE, "[method]input-stream.blocking-read"): _FastVariant(
        "ww-blocking-read", _READ_PARAMETERS, "bytes", "i32 i64 i32", 12
    ),
    (_STREAMS_INTERFACE, "[method]output-stream.write"): _FastVariant(
        "ww-write", _CONTENTS_PARAMETERS, "same", "i32 i32 i32 i32", 12
    ),
    (_STREAMS_INTERFACE, "[method]output-stream.blocking-write-and-flush"): _FastVariant(
        "ww-blocking-write-and-flush", _CONTENTS_PARAMETERS, "same", "i32 i32 i32 i32", 12
    ),
    (_FILESYSTEM_INTERFACE, "[method]descriptor.read"): _FastVariant(
        "ww-read", (("length", "u64"), ("offset", "u64")), "bytes, end", "i32 i64 i64 i32", 16
    ),
    (_FILESYSTEM_INTERFACE, "[method]descriptor.write"): _FastVariant(
        "ww-write", (("buffer", "bytes"), ("offset", "u64")), "same", "i32 i32 i32 i64 i32", 16
    ),
    (_FILESYSTEM_INTERFACE, "[method]descriptor.stat"): _FastVariant(
        "ww-stat", (), 13, "i32 i32", record=_STAT_FIELDS
    ),
    (_FILESYSTEM_INTERFACE, "[method]descriptor.stat-at"): _FastVariant(
        "ww-stat-at", _PATH_PARAMETERS, 13, "i32 i32 i32 i32 i32", record=_STAT_FIELDS
    ),
    (_FILESYSTEM_INTERFACE, "[method]descriptor.metadata-hash"): _FastVariant(
        "ww-metadata-hash", (), 3, "i32 i32", record=_HASH_FIELDS
    ),
    (_FILESYSTEM_INTERFACE, "[method]descriptor.metadata-hash-at"): _FastVariant(
        "ww-metadata-hash-at", _PATH_PARAMETERS, 3, "i32 i32 i32 i32 i32", record=_HASH_FIELDS
    ),
}
"""The fast variants, by interface and original function."""


@dataclass(frozen=True, slots=True)
class _CallToRewrite:
    """A host call to rewrite: the core function `old`, its slot in the shim table, and its fast variant."""

    table: Alias
    slot: int
    instance: int
    form: _FastVariant
    lowered: LoweredFunction
    old: int


class _ComponentRewriter:
    def __init__(self, data: Buffer) -> None:
        self.data = data
        self.spaces = IndexSpaces(data)
        self.types: dict[int, _AddedTypeDeclarations] = {}  # by type index, which instances may share

    def run(self) -> bytes | None:
        """Return the rewritten component.

        Return None if none of the functions that the component calls has a fast variant.
        """
        calls = [call for call in self._find_calls_to_rewrite() if self._declare_fast_variant(call)]
        if not calls:
            return None
        changed = {types.instance.start: types for types in self.types.values()}
        parts: list[Buffer] = [self.data[:8]]
        for place in self.spaces.sections:
            if place.number == TYPE:
                parts += self._rewrite_type_section(place.begin, place.start, place.end, changed)
            else:
                parts.append(self.data[place.begin : place.end])
        return b"".join([*parts, *self._appended_sections(calls)])

    # --- the original component
    def _find_calls_to_rewrite(self) -> list[_CallToRewrite]:
        calls = filter(None, map(self._plan_call_rewrite, find_slots(self.spaces)))
        found = list(islice(calls, _MAX_REWRITTEN_CALLS + 1))
        return found if len(found) <= _MAX_REWRITTEN_CALLS else []

    def _plan_call_rewrite(self, slot: Slot) -> _CallToRewrite | None:
        lowered = slot.lowered
        function = self.spaces.functions[lowered.function]
        if function is None or lowered.others or lowered.memory is None:
            return None
        imported = self.spaces.instances[function.instance]
        if imported is None:
            return None
        form = FAST_VARIANTS.get((base_name(imported[0]), function.name))
        if form is None or form.signature != " ".join(slot.type.params) or slot.type.results:
            return None
        if form.gives in ("bytes", "bytes, end") and lowered.realloc is None:
            return None
        return _CallToRewrite(slot.table, slot.number, function.instance, form, lowered, slot.function)

    def _declare_fast_variant(self, call: _CallToRewrite) -> bool:
        imported = self.spaces.instances[call.instance]
        assert imported is not None
        types = self.types.get(imported[1])
        if types is None:
            kind = self._instance_type(imported[1])
            if kind is None:
                return False
            types = self.types[imported[1]] = _AddedTypeDeclarations(kind)
        name = next(name for (_, name), form in FAST_VARIANTS.items() if form is call.form)
        original_type = types.instance.functions.get(name)
        return original_type is not None and call.form.declare(types, original_type)

    def _instance_type(self, index: int) -> InstanceType | None:
        first = max((first for first in self.spaces.type_sections if first <= index), default=None)
        if first is None:
            return None
        place = self.spaces.type_sections[first]
        found = read_types(Cursor(self.data, place.start, place.end, "a section of the component"))
        kind = found[index - first] if index - first < len(found) else None
        return kind if isinstance(kind, InstanceType) else None

    # --- the rewritten component
    def _rewrite_type_section(
        self, begin: int, start: int, end: int, changed: dict[int, _AddedTypeDeclarations]
    ) -> list[Buffer]:
        within = sorted(at for at in changed if start <= at < end)
        if not within:
            return [self.data[begin:end]]
        pieces: list[Buffer] = []
        for at in within:
            types = changed[at]
            cursor = Cursor(self.data, at, end)
            pieces += [self.data[start:at], leb(cursor.read_unsigned() + len(types.added))]
            pieces += [self.data[cursor.pos : types.instance.end], *types.added]
            start = types.instance.end
        return section(TYPE, b"".join([*pieces, self.data[start:end]]))

    def _appended_sections(self, calls: list[_CallToRewrite]) -> list[Buffer]:
        spaces = self.spaces
        buffer, memory, realloc = (
            len(spaces.core_instances),
            len(spaces.core_memories),
            len(spaces.core_functions),
        )
        aliases = [b"\0\2\1" + leb(buffer) + name_bytes("m"), b"\0\0\1" + leb(buffer) + name_bytes("r")]
        lowered = []
        for number, call in enumerate(calls):
            aliases.append(b"\1\0" + leb(call.instance) + name_bytes(call.form.name))
            options = b"\2\3" + leb(memory) + b"\4" + leb(realloc)
            if not call.form.passes_text:
                options = b"\1\3" + leb(call.lowered.memory or 0)
            lowered.append(b"\1\0" + leb(len(spaces.functions) + number) + options)
        modules: list[bytes] = []
        instances: list[bytes] = []
        groups = sorted({(call.table, call.lowered.memory or 0) for call in calls})
        for table_index, (table, of) in enumerate(groups, len(spaces.core_tables)):
            aliases.append(b"\0\1\1" + leb(table.instance) + name_bytes(table.name))
            group = {
                n: call for n, call in enumerate(calls) if (call.table, call.lowered.memory) == (table, of)
            }
            exports = [b"\1t\1" + leb(table_index), b"\1m\2" + leb(of)]
            for number, call in group.items():
                exports.append(name_bytes(f"new{number}") + b"\0" + leb(realloc + 1 + number))
                exports.append(name_bytes(f"old{number}") + b"\0" + leb(call.old))
                if call.lowered.realloc is not None:
                    exports.append(name_bytes(f"realloc{number}") + b"\0" + leb(call.lowered.realloc))
            instances.append(b"\1" + leb(len(exports)) + b"".join(exports))
            given = b"\0\x12" + leb(buffer + len(instances)) + name_bytes("buffer") + b"\x12" + leb(buffer)
            instances.append(b"\0" + leb(len(spaces.modules) + 1 + len(modules)) + b"\2" + given)
            modules.append(wat_to_wasm(_wrapper_module_text(group).encode()))
        return [
            *section(CORE_MODULE, wat_to_wasm(_BUFFER_MODULE_WAT)),
            *section(CORE_INSTANCE, b"\1\0" + leb(len(spaces.modules)) + b"\0"),
            *section(ALIAS, leb(len(aliases)) + b"".join(aliases)),
            *section(CANON, leb(len(lowered)) + b"".join(lowered)),
            *[piece for module in modules for piece in section(CORE_MODULE, module)],
            *section(CORE_INSTANCE, leb(len(instances)) + b"".join(instances)),
        ]


def _wrapper_module_text(calls: dict[int, _CallToRewrite]) -> str:
    """Return the WAT text of a module whose functions replace the originals in the table."""
    imports, bodies, elements = [], [], []
    for n, call in calls.items():
        form = call.form
        imports.append(f'(import "" "new{n}" (func $new{n} (param {form.signature})))')
        imports.append(f'(import "" "old{n}" (func $old{n} (param {form.signature})))')
        if call.lowered.realloc is not None:
            kinds = "(param i32 i32 i32 i32) (result i32)"
            imports.append(f'(import "" "realloc{n}" (func $realloc{n} {kinds}))')
        name = f"$new{n}"
        if form.passes_text:
            name = f"$quick{n}"
            body = _write_function_body(n, form) if form.gives == "same" else _read_function_body(n, form)
            bodies.append(f"(func {name} (param {form.signature}) {body})")
        elements.append(f"(elem (i32.const {call.slot}) func {name})")
    memories = '(import "" "m" (memory $guest 0)) (import "buffer" "m" (memory $buffer 0))'
    return (
        f'(module (import "" "t" (table 0 funcref)) {memories} {" ".join(imports)} '
        f"{encoder_wat('as_text', '$guest', '$buffer')} {decoder_wat('as_bytes', '$buffer', '$guest')} "
        f"{' '.join(bodies)} {' '.join(elements)})"
    )


def _read_function_body(n: int, form: _FastVariant) -> str:
    """Return the WAT body of a read wrapper, which receives text and decodes it into allocated bytes."""
    last = len(form.signature.split()) - 1
    rest = " ".join(f"(local.get {index})" for index in range(1, last))
    answer = f"(local.get {last})"
    text, length = "(i32.load $buffer offset=4 (i32.const 0))", "(i32.load $buffer offset=8 (i32.const 0))"
    return f"""(local $to i32) (local $size i32)
        (if (i64.gt_u (local.get 1) (i64.const {MAX_TRANSFER_BYTES}))
          (then (local.set 1 (i64.const {MAX_TRANSFER_BYTES}))))
        (call $new{n} (local.get 0) {rest} (i32.const 0))
        (memory.copy $guest $buffer {answer} (i32.const 0) (i32.const {form.size}))
        (if (i32.load8_u $buffer (i32.const 0)) (then (return)))
        (local.set $size (call $as_bytes_size {text} {length}))
        (local.set $to (call $realloc{n} (i32.const 0) (i32.const 0) (i32.const 1) (local.get $size)))
        (call $as_bytes (local.get $to) {text} {length} (local.get $size))
        (i32.store $guest offset=4 {answer} (local.get $to))
        (i32.store $guest offset=8 {answer} (local.get $size))"""


def _write_function_body(n: int, form: _FastVariant) -> str:
    """Return the WAT body of a write wrapper, which passes the bytes to the host as text.

    For a large write, the wrapper calls the original function instead.
    """
    last = len(form.signature.split()) - 1
    rest = " ".join(f"(local.get {index})" for index in range(3, last))
    arguments = " ".join(f"(local.get {index})" for index in range(last + 1))
    return f"""
        (if (i32.gt_u (local.get 2) (i32.const {MAX_TRANSFER_BYTES}))
          (then (call $old{n} {arguments}) (return)))
        (call $new{n} (local.get 0) (i32.const {_TEXT_ADDRESS})
          (call $as_text (i32.const {_TEXT_ADDRESS}) (local.get 1) (local.get 2)) {rest} (i32.const 0))
        (memory.copy $guest $buffer (local.get {last}) (i32.const 0) (i32.const {form.size}))"""


def _encode_type_reference(kind: ValueType) -> bytes:
    return _TYPE_CODES[kind] if isinstance(kind, str) else signed_leb(kind or 0)


def rewrite_with_fast_calls(source: bytes) -> bytes:
    """Rewrite a component to use fast host calls. Return it unchanged if that is not possible."""
    try:
        return _ComponentRewriter(byte_view(source)).run() or source
    except UnknownDefinitionError, WetwareError, LookupError, ValueError:
        return source  # the engine refuses malformed components
