"""Reads the kind and declarations of a program from its bytes, without an engine.

Invariants:

1. The bytes are untrusted. Any input gives a `ModuleInfo` or one of the errors of `read_module`, in bounded
   time and memory, because every count has a limit.
2. Only declarations are parsed. Code and data, which are most of a module, are skipped, and nothing is
   copied.
3. This does not validate the module, which is the engine's job. But the results for a valid module are
   correct.

Source: WebAssembly core specification 3.0, section 5.5; the binary format of the component model.
"""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING

from wetware.base.records import field, record
from wetware.errors import LimitError, LocalError
from wetware.wasm.binary.cursor import (
    Buffer,
    Cursor,
    MalformedModuleError,
    NotWasmError,
    TruncatedModuleError,
    byte_view,
)
from wetware.wasm.binary.file_types import SNIFF_BYTES, describe_file_type
from wetware.wasm.binary.instructions import skip_expression
from wetware.wasm.binary.types import (
    FuncType,
    MemoryType,
    TableType,
    read_memory_type,
    read_table_type,
    read_types,
    read_value_type,
)

if TYPE_CHECKING:
    import mmap

__all__ = [
    "DEFAULT_MAX_MODULE_BYTES",
    "Export",
    "FuncType",
    "Import",
    "MalformedModuleError",
    "MemoryType",
    "ModuleInfo",
    "ModuleKind",
    "ModuleTooLargeError",
    "NotWasmError",
    "Section",
    "TableType",
    "TruncatedModuleError",
    "kind_of",
    "read_module",
]

DEFAULT_MAX_MODULE_BYTES = 256 * 1024 * 1024

# These exceed what any known program has, yet parsing that many takes only about a second. An engine allows a
# thousand times more of some, and would spend minutes on them.
MAX_TYPES = 100_000
MAX_IMPORTS = 10_000
MAX_EXPORTS = 100_000
MAX_FUNCTIONS = 1_000_000
MAX_MEMORIES = 100
MAX_TABLES = 100
MAX_SECTIONS = 10_000
MAX_NAME_BYTES = 100_000
MAX_ITEM_BYTES = 4 * 1024 * 1024
"""The maximum total size of the sections whose entries are parsed individually."""

_MAX_COUNTED_ELEMENT_BYTES = 256 * 1024
_MAGIC = b"\0asm"
_EXTERNAL_KINDS = ("function", "table", "memory", "global", "tag")
_SECTION_NAMES = {
    0: "custom",
    1: "type",
    2: "import",
    3: "function",
    4: "table",
    5: "memory",
    6: "global",
    7: "export",
    8: "start",
    9: "element",
    10: "code",
    11: "data",
    12: "data count",
    13: "tag",
}
# The required order of sections. The tag and data count sections have ids out of sequence.
SECTION_ORDER = (1, 2, 3, 4, 5, 13, 6, 7, 8, 9, 12, 10, 11)


class ModuleTooLargeError(LimitError):
    """The module is larger, or declares more items of some kind, than this node accepts."""


class ModuleKind(Enum):
    """The kind of a program's bytes. The value is its name in messages."""

    CORE = "core module"
    COMPONENT = "component"
    TEXT = "WebAssembly text"
    OTHER = "no WebAssembly"


@record(frozen=True, slots=True)
class Import:
    """An import of a module: a "function", "table", "memory", "global" or "tag"."""

    module: str
    name: str
    kind: str
    type: FuncType | MemoryType | TableType | str

    def __str__(self) -> str:
        # The names are untrusted, so show them as one line of printable text.
        return "".join(c if c.isprintable() else "?" for c in f"{self.module}.{self.name}")


@record(frozen=True, slots=True)
class Export:
    """An export of a module.

    `index` counts the items of the same kind, with imported items first. Only functions have a `type`.
    """

    name: str
    kind: str
    index: int
    type: FuncType | None = None


@record(frozen=True, slots=True)
class Section:
    """A section of a module: its id, its position, the start of its content, and a custom section's name."""

    id: int
    start: int
    content: int
    end: int
    name: str = ""


@record(slots=True)
class ModuleInfo:
    """The declarations of a module.

    Attributes:
        kind: Whether this is a core module or a component. For a component, only `size` is filled in.
        size: The size in bytes.
        imports, exports: The imports and exports, in the module's own order.
        memories, tables: The memories and tables in index order, so imported ones come first.
        types: The function types by index; None for other types.
        functions, imported_functions: The type indices of the functions that the module defines or imports.
        globals: The number of globals, including imported ones.
        start: The index of the function that runs at instantiation, or None.
        code_bytes, data_bytes: The sizes of the code section and of the data section.
        data_segments: The number of data segments.
        elements, kept_elements: Upper bounds on the number of items in all element segments, and in those
            that an instance may keep.
        sections: All sections in order, including custom ones.
    """

    kind: ModuleKind
    size: int
    imports: list[Import] = field(default_factory=list)
    exports: list[Export] = field(default_factory=list)
    memories: list[MemoryType] = field(default_factory=list)
    tables: list[TableType] = field(default_factory=list)
    types: list[FuncType | None] = field(default_factory=list)
    functions: list[int] = field(default_factory=list)
    imported_functions: list[int] = field(default_factory=list)
    globals: int = 0
    start: int | None = None
    code_bytes: int = 0
    data_bytes: int = 0
    data_segments: int = 0
    elements: int = 0
    kept_elements: int = 0
    sections: list[Section] = field(default_factory=list)

    @property
    def custom_sections(self) -> list[str]:
        """The names of the custom sections, in order."""
        return [section.name for section in self.sections if not section.id]

    def function_type(self, index: int) -> FuncType | None:
        """Return the type of a function by index, or None if it does not exist."""
        imported = len(self.imported_functions)
        if index < imported:
            type_index = self.imported_functions[index]
        elif index - imported < len(self.functions):
            type_index = self.functions[index - imported]
        else:
            return None
        return self.types[type_index] if type_index < len(self.types) else None

    def export(self, name: str, kind: str | None = None) -> Export | None:
        """Return the export with this name (and kind), or None."""
        for export in self.exports:
            if export.name == name and kind in {None, export.kind}:
                return export
        return None

    def section(self, number: int) -> Section | None:
        """Return the non-custom section with this id, or None."""
        return next((section for section in self.sections if section.id == number), None)


def kind_of(source: bytes | bytearray | memoryview | mmap.mmap) -> ModuleKind:
    """Classify a program by its first bytes. Text must start with a parenthesis, after any comments."""
    head = bytes(byte_view(source)[:65536])
    if head[:4] == _MAGIC and len(head) >= 8:
        if head[4:8] == b"\1\0\0\0":
            return ModuleKind.CORE
        return ModuleKind.COMPONENT if head[6:8] == b"\1\0" else ModuleKind.OTHER
    return ModuleKind.TEXT if _begins_like_text(head) else ModuleKind.OTHER


def read_module(
    source: bytes | bytearray | memoryview | mmap.mmap, *, max_bytes: int = DEFAULT_MAX_MODULE_BYTES
) -> ModuleInfo:
    """Read the declarations of a binary module.

    Raises:
        NotWasmError: The bytes are not a binary module; the message guesses what they are.
        TruncatedModuleError: They end too early.
        MalformedModuleError: They violate the binary format.
        ModuleTooLargeError: They exceed `max_bytes`, or one of the limits in this file.
    """
    data = byte_view(source)
    if len(data) > max_bytes:
        raise ModuleTooLargeError(
            f"the module has {len(data)} bytes, but the limit is {max_bytes}; strip it, or raise the limit",
            limit="module-bytes",
            used=len(data),
            allowed=max_bytes,
        )
    kind = kind_of(data)
    if kind is ModuleKind.COMPONENT:
        return ModuleInfo(kind, len(data))
    if kind is not ModuleKind.CORE:
        raise _not_a_module_error(bytes(data[:SNIFF_BYTES]), len(data), kind)
    info = ModuleInfo(kind, len(data))
    _read_sections(Cursor(data, 8, len(data)), info)
    to_read = sum(s.end - s.content for s in info.sections if s.id in _SECTION_READERS)
    if to_read > MAX_ITEM_BYTES:
        raise _too_many_error("declarations", to_read, MAX_ITEM_BYTES, "declaration-bytes")
    for section in info.sections:
        reader = _SECTION_READERS.get(section.id)
        if reader is not None:
            cursor = Cursor(data, section.content, section.end, f"the {_SECTION_NAMES[section.id]} section")
            reader(cursor, info)
            cursor.expect_end()
    _check_code_section(data, info)
    return info


def _begins_like_text(head: bytes) -> bool:
    pos, depth = 3 if head[:3] == b"\xef\xbb\xbf" else 0, 0
    while pos < len(head):
        if head.startswith(b"(;", pos):
            depth += 1
            pos += 2
        elif depth and head.startswith(b";)", pos):
            depth -= 1
            pos += 2
        elif depth or head[pos] in b" \t\r\n":
            pos += 1
        elif head.startswith(b";;", pos):
            newline = head.find(b"\n", pos)
            pos = len(head) if newline < 0 else newline
        else:
            return head[pos] == 0x28
    return False


def _not_a_module_error(head: bytes, size: int, kind: ModuleKind) -> LocalError:
    if kind is ModuleKind.TEXT:
        return NotWasmError("this is WebAssembly text; translate it to the binary format first")
    if not size:
        return NotWasmError("the file is empty; give a WebAssembly program")
    if head[:4] == _MAGIC:
        if size < 8:
            return TruncatedModuleError(f"the module ends after {size} bytes; copy or fetch it again")
        version = int.from_bytes(head[4:8], "little")
        return NotWasmError(f"this is WebAssembly of version {version}; build it for version 1")
    if _MAGIC.startswith(head):
        return TruncatedModuleError(f"the module ends after {size} bytes; copy or fetch it again")
    what = describe_file_type(head)
    if what is not None:
        return NotWasmError(f"this is not WebAssembly but {what}")
    return NotWasmError(
        "this is not WebAssembly: a module begins with the bytes 00 61 73 6d, or with '(' if it is text"
    )


def _too_many_error(what: str, used: int, allowed: int, limit: str) -> ModuleTooLargeError:
    return ModuleTooLargeError(
        f"the module has {used} {what}, but the limit is {allowed}; use a smaller program",
        limit=limit,
        used=used,
        allowed=allowed,
    )


def _read_count(cursor: Cursor, what: str, allowed: int, already: int = 0) -> int:
    count = cursor.read_unsigned()
    if count + already > allowed:
        raise _too_many_error(what, count + already, allowed, f"module-{what}")
    return count


def _read_sections(cursor: Cursor, info: ModuleInfo) -> None:
    place, name_bytes = -1, 0
    while cursor.pos < cursor.end:
        start = cursor.pos
        number = cursor.read_byte()
        size = cursor.read_unsigned()
        content = cursor.skip(size)
        if number not in _SECTION_NAMES:
            raise cursor.malformed_error(f"has a section with the unknown id {number}")
        name = ""
        if number:
            before, place = place, SECTION_ORDER.index(number)
            if place <= before:
                raise cursor.malformed_error(
                    f"has its {_SECTION_NAMES[number]} section twice or out of order"
                )
        else:
            name = Cursor(cursor.data, content, cursor.pos, "a custom section").read_utf8_name(MAX_NAME_BYTES)
        info.sections.append(Section(number, start, content, cursor.pos, name))
        name_bytes += len(name)
        if name_bytes > MAX_ITEM_BYTES:
            raise _too_many_error(
                "bytes of section names", name_bytes, MAX_ITEM_BYTES, "module-section-names"
            )
        if len(info.sections) > MAX_SECTIONS:
            raise _too_many_error("sections", len(info.sections), MAX_SECTIONS, "module-sections")


def _read_type_section(cursor: Cursor, info: ModuleInfo) -> None:
    info.types = read_types(cursor, MAX_TYPES)


def _read_imports(cursor: Cursor, info: ModuleInfo) -> None:
    for _ in range(_read_count(cursor, "imports", MAX_IMPORTS)):
        module, name = cursor.read_utf8_name(MAX_NAME_BYTES), cursor.read_utf8_name(MAX_NAME_BYTES)
        kind = cursor.read_byte()
        what: FuncType | MemoryType | TableType | str
        match kind:
            case 0:
                info.imported_functions.append(_read_type_index(cursor, info))
                what = info.types[info.imported_functions[-1]] or "(no function)"
            case 1:
                info.tables.append(what := read_table_type(cursor))
            case 2:
                info.memories.append(what := read_memory_type(cursor))
            case 3:
                value, mutable = read_value_type(cursor), cursor.read_byte()
                what = f"(mut {value})" if mutable & 1 else value
                info.globals += 1
            case 4:
                cursor.read_byte()
                what = str(info.types[_read_type_index(cursor, info)])
            case _:
                raise cursor.malformed_error(f"has an import of the unknown kind 0x{kind:02x}")
        info.imports.append(Import(module, name, _EXTERNAL_KINDS[kind], what))
    _check_count("tables", len(info.tables), MAX_TABLES)
    _check_count("memories", len(info.memories), MAX_MEMORIES)


def _check_count(what: str, used: int, allowed: int) -> None:
    if used > allowed:
        raise _too_many_error(what, used, allowed, f"module-{what}")


def _read_type_index(cursor: Cursor, info: ModuleInfo) -> int:
    index = cursor.read_unsigned()
    if index >= len(info.types):
        raise cursor.malformed_error(f"refers to type {index}, but only {len(info.types)} are declared")
    return index


def _read_functions(cursor: Cursor, info: ModuleInfo) -> None:
    count = _read_count(cursor, "functions", MAX_FUNCTIONS, len(info.imported_functions))
    info.functions = [_read_type_index(cursor, info) for _ in range(count)]


def _read_tables(cursor: Cursor, info: ModuleInfo) -> None:
    for _ in range(_read_count(cursor, "tables", MAX_TABLES, len(info.tables))):
        if cursor.pos < cursor.end and cursor.data[cursor.pos] == 0x40:  # with an initial value
            cursor.skip(2)
            info.tables.append(read_table_type(cursor))
            skip_expression(cursor)
        else:
            info.tables.append(read_table_type(cursor))


def _read_memories(cursor: Cursor, info: ModuleInfo) -> None:
    count = _read_count(cursor, "memories", MAX_MEMORIES, len(info.memories))
    info.memories += [read_memory_type(cursor) for _ in range(count)]


def _read_exports(cursor: Cursor, info: ModuleInfo) -> None:
    for _ in range(_read_count(cursor, "exports", MAX_EXPORTS)):
        name, kind, index = cursor.read_utf8_name(MAX_NAME_BYTES), cursor.read_byte(), cursor.read_unsigned()
        if kind >= len(_EXTERNAL_KINDS):
            raise cursor.malformed_error(f"has an export of the unknown kind 0x{kind:02x}")
        info.exports.append(
            Export(name, _EXTERNAL_KINDS[kind], index, None if kind else info.function_type(index))
        )


def _read_start(cursor: Cursor, info: ModuleInfo) -> None:
    info.start = cursor.read_unsigned()


_SECTION_READERS = {
    1: _read_type_section,
    2: _read_imports,
    3: _read_functions,
    4: _read_tables,
    5: _read_memories,
    7: _read_exports,
    8: _read_start,
}


def _count_elements(cursor: Cursor, info: ModuleInfo) -> None:
    """Count the items of ordinary active segments. From any other segment on, each byte counts as an item."""
    left = cursor.read_unsigned()
    while left and cursor.end - cursor.pos <= _MAX_COUNTED_ELEMENT_BYTES and not cursor.read_byte():
        skip_expression(cursor)
        info.elements += (count := cursor.read_unsigned())
        if not (left := left - 1):  # most modules have one segment, whose items need not be read
            return
        for _ in range(count):
            cursor.read_unsigned()
    info.kept_elements = cursor.end - cursor.pos
    info.elements += info.kept_elements


def _check_code_section(data: Buffer, info: ModuleInfo) -> None:
    """Record the sizes of the skipped sections, and check that every function has a body."""
    if section := info.section(6):
        info.globals += Cursor(data, section.content, section.end, "the global section").read_unsigned()
    if section := info.section(9):
        _count_elements(Cursor(data, section.content, section.end, "the element section"), info)
    if section := info.section(11):
        info.data_bytes = section.end - section.content
        info.data_segments = Cursor(data, section.content, section.end, "the data section").read_unsigned()
    bodies = 0
    if section := info.section(10):
        info.code_bytes = section.end - section.content
        bodies = Cursor(data, section.content, section.end, "the code section").read_unsigned()
    if bodies != len(info.functions):
        raise MalformedModuleError(
            f"the module declares {len(info.functions)} functions but has {bodies} bodies; build it again"
        )
