"""An interpreter's files on disk: its component, its memory image, and a manifest that describes both.

Invariants:

1. The initial memory is stored apart from the component, as an image (`runtime/image_memory.py`). So the
   native code stays the same if only the memory changes.
2. The interpreter's core module and each linked native module (`wasm/linking/`) are compiled separately. The
   manifest lists their CIDs, by which their native code is found.
3. The manifest is written last, so its presence shows that the other files are complete.
"""

from __future__ import annotations

import json
import os
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.system.atomic_files import write_atomically
from wetware.errors import BrokenError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.binary.component import read_component
from wetware.wasm.binary.merging import LinkAddresses
from wetware.wasm.binary.types import PAGE_SIZE, MemoryType, TableType
from wetware.wasm.component.fast_calls import rewrite_with_fast_calls
from wetware.wasm.linking.link_record import LinkRecord
from wetware.wasm.linking.linked_component import interpreter_of, link
from wetware.wasm.linking.units import CompilationUnits, split_into_compilation_units
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python import data_package
from wetware.wasm.python.interpreter_addresses import (
    InterpreterAddresses,
    find_gil,
    find_interpreter_addresses,
)
from wetware.wasm.python.interpreter_manifest import read_interpreter_files
from wetware.wasm.python.loaded_interpreter import InterpreterParts
from wetware.wasm.python.patches.c_stack import make_stack_growable
from wetware.wasm.python.patches.core_module import CoreModule
from wetware.wasm.python.patches.fusing import merge_core_modules
from wetware.wasm.python.patches.image import split_data_segments
from wetware.wasm.python.patches.immortal import make_immortal
from wetware.wasm.python.patches.input_hooks import add_input_hooks
from wetware.wasm.python.patches.numbered_handles import rewrite_handles_as_numbers
from wetware.wasm.python.patches.optimized_functions import use_optimized_functions
from wetware.wasm.python.patches.password_hashes import add_password_hashes
from wetware.wasm.python.patches.pthreads import GilLayout
from wetware.wasm.python.patches.slot_corrections import correct_type_slots
from wetware.wasm.python.patches.sqlite_corrections import correct_sqlite

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

__all__ = [
    "SUFFIXES",
    "InterpreterParts",
    "prepare_linking",
    "read_interpreter_files",
    "with_larger_table",
    "write_interpreter_files",
]

SUFFIXES: Final = (".wasm", ".image", ".json")
"""The suffixes of an interpreter's files."""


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
    add_input_hooks(module, correct_sqlite(module, content))
    correct_type_slots(module)
    add_password_hashes(module)
    use_optimized_functions(module)
    make_stack_growable(module)
    source = rewrite_handles_as_numbers(rewrite_with_fast_calls(module.encode_component()))
    if optimize is not None:
        source = optimize(source)

    def write(suffix: str, data: bytes | bytearray) -> None:
        write_atomically(path.with_suffix(suffix), data)

    write(".image", content)
    info = read_component(source)
    source += LinkRecord(shared.addresses, shared.places, max(each.minimum for each in info.tables)).encode()
    return _write_metadata(write, source, info.memories, info.tables, landmarks)


def _write_metadata(
    write: Callable[[str, bytes], None],
    source: bytes,
    memories: list[MemoryType],
    tables: list[TableType],
    landmarks: InterpreterAddresses,
) -> CompilationUnits:
    units = split_into_compilation_units(source)
    write(".wasm", source)
    note = {
        "code": str(Cid.of(units.component)),
        "modules": {name: str(Cid.of(module)) for name, module in units.modules.items()},
        "memories": [[memory.minimum, memory.maximum] for memory in memories],
        "tables": [[table.minimum, table.maximum] for table in tables],
        "landmarks": landmarks,
        "instance_bytes": read_component(source).instance_bytes,
    }
    write(".json", json.dumps(note).encode())
    return units


def prepare_linking(path: Path, base: Path, libraries: Mapping[str, bytes]) -> partial[CompilationUnits]:
    """Return a call that links native modules to the interpreter at `base`, and returns the units to compile.

    The modules are keyed by path. The call writes the new interpreter at `path`, not atomically. Its files
    are already open, so it can run in the compiler process.

    Raises:
        OSError: The files cannot be read or written.
        UnlinkableError: From the call, if the modules cannot be linked together.
    """
    parts = read_interpreter_files(base)
    if parts is None:
        raise FileNotFoundError(base)
    old = {each: OwnedFile(base.with_suffix(each)) for each in (".wasm", ".image")}
    new = {
        each: OwnedFile(os.open(path.with_suffix(each), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
        for each in (".wasm", ".image", ".json")
    }
    return partial(_link, old, new, libraries, parts.memories, parts.tables, parts.landmarks)


def _link(
    old: Mapping[str, OwnedFile],
    new: Mapping[str, OwnedFile],
    libraries: Mapping[str, bytes],
    memories: list[MemoryType],
    tables: list[TableType],
    landmarks: InterpreterAddresses,
) -> CompilationUnits:
    def write(suffix: str, data: bytes | bytearray) -> None:
        with os.fdopen(new[suffix].descriptor, "wb", closefd=False) as file:
            file.write(data)

    source = old[".wasm"].read()
    content = bytearray(old[".image"].read())
    interpreter = interpreter_of(source, len(content))
    linked = link(
        source, interpreter, libraries, data_package.installed_folders(data_package.PREPARED_LIBRARIES_FOLDER)
    )
    content += linked.memory
    content.extend(bytes(-len(content) % PAGE_SIZE))
    write(".image", content)
    memories = [MemoryType(len(content) // PAGE_SIZE, None), *memories[1:]]
    tables = with_larger_table(tables, linked.table)
    return _write_metadata(write, linked.component, memories, tables, landmarks.with_native_modules(content))


def with_larger_table(tables: list[TableType], size: int) -> list[TableType]:
    """Return an interpreter's tables, after libraries have extended the largest one to `size` slots."""
    largest = max(tables, key=lambda table: table.minimum)
    return [TableType("funcref", size, table.maximum) if table is largest else table for table in tables]
