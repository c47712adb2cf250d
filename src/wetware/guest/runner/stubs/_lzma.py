"""A stub for the C layer of `lzma`. The constants are those of liblzma."""

from __future__ import annotations

from typing import Any

from wetware.base.distribution.package_extras import extra_advice

_UNSUPPORTED_MESSAGE = (
    "a guest has no xz (LZMA): use gzip or zlib, or add the package wetware-compression "
    f"of the extra `data` ({extra_advice('data')})"
)

FORMAT_AUTO, FORMAT_XZ, FORMAT_ALONE, FORMAT_RAW = range(4)
CHECK_NONE, CHECK_CRC32, CHECK_CRC64, CHECK_SHA256, CHECK_ID_MAX, CHECK_UNKNOWN = 0, 1, 4, 10, 15, 16
FILTER_LZMA1, FILTER_LZMA2, FILTER_DELTA = 0x4000_0000_0000_0001, 0x21, 3
FILTER_X86, FILTER_POWERPC, FILTER_IA64, FILTER_ARM, FILTER_ARMTHUMB, FILTER_SPARC = range(4, 10)
MF_HC3, MF_HC4, MF_BT2, MF_BT3, MF_BT4 = 3, 4, 18, 19, 20
MODE_FAST, MODE_NORMAL = 1, 2
PRESET_DEFAULT, PRESET_EXTREME = 6, 1 << 31


class LZMAError(Exception):
    """The exception that the `lzma` module raises."""


class LZMACompressor:
    """A compressor stub that fails on creation, before anything is written."""

    def __init__(self, *_arguments: Any, **_options: Any) -> None:
        raise LZMAError(_UNSUPPORTED_MESSAGE)


class LZMADecompressor:
    """A decompressor stub that fails when it first receives data."""

    check = CHECK_UNKNOWN
    eof = False
    needs_input = True
    unused_data = b""

    def __init__(self, *_arguments: Any, **_options: Any) -> None:
        pass

    def decompress(self, _data: bytes, _max_length: int = -1) -> bytes:
        raise LZMAError(_UNSUPPORTED_MESSAGE)


def is_check_supported(_check: int) -> bool:
    """Return False: no integrity check is supported."""
    return False


def _encode_filter_properties(_properties: Any) -> bytes:
    raise LZMAError(_UNSUPPORTED_MESSAGE)


def _decode_filter_properties(_filter: int, _properties: bytes) -> Any:
    raise LZMAError(_UNSUPPORTED_MESSAGE)
