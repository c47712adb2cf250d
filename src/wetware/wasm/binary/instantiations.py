"""Adds up the engine's memory for all instances that a component creates, from the component's bytes.

The result is an upper bound. A module or component that arrives through an import or another instance's
export could be any that the program contains, so it counts as the largest.

Source: the component model's binary format (github.com/WebAssembly/component-model, `design/mvp/Binary.md`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from wetware.wasm.binary.cursor import Cursor
    from wetware.wasm.binary.module import ModuleInfo

__all__ = ["COMPONENT_SORT", "MODULE_SORT", "Cost", "Instantiations", "instance_bytes", "read_sort"]

_TAG_SECTION = 13


def instance_bytes(module: ModuleInfo) -> int:
    """Return an upper bound on the engine's memory for one instance, apart from its memories and tables."""
    tags = module.section(_TAG_SECTION)
    exported = sum(each.kind == "function" for each in module.exports)
    referenced = min(len(module.functions), module.elements + exported + module.globals)
    values = (
        module.globals + module.kept_elements + module.data_segments + (tags.end - tags.start if tags else 0)
    )
    return 1024 + 64 * len(module.imports) + 32 * referenced + 16 * values


MODULE_SORT: Final = 0x111
COMPONENT_SORT: Final = 4
_MAX_INSTANCES: Final = 10_000
"""wasmtime's limit on the instances in a store."""
_MAX_COST: Final = 1 << 60


class Cost(NamedTuple):
    """The cost of one instantiation: known bytes, and a number of instances of unknown modules."""

    size: int
    unknown: int = 0


_UNKNOWN: Final = {MODULE_SORT: Cost(0, 1), COMPONENT_SORT: Cost(0, _MAX_INSTANCES)}


def read_sort(cursor: Cursor) -> int:
    """Read the kind of an item. 0x100 is added to the kinds of core items."""
    return cursor.read_byte() or 0x100 + cursor.read_byte()


class Instantiations:
    """The modules and components that one component can refer to, and the cost of those it instantiates."""

    def __init__(self, outer: Instantiations | None = None) -> None:
        self.scopes: list[dict[int, list[Cost]]] = [{MODULE_SORT: [], COMPONENT_SORT: []}]
        self.scopes += outer.scopes if outer else []
        self.total = Cost(0)

    def define(self, sort: int, cost: Cost | None = None) -> None:
        """Give an item the next index of its sort. Only modules and components are recorded."""
        if sort in _UNKNOWN:
            self.scopes[0][sort].append(cost or _UNKNOWN[sort])

    def cost_of(self, sort: int, index: int, levels_out: int = 0) -> Cost:
        """Return the cost of an item. An invalid index costs nothing, because the engine refuses it."""
        try:
            return self.scopes[levels_out][sort][index]
        except LookupError:
            return Cost(0)

    def add(self, cost: Cost) -> None:
        """Add to the cost of instantiating this component."""
        # Components that each instantiate the previous one twice would produce numbers of any length.
        size, unknown = self.total
        self.total = Cost(min(size + cost.size, _MAX_COST), min(unknown + cost.unknown, _MAX_INSTANCES))
