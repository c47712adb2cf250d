"""An interpreter's files on disk: its component, its memory image, and a manifest that describes both.

Invariants:

1. The initial memory is stored apart from the component, as an image (`image_memory.py`). So the native code
   stays the same if only the memory changes.
2. The interpreter's core module and each linked native module (`wasm/linking/`) are compiled separately. The
   manifest lists their CIDs, by which their native code is found.
3. The manifest is written last, so its presence shows that the other files are complete.
"""

from __future__ import annotations

import json
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, LocalError
from wetware.wasm.component.fast_calls import rewrite_with_fast_calls
from wetware.wasm.component.fusing import merge_core_modules
from wetware.wasm.component.image import split_data_segments
from wetware.wasm.component.numbered_handles import rewrite_handles_as_numbers
from wetware.wasm.component.pthreads import GilLayout
from wetware.wasm.component.reader import read_component
from wetware.wasm.linking.layout import Interpreter
from wetware.wasm.linking.linked_component import link, main_module
from wetware.wasm.linking.shared_library import SharedLibrary
from wetware.wasm.linking.units import CompilationUnits, split_into_compilation_units
from wetware.wasm.loading.cid import Cid
from wetware.wasm.loading.merging import LinkAddresses
from wetware.wasm.loading.types import PAGE_SIZE, MemoryType, TableType
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.memory.image_memory import MemoryImage
from wetware.wasm.python import data_package
from wetware.wasm.python.c_stack import make_stack_growable
from wetware.wasm.python.core_module import CoreModule
from wetware.wasm.python.immortal import make_immortal
from wetware.wasm.python.interpreter_addresses import (
    InterpreterAddresses,
    find_gil,
    find_interpreter_addresses,
)
from wetware.wasm.python.loaded_interpreter import InterpreterParts
from wetware.wasm.python.slot_corrections import correct_type_slots
from wetware.wasm.python.sqlite_corrections import correct_sqlite

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

__all__ = [
    "SUFFIXES",
    "InterpreterParts",
    "read_interpreter_files",
    "write_interpreter_files",
    "write_linked_interpreter",
]

SUFFIXES: Final = (".wasm", ".image", ".symbols", ".json")
"""The suffixes of an interpreter's files."""


def write_atomically(path: Path, content: bytes | bytearray) -> None:
    """Write a file atomically, so that other processes never see it incomplete."""
    with tempfile.NamedTemporaryFile(dir=path.parent, prefix=".new-", delete=False) as file:
        try:
            file.write(content)
            file.flush()
            Path(file.name).replace(path)
        except BaseException:
            Path(file.name).unlink()
            raise


def write_interpreter_files(
    path: Path, built: bytes, optimize: Callable[[bytes], bytes] | None = None
) -> CompilationUnits:
    """Write the files of a built interpreter, and return the units to compile.

    `optimize` transforms the component into an equivalent one.

    Raises:
        OSError: The files cannot be written.
        BrokenError: The builder produced a component of an unknown structure.
    """
    taken_apart = split_data_segments(built)
    if taken_apart is None:
        raise BrokenError("componentize-py has built an interpreter of an unknown kind")
    code, content = taken_apart
    landmarks = find_interpreter_addresses(content)
    if landmarks is None:
        raise BrokenError("componentize-py has built a Python whose memory is laid out in an unknown way")
    make_immortal(content)
    shared = LinkAddresses()
    module = CoreModule(merge_core_modules(code, shared, GilLayout(*find_gil(content))))
    correct_sqlite(module, content)
    correct_type_slots(module)
    make_stack_growable(module)
    source = rewrite_handles_as_numbers(rewrite_with_fast_calls(module.encode_component()))
    if optimize is not None:
        source = optimize(source)
    write_atomically(path.with_suffix(".image"), content)
    symbols = {"addresses": shared.addresses, "places": shared.places}
    write_atomically(path.with_suffix(".symbols"), json.dumps(symbols).encode())
    info = read_component(source)
    return _write_metadata(path, source, info.memories, info.tables, landmarks)


def _write_metadata(
    path: Path,
    source: bytes,
    memories: list[MemoryType],
    tables: list[TableType],
    landmarks: InterpreterAddresses,
) -> CompilationUnits:
    units = split_into_compilation_units(source)
    write_atomically(path, source)
    note = {
        "code": str(Cid.of(units.component)),
        "modules": {name: str(Cid.of(module)) for name, module in units.modules.items()},
        "memories": [[memory.minimum, memory.maximum] for memory in memories],
        "tables": [[table.minimum, table.maximum] for table in tables],
        "landmarks": landmarks,
        "instance_bytes": read_component(source).instance_bytes,
    }
    write_atomically(path.with_suffix(".json"), json.dumps(note).encode())
    return units


def write_linked_interpreter(path: Path, base: Path, libraries: Mapping[str, bytes]) -> CompilationUnits:
    """Link native modules to the interpreter at `base`, write the files, and return the units to compile.

    The modules are keyed by path.

    Raises:
        OSError: The files cannot be read or written.
        UnlinkableError: A module cannot be linked.
    """
    parts = read_interpreter_files(base)
    if parts is None:
        raise FileNotFoundError(base)
    source, symbols = base.read_bytes(), json.loads(base.with_suffix(".symbols").read_bytes())
    interface = SharedLibrary.read("interpreter", main_module(source)[1], interface=True)
    largest = max(parts.tables, key=lambda table: table.minimum)
    interpreter = Interpreter(
        *(interface, symbols["addresses"], symbols["places"], parts.image.size, largest.minimum)
    )
    linked = link(
        source, interpreter, libraries, data_package.installed_folders(data_package.PREPARED_LIBRARIES_FOLDER)
    )
    content = bytearray(base.with_suffix(".image").read_bytes()) + linked.memory
    content.extend(bytes(-len(content) % PAGE_SIZE))
    write_atomically(path.with_suffix(".image"), content)
    memories = [MemoryType(len(content) // PAGE_SIZE, None), *parts.memories[1:]]
    tables = [
        TableType("funcref", linked.table, table.maximum) if table is largest else table
        for table in parts.tables
    ]
    return _write_metadata(
        path, linked.component, memories, tables, parts.landmarks.with_native_modules(content)
    )


def _parse_limits(low: object, high: object) -> tuple[int, int | None]:
    return int(str(low)), None if high is None else int(str(high))


def read_interpreter_files(path: Path) -> InterpreterParts | None:
    """Read the parts of an interpreter. Return None if any is missing."""
    try:
        note = json.loads(path.with_suffix(".json").read_bytes())
        memories = [MemoryType(*_parse_limits(low, high)) for low, high in note["memories"]]
        tables = [TableType("funcref", *_parse_limits(low, high)) for low, high in note["tables"]]
        modules = {str(name): Cid.parse(cid) for name, cid in note["modules"].items()}
        image = MemoryImage(path.with_suffix(".image"))
        if image.size != memories[0].minimum_bytes:  # the image is corrupt
            return None
        landmarks = InterpreterAddresses(*note["landmarks"])
        size = int(note.get("instance_bytes") or read_component(path.read_bytes()).instance_bytes)
        return InterpreterParts(
            Cid.parse(note["code"]), memories, tables, image, landmarks, OwnedFile(path), modules, size
        )
    except (OSError, ValueError, KeyError, TypeError, AttributeError, LocalError):
        return None
