"""The names by which a guest opens the native modules that pip has installed, and the host has linked."""

from __future__ import annotations

import zlib

__all__ = ["exact_library_name"]


def exact_library_name(name: str, content: bytes) -> str:
    """Return the name by which `dlopen` finds a library only if it was linked with this content.

    After an upgrade, a package's new Python files would otherwise get its old native module. The checksum
    guards against accidents, and is not a security check.
    """
    return f"{name}#{len(content):x}-{zlib.crc32(content):08x}"
