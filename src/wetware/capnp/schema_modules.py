"""Finds the modules that a generated module needs, wherever they were put.

A schema file names its imports by path. The modules generated from them may stand in a package, in plain
folders on the module path, or all in one folder (`generate -o`), whichever it was when the importing module
was generated. Each generated module says which file it is made from (`_FILE_ID`), so that one of the same
name made from another file is not taken for it.

The order of the search: where the schema's path leads from the importing module; the folder of the importing
module; files, for modules that no name on the module path leads to.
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
"""The function that gives the modules that were made at run time (`load`), by the ids of their files."""


def schema_module(importer: Mapping[str, Any], path: str, module: str, file_id: int) -> Any:
    """The module generated from another schema file.

    Args:
        importer: the globals of the module that needs it.
        path: how its schema names the other file: `other.capnp`, `../a/other.capnp`, `/a/other.capnp`.
        module: what the other file's module is called, without its folder.
        file_id: the other file's id.

    Raises:
        SchemaError: there is none.
    """
    if "_IN_MEMORY" in importer and file_id in in_memory:
        return in_memory[file_id]()
    folders = path.split("/")[:-1]  # the first one is empty for an absolute path
    for name in dict.fromkeys(candidates(importer.get("__package__") or "", folders, module)):
        found = imported(name)
        if found is not None and is_made_from(found, file_id):
            return found
    found = by_file(importer.get("__file__"), folders, module, file_id)
    if found is None:
        name = importer["__name__"]
        raise SchemaError(
            f"{name} imports {path}, but its module {module} was not found: generate it as well"
        )
    return found


def is_made_from(module: ModuleType, file_id: int) -> bool:
    """Whether a module is generated, and from this schema file as far as it says.

    pycapnp makes modules of the same names when they are imported.
    """
    return hasattr(module, "_rt") and getattr(module, "_FILE_ID", file_id) == file_id


def candidates(package: str, folders: list[str], module: str) -> Iterator[str]:
    """The names that the module may have, the likeliest first."""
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


def imported(name: str) -> ModuleType | None:
    """The module of this name; None where there is none."""
    try:
        return import_module(name)
    except ModuleNotFoundError as error:
        if error.name is None or not f"{name}.".startswith(f"{error.name}."):
            raise  # it is there, and misses something else
        return None


def by_file(importer: str | None, folders: list[str], module: str, file_id: int) -> ModuleType | None:
    """The module in a file where the schema's path leads to, though no name on the module path does."""
    from pathlib import Path  # here, since commands start faster without it

    if importer is None:
        return None
    here = Path(importer).resolve().parent
    absolute = folders[:1] == [""]
    down = folders[1:] if absolute else folders
    roots = [here, *here.parents, *map(Path, sys.path)] if absolute else [here]
    for root in roots:
        path = root.joinpath(*down, f"{module}.py").resolve()
        if path.is_file():
            found = loaded(path) or load(path, f"{module}_{file_id:x}")
            if is_made_from(found, file_id):
                return found
    return None


def loaded(path: Path) -> ModuleType | None:
    """The module that was loaded from this file already."""
    for module in list(sys.modules.values()):
        file = getattr(module, "__file__", None)
        if file is not None and file.endswith(path.name) and type(path)(file).resolve() == path:
            return module
    return None


def load(path: Path, name: str) -> ModuleType:
    """The module of this file, under a name of its own."""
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
