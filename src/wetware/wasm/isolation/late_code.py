"""Sends a running worker an interpreter with the native modules that pip has installed in its sandbox.

Invariants:

1. Only bytes cross, and no descriptor: the filter could not protect a file that arrives after confinement.
   The worker's copies are private memory, for which its sandbox pays.
2. The worker gets only what its root's interpreter lacks: other units of machine code, and changed pages.
3. A worker's request is a list of modules, which the node checks as it does any program.
"""

from __future__ import annotations

import os
import struct
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.base.records import record
from wetware.errors import LocalError
from wetware.wasm.binary.types import PAGE_SIZE, MemoryType
from wetware.wasm.isolation.messages import MessageError
from wetware.wasm.memory.memory_image import (
    MemoryImage,
    MemoryRange,
    differing_ranges,
    merge_nearby_page_ranges,
)
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES
from wetware.wasm.python.installed_modules import MAX_MODULES
from wetware.wasm.runtime.engine import Component, Module
from wetware.wasm.unsafe.engine import RejectedCodeError
from wetware.wasm.unsafe.memory import Mapping as MemoryMapping

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.isolation.recipes import Engines, InterpreterRecipe
    from wetware.wasm.python.loaded_interpreter import Runner

__all__ = [
    "MODULE_OVERHEAD_BYTES",
    "InterpreterReceiver",
    "LateInterpreter",
    "decode_modules",
    "encode_modules",
    "interpreter_parts",
]

_MODULE_HEADER: Final = struct.Struct("<HI")  # the sizes of the name and the content
MODULE_OVERHEAD_BYTES: Final = 2 << 10
"""The most that a module's header and name add to a request."""
_COMPONENT: Final = ""


def encode_modules(modules: Mapping[str, bytes]) -> bytes:
    """Encode a worker's request."""
    named = [(name.encode(), content) for name, content in modules.items()]
    return b"".join(
        part
        for name, content in named
        for part in (_MODULE_HEADER.pack(len(name), len(content)), name, content)
    )


def decode_modules(request: bytearray) -> dict[str, bytes]:
    """Undo `encode_modules`. Raises `MessageError`, `struct.error` or `ValueError`."""
    modules, at, count = dict[str, bytes](), 0, 0
    while at < len(request):
        name_size, size = _MODULE_HEADER.unpack_from(request, at)
        begin = at + _MODULE_HEADER.size + name_size
        if (count := count + 1) > MAX_MODULES or begin - at > MODULE_OVERHEAD_BYTES:
            raise MessageError("a request has too many native modules, or too long a name")
        modules[request[begin - name_size : begin].decode("ascii")] = bytes(
            request[begin : (at := begin + size)]
        )
    return modules


@record(frozen=True, slots=True)
class LateInterpreter:
    """What a worker needs besides the parts that follow.

    Attributes:
        recipe: The interpreter.
        reused: For the modules that are not sent, their names in the root's interpreter.
        pages: The offset and size of each range in which its image differs from that of the root's.
        image_bytes: The size of its image.
    """

    recipe: InterpreterRecipe
    reused: dict[str, str]
    pages: list[tuple[int, int]]
    image_bytes: int


def interpreter_parts(
    linked: Runner, code: WorkerCode, root: Runner, root_recipe: InterpreterRecipe
) -> tuple[LateInterpreter, Iterator[bytes]]:
    """Describe an interpreter for the worker of `root`, and return its parts in chunks. Call it in a thread.

    The parts are the changed pages, the component and the modules. An empty chunk ends each.
    """
    recipe, image, base = code.interpreter, linked.parts.image, root.parts.image
    assert recipe is not None
    has_engine = root_recipe.worker == recipe.worker and (
        recipe.worker or root_recipe.command == recipe.command
    )
    known = {cid: name for name, cid in root.parts.modules.items()} if has_engine else {}
    reused = {name: known[cid] for name, cid in linked.parts.modules.items() if cid in known}
    common = min(image.size, base.size)
    changed = [*differing_ranges(MemoryRange(0, common, image.content, 0), base.content, 0)]
    changed += [MemoryRange(common, image.size - common, image.content, common)] * (image.size > common)
    pages = [(each.begin, each.size) for each in merge_nearby_page_ranges(changed)]

    def chunks() -> Iterator[bytes]:
        for begin, size in pages:
            for at in range(begin, begin + size, CHUNK_BYTES):
                yield image.content.read(at, min(CHUNK_BYTES, begin + size - at))
        yield b""
        component, _image, *modules = code.files  # `code` keeps them open
        for name, file in [(_COMPONENT, component), *zip(recipe.modules, modules, strict=False)]:
            if name not in reused:
                offsets = range(0, os.fstat(file).st_size, CHUNK_BYTES)
                yield from (os.pread(file, CHUNK_BYTES, at) for at in offsets)
                yield b""

    return LateInterpreter(recipe, reused, pages, max(image.size, base.size)), chunks()


class InterpreterReceiver:
    """Builds an interpreter in a worker, from the chunks of `interpreter_parts`."""

    def __init__(self, engines: Engines, root: Runner, described: LateInterpreter) -> None:
        self._root, self._described = root, described
        self._linkage = engines.interpreters(worker=described.recipe.worker, command=described.recipe.command)
        self._modules = {name: root.modules[own] for name, own in described.reused.items()}
        self._missing = [name for name in described.recipe.modules if name not in self._modules]
        self._chunks: list[bytes] = []
        self._image: MemoryImage | None = None
        self._component: Component | None = None
        self._problem = ""

    def add(self, chunk: bytes) -> Runner | None:
        """Take the next chunk. After the last, return the interpreter or raise `LocalError`."""
        if chunk:
            self._chunks.append(chunk)
            return None
        content, self._chunks, engine = b"".join(self._chunks), [], self._linkage.engine
        try:
            if self._image is None:
                self._image = self._root.parts.image  # in case of a failure
                self._image = self._image_with(content)
            elif self._component is None:
                self._component = self._root.component  # likewise
                self._component = Component.deserialize(engine, content)
            else:
                name = self._missing.pop(0)
                self._modules[name] = Module.deserialize(engine, content)
        except (RejectedCodeError, OSError, MemoryError) as error:  # the remaining chunks still arrive
            self._problem = f"its machine code cannot be loaded in an isolated process: {error!r}"
        if self._image is None or self._component is None or self._missing:
            return None
        if self._problem:
            raise LocalError(self._problem)
        recipe = self._described.recipe  # the image may have the size of the root's
        recipe = replace(
            recipe, memories=[MemoryType(self._image.size // PAGE_SIZE, None), *recipe.memories[1:]]
        )
        return recipe.assemble(self._linkage, self._component, self._image, self._modules)

    def _image_with(self, content: bytes) -> MemoryImage:
        received, changed, at = MemoryMapping(self._described.image_bytes), [], 0
        received.resize(self._described.image_bytes)
        for begin, size in self._described.pages:
            received.write(begin, content[at : (at := at + size)])
            changed.append(MemoryRange(begin, size, received, begin))
        return self._root.parts.image.with_private_pages(changed, self._described.image_bytes)
