"""Hides the packages that the memory image has imported (`imports`) until the `python` command imports them.

A program may extend `sys.path` first, as pytest does, and must then get its own copy of a package.

Invariants:

1. A hidden package returns to `sys.modules` only if the import would execute the same files.
2. It returns together with the packages that it uses. If the program has its own copy of one of them, the
   package is executed again. Native modules cannot be, so a package that has any warns instead.
"""

from __future__ import annotations

import sys
import warnings
from importlib.util import find_spec
from typing import TYPE_CHECKING, Final

from wetware.guest.runner.preload import USED_PACKAGES

if TYPE_CHECKING:
    from types import ModuleType

    from wetware.guest.processes.import_order import Program

__all__ = ["hide"]

_hidden: Final[dict[str, dict[str, ModuleType]]] = {}
"""The modules of each top-level name."""
_restored: Final[set[str]] = set()


def hide(program: Program) -> None:
    """Remove the program's preloaded packages from `sys.modules`, and let imports put them back."""
    for name in list(sys.modules) if USED_PACKAGES else ():
        if (package := name.partition(".")[0]) in USED_PACKAGES:
            _hidden.setdefault(package, {})[name] = sys.modules.pop(name)
    if not _hidden:
        return
    bootstrap = vars(sys.modules["_frozen_importlib"])
    find_and_load = bootstrap["_find_and_load"]

    def import_module(name: str, import_: object) -> object:
        if (package := name.partition(".")[0]) in _hidden and package not in sys.modules:
            _restore(program, package)
        return find_and_load(name, import_)

    # Tracebacks and warnings skip frames of this file name.
    import_module.__code__ = import_module.__code__.replace(co_filename=find_and_load.__code__.co_filename)
    bootstrap["_find_and_load"] = import_module


def _would_import(program: Program, package: str) -> bool:
    """Return whether importing a package now would give the copy of the memory image."""
    if package in sys.modules:
        return package in _restored
    spec = find_spec(package)
    return spec is not None and all(
        place.startswith(f"{program.root}/")
        for place in spec.submodule_search_locations or [spec.origin or ""]
    )


def _restore(program: Program, package: str) -> None:
    if not _would_import(program, package):
        return
    needed = [package]
    for each in needed:  # the list grows
        needed += USED_PACKAGES[each].difference(needed)
    replaced = {each for each in needed[1:] if not _would_import(program, each)}
    if replaced:
        if not any(path.startswith(f"{package}/") and path.endswith(".so") for path in program.files):
            return
        warnings.warn(
            f"{package} uses the granted copy of {', '.join(sorted(replaced))}, and not yours: "
            "leave it out of the option `imports`",
            RuntimeWarning,
            stacklevel=2,
        )
    for each in needed:
        if each not in replaced:
            _restored.add(each)
            sys.modules.update(_hidden.get(each, {}))
            _hidden.pop(each, None)
