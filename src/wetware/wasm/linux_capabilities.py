"""Reads and changes the Linux capabilities of the calling thread. The threads that it starts inherit them."""

from __future__ import annotations

import ctypes
import os
import struct
from typing import Final

__all__ = ["CapabilitySets", "read_capabilities", "set_capabilities"]

CapabilitySets = tuple[int, ...]
"""Six bit masks: the effective, permitted and inheritable capabilities below 32, and then the others."""

_HEADER: Final = struct.pack("Ii", 0x2008_0522, 0)  # version 3, this thread
_SETS: Final = struct.Struct("6I")
_libc: Final = ctypes.PyDLL(None, use_errno=True)  # releasing the GIL would cost more than these calls
_capget, _capset = _libc.capget, _libc.capset


def read_capabilities() -> CapabilitySets:
    """Return this thread's capabilities. Raises `OSError`."""
    if _capget(_HEADER, sets := ctypes.create_string_buffer(_SETS.size)):
        raise _last_error()
    return _SETS.unpack(sets.raw)


def set_capabilities(sets: CapabilitySets) -> None:
    """Replace this thread's capabilities. Raises `OSError`."""
    if _capset(_HEADER, _SETS.pack(*sets)):
        raise _last_error()


def _last_error() -> OSError:
    return OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
