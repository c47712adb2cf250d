"""A stub for the C layer of `bz2`."""

from __future__ import annotations

from io import UnsupportedOperation  # an OSError, like the error for corrupt data

from wetware.base.distribution.package_extras import extra_advice

__all__ = ["BZ2Compressor", "BZ2Decompressor"]

_UNSUPPORTED_MESSAGE = (
    "a guest has no bzip2: use gzip or zlib, or add the package wetware-compression "
    f"of the extra `data` ({extra_advice('data')})"
)


class BZ2Compressor:
    """A compressor stub that fails on creation, before anything is written."""

    def __init__(self, _compresslevel: int = 9) -> None:
        raise UnsupportedOperation(_UNSUPPORTED_MESSAGE)


class BZ2Decompressor:
    """A decompressor stub that fails when it first receives data."""

    eof = False
    needs_input = True
    unused_data = b""

    def decompress(self, _data: bytes, _max_length: int = -1) -> bytes:
        raise UnsupportedOperation(_UNSUPPORTED_MESSAGE)
