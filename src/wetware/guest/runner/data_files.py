"""Hides data-only files from the import system.

Such a file comes from someone who may supply input but no code, such as a program that holds a job queue.
The host's file tree keeps the mark (`InitialFile.is_data`), so it holds for every spelling of a path, and
follows links and renames.

Invariants:

1. Every interpreter whose tree has such files calls `hide_from_imports` before it runs any code. The supplier
   has no code in the interpreter, and so cannot undo it.
2. The files can be read as usual. A program can also run one on purpose, with `exec` or `runpy.run_path`.

Tests: `tests/work/test_data_files.py`.
"""

from __future__ import annotations

import errno
import os
import site
import sys
from functools import cache
from typing import TYPE_CHECKING

from wetware.guest.runner.file_control import run_command

if TYPE_CHECKING:
    from collections.abc import Iterator
    from importlib.abc import FileLoader
    from importlib.metadata import PathDistribution

__all__ = ["hide_from_imports", "is_data_only"]


def is_data_only(path: str) -> bool:
    """Return whether a path leads to a data-only file, or to a folder that exists only for such files."""
    try:
        descriptor = os.open(path, os.O_RDONLY)
    except FileNotFoundError, NotADirectoryError:
        return False
    try:
        return run_command(descriptor, "data-only") == "1"
    finally:
        os.close(descriptor)


def _refuse_data(path: str) -> None:
    if is_data_only(path):
        raise PermissionError(errno.EACCES, "a file that a program added to a job cannot be imported", path)


def _is_data_distribution(found: PathDistribution) -> bool:
    folder = found._path  # noqa: SLF001 - it has no public name
    archive = getattr(getattr(folder, "root", None), "filename", None)
    return any(map(is_data_only, [archive] if archive else [str(folder), f"{folder}/entry_points.txt"]))


@cache
def hide_from_imports() -> None:
    """Make the import system ignore data-only files from now on."""
    machinery = vars(sys.modules["_frozen_importlib_external"])
    stat, read = machinery["_path_stat"], machinery["FileLoader"].get_data
    add_package, distributions = site.addpackage, machinery["PathFinder"].find_distributions

    # Every search uses this: for modules, packages, namespace packages and zip archives.
    def stat_code(path: str) -> object:
        found = stat(path)
        _refuse_data(path)
        return found

    # A file in `__pycache__` is read without a search, and would replace a module's source.
    def read_code(loader: FileLoader, path: str) -> object:
        if path == loader.path or str(path).endswith(".pyc"):
            _refuse_data(path)
        return read(loader, path)

    # A line of a `.pth` file can be code.
    def add_own_package(sitedir: str, name: str, known_paths: set[str] | None) -> set[str] | None:
        is_data = is_data_only(os.path.join(sitedir, name))  # noqa: PTH118 - exactly as `site` does
        return known_paths if is_data else add_package(sitedir, name, known_paths)

    # Packages load the entry points of every distribution as plugins.
    def own_distributions(*arguments: object, **named: object) -> Iterator[PathDistribution]:
        return (each for each in distributions(*arguments, **named) if not _is_data_distribution(each))

    machinery["_path_stat"] = stat_code
    machinery["FileLoader"].get_data = read_code
    machinery["PathFinder"].find_distributions = staticmethod(own_distributions)
    vars(site)["addpackage"] = add_own_package
