"""Loads the interpreter that is stored in a saved session. It is used only to resume saved sessions.

An interpreter's memory depends on where and when it was built. A snapshot's pages fit only the exact
interpreter that they came from, so that interpreter travels with them.

Invariants:

1. Such an interpreter is untrusted like any program: it is parsed and compiled in the compiler process, under
   the requester's limits. Nothing else runs in it.
2. It is cached under the hashes of its own bytes.
"""

from __future__ import annotations

import asyncio
import mmap
import os
from functools import partial
from typing import TYPE_CHECKING, Any

from wetware.errors import LocalError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.binary.component import ComponentInfo, read_component
from wetware.wasm.binary.types import PAGE_SIZE, MemoryType
from wetware.wasm.component.linkage import check_component
from wetware.wasm.linking.units import split_into_compilation_units
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.memory.memory_image import MemoryImage
from wetware.wasm.python.interpreter_addresses import InterpreterAddresses, find_interpreter_addresses
from wetware.wasm.python.interpreter_files import InterpreterParts
from wetware.wasm.python.runner import Runner, load_or_compile
from wetware.wasm.runtime.engine import InvalidModuleError

if TYPE_CHECKING:
    from wetware.wasm.compiling.compiler import Compiler
    from wetware.wasm.component.linkage import ComponentLinkage
    from wetware.wasm.linking.units import CompilationUnits

__all__ = ["InvalidInterpreterError", "make_runner"]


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
    name = await asyncio.to_thread(_name_of, component, image)
    # Opened again, they are read-only, and have their own positions.
    files = [OwnedFile(f"/proc/self/fd/{file.descriptor}") for file in (component, image)]
    try:
        parsed = await compiler.call(partial(_parse_interpreter, *files), cache_as=name)
        units, parts = parsed[0], await asyncio.to_thread(_parts_of, *parsed, component, image)
        return await load_or_compile(compiler, linkage, name, parts, units)
    except InvalidModuleError as error:
        raise InvalidInterpreterError(f"the session's interpreter cannot be compiled: {error}") from None


def _name_of(*files: OwnedFile) -> Cid:
    hashes = []
    for file in files:
        if not os.fstat(file.descriptor).st_size:  # it cannot be mapped
            raise InvalidInterpreterError(
                "a file of the session's interpreter is empty; save the session again"
            )
        with mmap.mmap(file.descriptor, 0, access=mmap.ACCESS_READ) as content, memoryview(content) as view:
            hashes.append(Cid.of(view).binary)
    return Cid.of(b"".join(hashes))


def _parse_interpreter(
    component: OwnedFile, image: OwnedFile
) -> tuple[CompilationUnits, ComponentInfo, InterpreterAddresses]:
    """Return the units to compile, the component's declarations, and the addresses in the image."""
    source = component.read()
    size = os.fstat(image.descriptor).st_size
    if not size or size % PAGE_SIZE:
        raise InvalidInterpreterError(
            f"the memory image of the session's interpreter has {size} bytes, which is not a positive "
            f"multiple of {PAGE_SIZE}; save the session again"
        )
    try:
        info, units = read_component(source), split_into_compilation_units(source)
        if problems := check_component(info, runs="go-on", threads=True):
            raise problems[0]
        with mmap.mmap(image.descriptor, 0, access=mmap.ACCESS_READ) as content:
            memory: Any = content  # it supports the interface of bytes
            landmarks = find_interpreter_addresses(memory)
    except LocalError as error:
        raise InvalidInterpreterError(f"the session has no interpreter that can run here: {error}") from None
    if landmarks is None or not info.memories or size < info.memories[0].minimum_bytes:
        raise InvalidInterpreterError("the session has an interpreter of an unknown kind")
    return units, info, landmarks


def _parts_of(
    units: CompilationUnits,
    info: ComponentInfo,
    landmarks: InterpreterAddresses,
    component: OwnedFile,
    image: OwnedFile,
) -> InterpreterParts:
    made = MemoryImage(image)
    # Native modules are placed after the interpreter's own memory.
    memories = [MemoryType(made.size // PAGE_SIZE, None), *info.memories[1:]]
    modules = {name: Cid.of(module) for name, module in units.modules.items()}
    code = Cid.of(units.component)
    return InterpreterParts(
        code, memories, info.tables, made, landmarks, component, modules, info.instance_bytes
    )
