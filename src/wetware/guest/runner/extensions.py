"""Imports the native modules that are linked into this interpreter, by name and without their files.

The host links the WebAssembly shared libraries among a program's files (`wasm/linking/`). `dlopen` knows each
by its path in the program, with a leading slash.
"""

from __future__ import annotations

import _imp
import importlib.abc
import importlib.machinery
from collections.abc import Iterable, Sequence
from types import ModuleType
from typing import Any, Final

from wetware.guest.runner.site_packages import is_in_replaced_package

__all__ = ["native_module_finders"]

SUFFIXES: Final = (".cpython-314-wasm32-wasi.so", ".abi3.so")
"""The file name suffixes of native modules."""


def native_module_finders(files: Iterable[str]) -> list[Extensions]:
    """Return a list with the finder for a program's native modules.

    The list is empty if it has none, so that other imports are not slowed down.

    Args:
        files: The paths of the program's files.
    """
    found = Extensions(files)
    return [found] if found.libraries else []


class Extensions(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    """The finder and loader for linked native modules."""

    def __init__(self, files: Iterable[str]) -> None:
        self.libraries: dict[str, str] = {}
        for path in files:
            suffix = next((each for each in SUFFIXES if path.endswith(each)), None)
            if suffix is not None:
                self.libraries[path.removesuffix(suffix).replace("/", ".")] = f"/{path}"

    def find_spec(
        self, fullname: str, path: Sequence[str] | None = None, _target: ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        library = self.libraries.get(fullname)
        if library is None or is_in_replaced_package(fullname):
            return None
        file = library.rpartition("/")[2]
        spec = importlib.machinery.ModuleSpec(fullname, self, origin=f"{path[0]}/{file}" if path else file)
        spec.has_location = True
        return spec

    def create_module(self, spec: importlib.machinery.ModuleSpec) -> ModuleType:
        linked = importlib.machinery.ModuleSpec(spec.name, self, origin=self.libraries[spec.name])
        module = _imp.create_dynamic(linked)
        module.__file__ = spec.origin  # replace the name that was given to `dlopen`
        return module

    def exec_module(self, module: ModuleType) -> None:
        implementation: Any = _imp  # the type stubs are incomplete
        implementation.exec_dynamic(module)
