"""Builds a Python program: its files and the packages that it needs, in one archive."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.base.distribution.package_extras import COMPRESSION, EXTRAS
from wetware.base.system.private_paths import scratch_folder
from wetware.packages.declared import read_dependencies
from wetware.packages.fetch import fetch, how_to_install
from wetware.wasm.python import data_package
from wetware.wasm.python.bundle import BundleError, create_archive, read_program_files
from wetware.wasm.python.compression import mentions_compression
from wetware.wasm.python.wheels import Wheel, is_library, merge, normalize_package_name, read_wheel

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

__all__ = ["BuiltProgram", "build"]


@dataclass(frozen=True, slots=True)
class BuiltProgram:
    """The result of building a Python program: an archive of its files and packages.

    Attributes:
        content: The bytes of the archive. The bytes are reproducible: they depend only on the files and the
            packages.
        files: The number of files in the archive.
        wheels: The packages in the archive.
    """

    content: bytes
    files: int
    wheels: Sequence[Wheel]


def build(
    path: Path,
    *,
    links: Sequence[Path] = (),
    say: Callable[[str], object] = lambda _line: None,
    warn: Callable[[str], object] | None = None,
    more: Mapping[str, bytes] | None = None,
    index_only: bool = False,
    fetch_wheels: Callable[[Sequence[str]], list[Wheel]] | None = None,
) -> BuiltProgram:
    """Build the program at `path`, a file or a folder with a `__main__.py`.

    If `links` is given, or a folder `wheels` is next to `__main__.py`, the package index is not used. The
    program then gets its declared packages and their dependencies, or, if it declares no packages, all wheels
    in that folder.

    Args:
        path: The program.
        links: Additional directories of wheels.
        say: Called with each progress message.
        warn: Called for each package of which an older version had to be chosen; by default, `say`.
        more: Additional files for the archive, by name.
        index_only: Whether to reject requirements given as URLs, even in dependencies.
        fetch_wheels: Returns the wheels for the declared requirements, instead of the usual download.

    Raises:
        BundleError: There is no program at the path, or a package cannot be included.
        LimitError: The program is too large.
        BrokenError: The package index is unreachable.
    """
    program = read_program_files(path)
    needed = read_dependencies(path)
    for line in needed.ignored:
        say(line)
    places = [*sorted({wheel.parent for wheel in needed.wheels}), *links]
    requirements = tuple(
        each for each in needed.requirements if data_package.package_name_of(each) != COMPRESSION
    )
    required = requirements != needed.requirements
    if required:  # it is added below, even if `links` replace the index and the extras
        needed = replace(needed, requirements=requirements, source=needed.source if requirements else None)
    if needed.source is None:
        wheels = [read_wheel(wheel) for wheel in needed.wheels]
    elif fetch_wheels is not None:
        wheels = fetch_wheels(needed.requirements)
    else:
        with scratch_folder() as scratch:
            fetched = fetch(needed, Path(scratch), links=places, say=say, warn=warn, index_only=index_only)
            wheels = [read_wheel(wheel) for wheel in fetched]
    compression = data_package.wheels().get(COMPRESSION)
    if compression is None and required:
        raise BundleError(f"{COMPRESSION} is not installed; {how_to_install([EXTRAS[COMPRESSION]])}")
    wanted = required or (compression is not None and not places and _may_need_compression(program, wheels))
    if (
        wanted
        and compression is not None
        and COMPRESSION not in {normalize_package_name(each.name) for each in wheels}
    ):
        wheels.append(read_wheel(compression))
    wheels.sort(key=lambda wheel: wheel.name.lower())
    files = merge(program, wheels) | dict(more or {})
    return BuiltProgram(create_archive(files), len(files), wheels)


def _may_need_compression(program: Mapping[str, bytes], wheels: Sequence[Wheel]) -> bool:
    """Return whether a program may need the `bz2` and `lzma` modules.

    That is the case if the program has native modules, or if its source or file names mention those formats
    (rules 1 and 2 in `wasm/python/compression.py`).
    """
    sources = (content.decode("latin-1") for name, content in program.items() if name.endswith(".py"))
    native = any(is_library(name, content) for wheel in wheels for name, content in wheel.files.items())
    return native or any(map(mentions_compression, (*program, *sources)))
