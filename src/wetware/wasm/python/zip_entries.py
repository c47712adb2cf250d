"""Reads an entry of an untrusted zip archive without unpacking more than the entry declares."""

from __future__ import annotations

import copy
import struct
import zipfile
import zlib
from typing import Final

__all__ = ["read_entry"]

_LZMA_HEADER: Final = struct.Struct("<4xBI")  # version and size of the properties, `lc`/`lp`/`pb`, dictionary
_MIN_LZMA_DICTIONARY_BYTES: Final = 4096


def read_entry(archive: zipfile.ZipFile, entry: zipfile.ZipInfo) -> bytes:
    """Return an entry's content. Raises the errors of `zipfile` and of the decompressors."""
    if entry.compress_type not in (zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA):
        with archive.open(entry) as file:
            return file.read(entry.file_size + 1)  # one more, so that `zipfile` reaches its checksum
    # For these two methods, `zipfile` ignores the size of a read, so a kilobyte could unpack to a gigabyte.
    stored = copy.copy(entry)
    stored.compress_type, stored.file_size = zipfile.ZIP_STORED, entry.compress_size
    del stored.CRC  # it belongs to the unpacked bytes
    with archive.open(stored) as file:
        packed = file.read()
    if entry.compress_type == zipfile.ZIP_BZIP2:
        import bz2

        decompressor = bz2.BZ2Decompressor()
        content = decompressor.decompress(packed, entry.file_size + 1)
        # A block of 900 kB is decoded even for one byte, so many short entries would otherwise take minutes.
        if len(content) > entry.file_size:
            raise zipfile.BadZipFile(f"{entry.filename[:80]!r} is larger than its declared size")
    else:
        content = _unpack_lzma(packed, entry.file_size)
    if zlib.crc32(content) != entry.CRC:
        raise zipfile.BadZipFile(f"the checksum of {entry.filename[:80]!r} is wrong")
    return content


def _unpack_lzma(packed: bytes, size: int) -> bytes:
    import lzma

    properties, dictionary = _LZMA_HEADER.unpack_from(packed)
    settings = {
        "id": lzma.FILTER_LZMA1,
        "dict_size": max(min(dictionary, size), _MIN_LZMA_DICTIONARY_BYTES),  # no match reaches further back
        "lc": properties % 9,
        "lp": properties // 9 % 5,
        "pb": properties // 45,
    }
    decompressor = lzma.LZMADecompressor(lzma.FORMAT_RAW, filters=[settings])
    return decompressor.decompress(packed[_LZMA_HEADER.size :], size)
