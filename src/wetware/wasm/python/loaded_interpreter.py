"""A Python interpreter that is ready to run processes.

The fork server imports this module, but not those that build interpreters: every fork pays for its memory.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.records import field, record

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.binary.types import MemoryType, TableType
    from wetware.wasm.component.linkage import ComponentLinkage
    from wetware.wasm.memory.dirty_pages import OwnedFile
    from wetware.wasm.memory.memory_image import MemoryImage
    from wetware.wasm.python.interpreter_addresses import InterpreterAddresses
    from wetware.wasm.runtime.engine import Component, Module
    from wetware.wasm.unsafe.component import ImportedInterface

__all__ = ["InterpreterParts", "Runner"]


@record(frozen=True, slots=True)
class InterpreterParts:
    """The parts of an interpreter other than its native code.

    Attributes:
        code: The component's CID, which is the lookup key for the native code.
        memories, tables: The memories and tables that the core modules define.
        image: The initial content of the memory.
        landmarks: The addresses in that memory that the host accesses.
        source: The file of the complete component, with all core modules; None in a worker.
        modules: The CIDs of the core modules that the component imports, by import name.
        instance_bytes: See `ComponentInfo`.
    """

    code: Cid
    memories: list[MemoryType]
    tables: list[TableType]
    image: MemoryImage
    landmarks: InterpreterAddresses
    source: OwnedFile | None = None
    modules: Mapping[str, Cid] = field(default_factory=dict)
    instance_bytes: int = 0


class Runner:
    """The compiled Python interpreter for guests (the "runner"), with its imports resolved.

    Attributes:
        cid: The CID of the runner's sources.
        interfaces: The component's imports, if they were given.
        linkage: Creates the linker, and the resources of each process.
        linker: The linker that resolves the component's imports.
        modules: The core modules that the component imports, by import name.
        parts: The parts other than the native code.
    """

    __slots__ = ("cid", "component", "interfaces", "linkage", "linker", "modules", "parts")

    def __init__(
        self,
        cid: Cid,
        linkage: ComponentLinkage,
        component: Component,
        modules: Mapping[str, Module],
        parts: InterpreterParts,
        interfaces: list[ImportedInterface] | None = None,
    ) -> None:
        self.cid = cid
        self.parts = parts
        self.interfaces = interfaces
        self.component = component
        self.modules = modules
        self.linkage = linkage
        self.linker = linkage.linker(component, modules, interfaces)
