"""The imports of a generated module, and the names that it uses for other schemas' modules.

Invariants:

1. The modules of the standard schemas and of wetware's own schemas are installed, and are imported by name.
2. Every other module is found when the importing one is loaded (`wetware.capnp.schema_modules`): the folder
   that a module is generated into says little about where it will be imported from. Type checkers see a
   static import based on that folder.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from importlib.resources import files
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

from wetware.capnp.generate.names import Names, module_name

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.capnp.schema.model import Node, RequestedFile

__all__ = ["Imports"]


@dataclass
class Imports:
    """The modules that one generated module needs.

    Attributes:
        nodes: all schema nodes in the compiler's request.
        file: the file that the module is generated from.
        package: whether the module is in a package, as far as is known at generation time.
        statements: the source lines that import each module, keyed by the module's name in the generated
            code.
    """

    nodes: Mapping[int, Node]
    file: RequestedFile
    package: bool
    statements: dict[str, list[str]] = field(default_factory=dict)
    _names: Names = field(default_factory=Names)
    _by_file: dict[int, str] = field(default_factory=dict)

    def name(self, file_id: int) -> str:
        """Return the name under which another file's module is imported, and record the import."""
        made = self._by_file.get(file_id)
        if made is None:
            path = next((path for one, path in self.file.imports if one == file_id), None)
            if path is None:
                path = "/" + self.nodes[file_id].display_name.lstrip("/")
            made = self._names.reserve(self._unique_alias(path))
            self._by_file[file_id] = made
            self.statements[made] = self._statement(path, made, file_id)
        return made

    def _unique_alias(self, path: str) -> str:
        """Return the module's name, prefixed with its folder if two modules would clash."""
        module = module_name(path)
        if self._names.is_free(module):
            return module
        return module_name(f"{PurePosixPath(path).parent.name} {module.removesuffix('_capnp')}")

    def _statement(self, path: str, name: str, file_id: int) -> list[str]:
        module = module_name(path)
        folder = PurePosixPath(path).parent.parts
        bound = module if name == module else f"{module} as {name}"
        if path.startswith("/capnp/") and is_standard_schema_module(module):
            return [f"from wetware.capnp.standard import {bound}"]
        if path.startswith("/wetware/"):
            return [f"from {'.'.join(folder[1:])} import {bound}"]
        down = [part for part in folder if part not in ("..", ".", "/")]
        dots = "" if path.startswith("/") or not self.package else "." * (1 + folder.count(".."))
        if all(part.isidentifier() for part in down):
            where = dots + ".".join(down)
            static = f"from {where} import {bound}" if where else f"import {bound}"
        else:
            static = f"{name}: _rt.Any"
        return [
            "if _rt.TYPE_CHECKING:",
            f"    {static}",
            "else:",
            f"    {name} = _rt.schema_module(globals(), {path!r}, {module!r}, {file_id:#x})",
        ]


def is_standard_schema_module(module: str) -> bool:
    """Return whether a module is part of `wetware.capnp.standard`."""
    return (files("wetware.capnp.standard") / f"{module}.py").is_file()
