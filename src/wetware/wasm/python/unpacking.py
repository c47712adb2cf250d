"""Unpacks the archives that a node is asked to load.

The compiler process validates an archive and inflates its compressed files. For the others it returns only
their positions, so the cached result is small. The node itself reads only archives that are certain to be
cheap, such as those of snippets and scripts.
"""

from __future__ import annotations

import asyncio
import io
import re
import struct
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.wasm.python.bundle import MAX_BUNDLE_BYTES, MAX_FILES, BundleError, unbundle

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.compiling.compiler import Compiler

__all__ = ["unpack", "unpacked_bytes"]

MAX_INLINE_ARCHIVE_BYTES: Final = 4 << 20
MAX_INLINE_FILES: Final = 500

_ENTRY_BYTES: Final = 400
"""The approximate memory for one file or folder, apart from its name and content."""
_DIRECTORY_ENTRY: Final = b"PK\1\2"
_COSTLY_ENTRY: Final = re.compile(_DIRECTORY_ENTRY + rb"(?!.{6}\0\0.{18}\0\0)", re.DOTALL)
"""An entry that is compressed, or has extra fields, which `zipfile` parses in quadratic time."""
_LOCAL_HEADER: Final = struct.Struct("<26xHH")  # it ends with the lengths of the name and the extra fields


async def unpack(compiler: Compiler, cid: Cid, source: bytes) -> dict[str, bytes]:
    """Return an archive's files. Raises the errors of `unbundle` and `Compiler.call`."""
    # The signatures are searched for, because the count that an archive declares may be false.
    if (
        len(source) <= MAX_INLINE_ARCHIVE_BYTES
        and source.count(_DIRECTORY_ENTRY) <= MAX_INLINE_FILES
        and not _COSTLY_ENTRY.search(source)
    ):
        return await asyncio.to_thread(unbundle, source)
    index = await compiler.call(partial(_index_archive, source), cache_as=cid)
    whole = range(len(source))
    if sum(len(whole[each]) for each in index.values() if isinstance(each, slice)) > MAX_BUNDLE_BYTES:
        raise BundleError(f"the archive unpacks to more than {MAX_BUNDLE_BYTES} bytes; make it smaller")
    return await asyncio.to_thread(
        lambda: {name: source[each] if isinstance(each, slice) else each for name, each in index.items()}
    )


def _index_archive(source: bytes) -> dict[str, bytes | slice]:
    """Return each file's position in the archive, or its content if it is compressed."""
    import zipfile

    files = unbundle(source)
    index: dict[str, bytes | slice] = {}
    with zipfile.ZipFile(io.BytesIO(source)) as archive:
        for name, content in files.items():
            header = archive.getinfo(name).header_offset
            start = header + _LOCAL_HEADER.size + sum(_LOCAL_HEADER.unpack_from(source, header))
            index[name] = slice(start, start + len(content)) if source.startswith(content, start) else content
    return index


def unpacked_bytes(files: Mapping[str, bytes]) -> int:
    """Estimate the memory of a program's files and folders, which a small archive can make large."""
    folders = min(sum(path.count("/") + 1 for path in {name.rpartition("/")[0] for name in files}), MAX_FILES)
    return sum(map(len, files)) + sum(map(len, files.values())) + (len(files) + folders) * _ENTRY_BYTES
