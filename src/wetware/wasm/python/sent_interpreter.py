"""Loads the interpreter that is stored in a saved session. It is used only to resume saved sessions.

An interpreter's memory depends on where and when it was built. A snapshot's pages fit only the exact
interpreter that they came from, so that interpreter travels with them.

Invariants:

1. Such an interpreter is untrusted like any program: it is validated, and compiled under the requester's
   limits. Nothing else runs in it.
2. It is cached under the hashes of its own bytes.
"""

from __future__ import annotations

import asyncio
import mmap
import os
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError
from wetware.wasm.component.linkage import check_component
from wetware.wasm.component.reader import read_component
from wetware.wasm.engine import InvalidModuleError
from wetware.wasm.linking.units import split_into_compilation_units
from wetware.wasm.loading.cid import Cid
from wetware.wasm.loading.types import MemoryType
from wetware.wasm.memory_image import MemoryImage
from wetware.wasm.python.interpreter_addresses import find_interpreter_addresses
from wetware.wasm.python.interpreter_files import InterpreterParts
from wetware.wasm.python.runner import Runner, load_or_compile

if TYPE_CHECKING:
    from wetware.wasm.component.linkage import ComponentLinkage
    from wetware.wasm.dirty_pages import OwnedFile
    from wetware.wasm.linking.units import CompilationUnits
    from wetware.wasm.loading.compiler import Compiler

__all__ = ["InvalidInterpreterError", "make_runner"]

WASM_PAGE_BYTES: Final = 65536


class InvalidInterpreterError(LocalError):
    """The bytes are not a Python interpreter that this version can run."""


async def make_runner(
    compiler: Compiler, linkage: ComponentLinkage, component: OwnedFile, image: OwnedFile
) -> Runner:
    """Create an interpreter from a component and its original memory image.

    Raises:
        InvalidInterpreterError: A file is invalid, or from an incompatible version.
        LimitError: Compiling it exceeds the caller's limits.
    """
    name, units, parts = await asyncio.to_thread(_parse_interpreter, component, image)
    try:
        return await load_or_compile(compiler, linkage, name, parts, units)
    except InvalidModuleError as error:
        raise InvalidInterpreterError(f"the session's interpreter cannot be compiled: {error}") from None


def _parse_interpreter(
    component: OwnedFile, image: OwnedFile
) -> tuple[Cid, CompilationUnits, InterpreterParts]:
    """Return the interpreter's name, the units to compile, and its parts."""
    source = os.pread(component.descriptor, os.fstat(component.descriptor).st_size, 0)
    size = os.fstat(image.descriptor).st_size
    if not size or size % WASM_PAGE_BYTES:
        raise InvalidInterpreterError(
            f"the memory image of the session's interpreter has {size} bytes, which is not a positive "
            f"multiple of {WASM_PAGE_BYTES}; save the session again"
        )
    try:
        info, units = read_component(source), split_into_compilation_units(source)
        if problems := check_component(info, runs="go-on", threads=True):
            raise problems[0]
        with mmap.mmap(image.descriptor, 0, access=mmap.ACCESS_READ) as content:
            memory: Any = content  # it supports the interface of bytes
            landmarks = find_interpreter_addresses(memory)
            name = Cid.of(b"".join((Cid.of(source).binary, Cid.of(memory).binary)))
    except LocalError as error:
        raise InvalidInterpreterError(f"the session has no interpreter that can run here: {error}") from None
    if landmarks is None or not info.memories or size < info.memories[0].minimum_bytes:
        raise InvalidInterpreterError("the session has an interpreter of an unknown kind")
    made = MemoryImage(image)
    # Native modules are placed after the interpreter's own memory.
    memories = [MemoryType(size // WASM_PAGE_BYTES, None), *info.memories[1:]]
    modules = {name: Cid.of(module) for name, module in units.modules.items()}
    code = Cid.of(units.component)
    return (
        name,
        units,
        InterpreterParts(
            code, memories, info.tables, made, landmarks, component, modules, info.instance_bytes
        ),
    )
