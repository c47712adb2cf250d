"""Builds a Python program: its files and the packages that it needs, in one archive."""

from __future__ import annotations

import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.wasm.python.bundle import collect, pack
from wetware.wasm.python.declared import declared
from wetware.wasm.python.fetch import fetch
from wetware.wasm.python.wheels import Wheel, merge, read_wheel

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

__all__ = ["Built", "build"]


@dataclass(frozen=True, slots=True)
class Built:
    """A built program.

    Attributes:
        content: The bytes of the archive. They depend only on the files and the packages.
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
    more: Mapping[str, bytes] | None = None,
    index_only: bool = False,
) -> Built:
    """Build the program at `path`, a file or a folder with a `__main__.py`.

    If `links` is given, or a folder `wheels` is next to `__main__.py`, the package index is not used. The
    program then gets its declared packages and their dependencies, or all of `wheels` if it declares none.

    Args:
        path: The program.
        links: Additional directories of wheels.
        say: Called with each progress message.
        more: Additional files for the archive, by name.
        index_only: Whether to reject requirements given as URLs, even in dependencies.

    Raises:
        BundleError: There is no program at the path, or a package cannot be included.
        LimitError: The program is too large.
        BrokenError: The package index is unreachable.
    """
    program = collect(path)
    needed = declared(path)
    for line in needed.ignored:
        say(line)
    places = [*sorted({wheel.parent for wheel in needed.wheels}), *links]
    if needed.source is None:
        wheels = [read_wheel(wheel) for wheel in needed.wheels]
    else:
        with tempfile.TemporaryDirectory(prefix="ww-build-") as scratch:
            fetched = fetch(needed, Path(scratch), links=places, say=say, index_only=index_only)
            wheels = [read_wheel(wheel) for wheel in fetched]
    wheels.sort(key=lambda wheel: wheel.name.lower())
    files = merge(program, wheels) | dict(more or {})
    return Built(pack(files), len(files), wheels)
