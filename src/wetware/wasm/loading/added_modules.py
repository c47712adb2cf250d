"""Adds the native modules that pip has installed to the snapshot of a session, which keeps its variables.

The modules are linked behind the end of the session's memory and table, so no existing address changes. The
result is an ordinary snapshot: each one has its own interpreter anyway (`python/sent_interpreter.py`).

Invariants:

1. The node finds the modules among the snapshot's files. Nothing is read from the guest's memory.
2. The interpreter and the modules are parsed and linked in the compiler process.
3. The modules' static data becomes part of the session's memory, and must fit its limit.
4. An interpreter never loses a module, so its size is bounded as well.

Tests: `tests/sandbox/test_added_modules.py`.
"""

from __future__ import annotations

import asyncio
import os
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.library_names import exact_library_name
from wetware.base.units import format_size
from wetware.errors import LimitError, LocalError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.binary.component import read_component
from wetware.wasm.binary.index_spaces import UnknownDefinitionError
from wetware.wasm.binary.types import PAGE_SIZE
from wetware.wasm.compiling.compiler import sealed_file
from wetware.wasm.linking.link_record import LinkRecord
from wetware.wasm.linking.linked_component import interpreter_of, link, prepared_library
from wetware.wasm.linking.shared_library import UnlinkableError
from wetware.wasm.linking.units import split_into_compilation_units
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.memory.memory_image import MemoryImage, PageRun
from wetware.wasm.python import data_package
from wetware.wasm.python.installed_modules import MAX_MODULE_BYTES, MAX_MODULES, saved_modules
from wetware.wasm.python.interpreter_files import with_larger_table
from wetware.wasm.python.linked_interpreter import check_static_data, cid_of_libraries

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.wasm.compiling.compiler import Compiler
    from wetware.wasm.files.saved_files import SavedFiles
    from wetware.wasm.limits import Limits
    from wetware.wasm.linking.units import CompilationUnits
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.python.loaded_interpreter import InterpreterParts
    from wetware.wasm.python.resumed import ProcessSnapshot

__all__ = ["with_new_modules"]

MAX_COMPONENT_BYTES: Final = MAX_MODULE_BYTES
_MAX_OPENABLE_NAMES: Final = 4 * MAX_MODULES
"""Two for each module: as many as an interpreter can be granted, and as many again."""
_ALIGNMENT_BYTES: Final = 4 << 20
"""The modules' data starts at a multiple of this, so that sessions of similar size share a cached link."""


async def with_new_modules(
    loader: Loader, state: ProcessSnapshot, limits: Limits, last_failure: dict[Cid, str]
) -> ProcessSnapshot | None:
    """Return a snapshot whose interpreter has all modules in its `/usr/local`, or None if it lacks none.

    Call it in an account's turn at the compiler. `last_failure` remembers the modules that are not worth
    another attempt. Raises `UnlinkableError` or `LimitError`.
    """
    compiler = loader.compiler
    parts = state.program.runner.parts
    assert parts.source is not None, "it is None only in a worker"
    # Opened again, it is read-only, and has its own position.
    source = OwnedFile(f"/proc/self/fd/{parts.source.descriptor}")
    source_cid = await asyncio.to_thread(lambda: Cid.of(source.read()))
    known = await compiler.call(partial(_linked_names, source), cache_as=source_cid)
    if not (modules := await asyncio.to_thread(_missing_modules, state.files, limits, known)):
        return None
    key = await asyncio.to_thread(cid_of_libraries, source_cid.binary, modules)
    if key in last_failure:
        raise UnlinkableError(last_failure[key])
    try:
        return await _linked(loader, state, limits, source, modules, key)
    except (LocalError, LimitError) as error:  # not a `BrokenError`: the next compiler process may work
        last_failure.clear()
        last_failure[key] = str(error)
        raise


async def _linked(
    loader: Loader,
    state: ProcessSnapshot,
    limits: Limits,
    source: OwnedFile,
    modules: Mapping[str, bytes],
    key: Cid,
) -> ProcessSnapshot:
    """Link modules to the interpreter in `source`. `key` identifies both."""
    compiler = loader.compiler
    program = state.program
    parts = program.runner.parts
    await check_static_data(compiler, modules, limits.memory)
    prepared = {name: await _prepared(compiler, name, content) for name, content in modules.items()}
    end = -(-state.image.size // _ALIGNMENT_BYTES) * _ALIGNMENT_BYTES
    component, memory, table, units, instance_bytes = await compiler.call(
        partial(_link_behind, source, end, modules, prepared, MAX_COMPONENT_BYTES),
        cache_as=Cid.of(f"{key} {end}".encode()),
    )
    size = -(-(end + len(memory)) // PAGE_SIZE) * PAGE_SIZE

    def describe() -> tuple[Cid, InterpreterParts, MemoryImage]:
        thrown = parts.landmarks.with_native_modules(memory).thrown
        larger = replace(
            parts,
            code=Cid.of(units.component),
            tables=with_larger_table(parts.tables, table),
            landmarks=parts.landmarks._replace(thrown=parts.landmarks.thrown or (thrown and end + thrown)),
            source=_owned_copy(component),
            modules={name: Cid.of(module) for name, module in units.modules.items()},
            instance_bytes=instance_bytes,
        )
        added = PageRun(end, size - end, _owned_copy(memory.ljust(size - end, b"\0")), 0)
        image = MemoryImage(state.image.file, [*state.image.runs, added], size, lazy=True)
        return Cid.of(program.runner.cid.binary + Cid.of(component).binary), larger, image

    cid, larger, image = await asyncio.to_thread(describe)
    linked = loader.with_runner(program, await loader.interpreters.from_units(cid, larger, units))
    if size > linked.budget(limits.memory).memory_bytes:
        raise LimitError(
            f"with them, the session has {format_size(size)} of memory, which its limit of "
            f"{format_size(limits.memory)} does not allow: raise that limit",
            limit="memory",
            used=size,
            allowed=limits.memory,
        )
    return replace(state, program=linked, image=image)


def _missing_modules(files: SavedFiles, limits: Limits, known: frozenset[str]) -> dict[str, bytes]:
    """Return the installed modules that an interpreter lacks, by their paths for `dlopen`."""
    found = saved_modules(files, limits.module_size, environments=False)
    missing = {
        f"/{name}": found[name]
        for name in sorted(found)
        if exact_library_name(f"/{name}", found[name]) not in known
    }
    if missing and len(known) + 2 * len(missing) > _MAX_OPENABLE_NAMES:
        raise _too_many_modules()
    return missing


async def _prepared(compiler: Compiler, name: str, content: bytes) -> bytes:
    """Rewrite a module once for all sessions. That takes seconds for a large one."""
    folders = data_package.installed_folders(data_package.PREPARED_LIBRARIES_FOLDER)
    cid = await asyncio.to_thread(Cid.of, content)
    return await compiler.call(partial(prepared_library, name, content, folders), cache_as=cid)


def _too_many_modules() -> LimitError:
    return LimitError(
        f"with them, the session has linked more than {_MAX_OPENABLE_NAMES // 2} native modules, or more "
        f"than {format_size(MAX_COMPONENT_BYTES)} of them",
        limit="native modules",
    )


def _owned_copy(content: bytes) -> OwnedFile:
    with sealed_file(content) as file:
        return OwnedFile(os.dup(file.fileno()))


# --- in the compiler process
_INVALID_RECORD_ERRORS: Final = (ValueError, LookupError, TypeError, AttributeError, UnknownDefinitionError)
_INVALID_RECORD: Final = "the session's interpreter has an invalid record of its libraries"


def _linked_names(source: OwnedFile) -> frozenset[str]:
    try:
        return frozenset(map(str, LinkRecord.read(source.read()).openable))
    except _INVALID_RECORD_ERRORS:
        raise UnlinkableError(_INVALID_RECORD) from None


def _link_behind(
    source: OwnedFile, end: int, modules: Mapping[str, bytes], prepared: Mapping[str, bytes], max_bytes: int
) -> tuple[bytes, bytes, int, CompilationUnits, int]:
    """Return the fields of a `LinkedInterpreter`, its units to compile, and its `instance_bytes`."""
    component = source.read()
    folders = data_package.installed_folders(data_package.PREPARED_LIBRARIES_FOLDER)
    try:
        linked = link(component, interpreter_of(component, end), modules, folders, rewritten=prepared)
    except _INVALID_RECORD_ERRORS:
        raise UnlinkableError(_INVALID_RECORD) from None
    if len(linked.component) > max_bytes:  # here, so that it is not cached
        raise _too_many_modules()
    units = split_into_compilation_units(linked.component)
    return (
        linked.component,
        linked.memory,
        linked.table,
        units,
        read_component(linked.component).instance_bytes,
    )
