"""An `os.scandir` whose iterators survive a snapshot.

The built-in iterator has a handle of the host, which a resumed process lacks: using or closing it would trap.
"""

from __future__ import annotations

import itertools
import os
from typing import TYPE_CHECKING, Final, Self, cast

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

__all__ = ["ScandirIterator", "scandir"]

_wasi_scandir: Final = os.scandir


class ScandirIterator(itertools.chain["os.DirEntry[str]"]):
    """The entries of a directory. As a `chain`, it runs no Python code for each of them."""

    __slots__ = ("_builtin", "_parts")
    _builtin: os._ScandirIterator[str]
    _parts: list[Iterable[os.DirEntry[str]]]

    def read_ahead(self) -> None:
        """Read the remaining entries into memory, which releases the handle."""
        rest: list[os.DirEntry[str]] = []
        try:
            rest.extend(self._builtin)
        except OSError as error:
            self._parts += (rest, _raising(error))
        else:
            self._parts += [rest] if rest else []

    def close(self) -> None:
        """Release the handle, and yield no more entries."""
        self._builtin.close()
        for part in self._parts:
            if isinstance(part, list):
                part.clear()
        self._parts.clear()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()


def _raising(error: OSError) -> Iterator[os.DirEntry[str]]:
    yield from ()
    raise error


def scandir(path: str | None = None) -> ScandirIterator:
    """Return an iterator of `os.DirEntry` objects for a directory, given as a path or a descriptor."""
    builtin = _wasi_scandir(path)
    parts: list[Iterable[os.DirEntry[str]]] = [builtin]
    listing = cast("ScandirIterator", ScandirIterator.from_iterable(parts))
    listing._builtin = builtin  # noqa: SLF001 - `from_iterable` is its constructor
    listing._parts = parts  # noqa: SLF001
    return listing
