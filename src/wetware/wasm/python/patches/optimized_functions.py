"""Replaces slow C functions of the interpreter with those of `optimized.library` (`native/optimized.py`).

componentize-py compiles zlib without optimisation, and its `memcmp` and `memchr` use no vector instructions.
It links our library like a native module, so the replacements are already in the merged core module.
The engine translates vector instructions for every CPU that it supports, and for Pulley.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError

if TYPE_CHECKING:
    from wetware.wasm.python.patches.core_module import CoreModule

__all__ = ["EXPORT_PREFIX", "use_optimized_functions"]

EXPORT_PREFIX: Final = "optimized_"
"""The library exports each function under this prefix and the name of the function that it replaces."""


def use_optimized_functions(module: CoreModule) -> None:
    """Give each slow function the body of its replacement. Raises `BrokenError`."""
    indices = module.function_indices()
    names = [name.removeprefix(EXPORT_PREFIX) for name in module.exported if name.startswith(EXPORT_PREFIX)]
    if not names:
        raise BrokenError("componentize-py has built a Python without optimized.library")
    for name in names:
        slow, fast = indices.get(name), indices[EXPORT_PREFIX + name]
        if slow is None or module.type_of(slow) != module.type_of(fast):
            raise BrokenError(f"componentize-py has built a Python without the expected function {name!r}")
        module.bodies[slow - module.first] = module.bodies[fast - module.first]
