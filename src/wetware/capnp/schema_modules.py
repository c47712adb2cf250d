"""Finds the modules that a generated module imports, whichever way they are arranged in directories.

A schema file names its imports by path. The generated modules may be in a package, in plain directories on
the module path, or all in one directory (`generate -o`), and the importing module does not know which. Each
generated module records its source file (`_FILE_ID`), so that a module with the same name from another file
is not mistaken for it.

Search order: the schema's path relative to the importing module, the importing module's directory, and
finally files that cannot be imported through the module path.
"""

from __future__ import annotations

import sys
from importlib import import_module
from typing import TYPE_CHECKING, Any

from wetware.capnp.errors import SchemaError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping
    from pathlib import Path
    from types import ModuleType

__all__ = ["in_memory", "schema_module"]

in_memory: dict[int, Callable[[], ModuleType]] = {}
"""Functions that return the modules created at run time (`load`), by file id."""


def schema_module(importer: Mapping[str, Any], path: str, module: str, file_id: int) -> Any:
    """Return the module generated from another schema file.

    Args:
        importer: the globals of the importing module.
        path: the import path in the schema: `other.capnp`, `../a/other.capnp`, `/a/other.capnp`.
        module: the name of the other file's module, without its package.
        file_id: the other file's id.

    Raises:
        SchemaError: the module was not found.
    """
    if "_IN_MEMORY" in importer and file_id in in_memory:
        return in_memory[file_id]()
    folders = path.split("/")[:-1]  # the first one is empty for an absolute path
    for name in dict.fromkeys(candidate_module_names(importer.get("__package__") or "", folders, module)):
        found = try_import(name)
        if found is not None and is_generated_from(found, file_id):
            return found
    found = find_module_by_path(importer.get("__file__"), folders, module, file_id)
    if found is None:
        name = importer["__name__"]
        raise SchemaError(
            f"{name} imports {path}, but its module {module} was not found: generate it as well"
        )
    return found


def is_generated_from(module: ModuleType, file_id: int) -> bool:
    """Return whether wetware generated `module` from the schema file with the id `file_id`.

    A generated module that records no file id also matches. The check is needed because pycapnp's import hook
    creates modules with the same names.
    """
    return hasattr(module, "_rt") and getattr(module, "_FILE_ID", file_id) == file_id


def candidate_module_names(package: str, folders: list[str], module: str) -> Iterator[str]:
    """Yield the possible names of the module, most likely first."""
    around = package.split(".") if package else []
    if folders[:1] == [""]:
        for count in range(len(around) + 1):
            yield ".".join((*around[:count], *folders[1:], module))
    else:
        up = folders.count("..")
        down = [part for part in folders if part not in ("..", ".")]
        if up <= len(around):
            yield ".".join((*around[: len(around) - up], *down, module))
    yield ".".join((*around, module))


def try_import(name: str) -> ModuleType | None:
    """Import a module by name, or return None if it does not exist."""
    try:
        return import_module(name)
    except ModuleNotFoundError as error:
        if error.name is None or not f"{name}.".startswith(f"{error.name}."):
            raise  # the module exists, but one of its imports is missing
        return None


def find_module_by_path(
    importer: str | None, folders: list[str], module: str, file_id: int
) -> ModuleType | None:
    """Find a generated module from the schema's import path, if the module is not on `sys.path`."""
    from pathlib import Path  # imported late, so that commands start faster

    if importer is None:
        return None
    here = Path(importer).resolve().parent
    absolute = folders[:1] == [""]
    down = folders[1:] if absolute else folders
    roots = [here, *here.parents, *map(Path, sys.path)] if absolute else [here]
    for root in roots:
        path = root.joinpath(*down, f"{module}.py").resolve()
        if path.is_file():
            found = find_loaded_module(path) or load(path, f"{module}_{file_id:x}")
            if is_generated_from(found, file_id):
                return found
    return None


def find_loaded_module(path: Path) -> ModuleType | None:
    """Return the module that was already loaded from this file, if any."""
    for module in list(sys.modules.values()):
        file = getattr(module, "__file__", None)
        if file is not None and file.endswith(path.name) and type(path)(file).resolve() == path:
            return module
    return None


def load(path: Path, name: str) -> ModuleType:
    """Load a file as a module with the given name."""
    from importlib.util import module_from_spec, spec_from_file_location

    spec = spec_from_file_location(name, path)
    assert spec is not None
    assert spec.loader is not None
    module = sys.modules[name] = module_from_spec(spec)
    try:
        spec.loader.exec_module(module)
    except BaseException:
        del sys.modules[name]
        raise
    return module
