"""Reads and changes the Linux capabilities of the calling thread. The threads that it starts inherit them."""

from __future__ import annotations

import ctypes
import os
import struct
from typing import Final

__all__ = ["CapabilitySets", "forbid_new_privileges", "read_capabilities", "set_capabilities"]

CapabilitySets = tuple[int, ...]
"""Six bit masks: the effective, permitted and inheritable capabilities below 32, and then the others."""

_HEADER: Final = struct.pack("Ii", 0x2008_0522, 0)  # version 3, this thread
_PR_SET_NO_NEW_PRIVS: Final = 38
_SETS: Final = struct.Struct("6I")
_libc: Final = ctypes.PyDLL(None, use_errno=True)  # releasing the GIL would cost more than these calls
_capget, _capset, _prctl = _libc.capget, _libc.capset, _libc.prctl


def read_capabilities() -> CapabilitySets:
    """Return this thread's capabilities. Raises `OSError`."""
    if _capget(_HEADER, sets := ctypes.create_string_buffer(_SETS.size)):
        raise _last_error()
    return _SETS.unpack(sets.raw)


def set_capabilities(sets: CapabilitySets) -> None:
    """Replace this thread's capabilities. Raises `OSError`."""
    if _capset(_HEADER, _SETS.pack(*sets)):
        raise _last_error()


def forbid_new_privileges() -> None:
    """Set `no_new_privs`, which Landlock and seccomp require. Raises `OSError`."""
    if _prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0):
        raise _last_error()


def _last_error() -> OSError:
    return OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
