"""Decides which programs get the native modules behind `bz2` and `lzma`, if the extra `data` is installed.

A program with a native module needs its own linked interpreter, which starts slower than the standard one and
makes saved sessions larger. So only these programs get the modules:

1. programs that have other native modules anyway, such as those of pandas;
2. programs whose source or file names mention the formats;
3. programs that require `wetware-compression`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final, TypeVar

from wetware.base.distribution.package_extras import COMPRESSION

__all__ = ["mentions_compression", "with_compression"]

_Package = TypeVar("_Package")

_COMPRESSION_WORD_PATTERN: Final = re.compile(
    r"\b(?:bz2|lzma|t?xz|tbz2?|bztar|xztar|tarfile|unpack_archive|ZIP_BZIP2|ZIP_LZMA)\b"
)
_COMPRESSION_SUBSTRINGS: Final = ("bz", "lzma", "xz", "tarfile", "unpack_archive", "ZIP_")


def mentions_compression(text: str) -> bool:
    """Return whether source code or a file name suggests that bzip2 or xz data will be handled."""
    # Every run calls this, and substring searches are much faster than the regular expression.
    return (
        any(map(text.__contains__, _COMPRESSION_SUBSTRINGS))
        and _COMPRESSION_WORD_PATTERN.search(text) is not None
    )


def with_compression(packages: Iterable[_Package]) -> list[_Package | str]:
    """Return `packages` with `wetware-compression` added.

    Nothing is added if that package is not installed, or if one of `packages` has native modules, because the
    compression modules are then included anyway.
    """
    from wetware.wasm.python import data_package

    given, installed = list(packages), data_package.wheels()
    named = [installed.get(data_package.package_name_of(each)) for each in given if isinstance(each, str)]
    # Naming it needlessly would give another program, whose imports would have to be preloaded again.
    implied = any(path is not None and data_package.is_native_wheel(path) for path in named)
    return [*given, *([] if implied or COMPRESSION not in installed else [COMPRESSION])]
