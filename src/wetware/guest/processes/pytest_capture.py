"""Spares pytest's capture of output most of its host calls, which would take longer than a short test."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, BinaryIO, Final, Protocol

from wetware.guest.processes import descriptors

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType

__all__ = ["patch_capture"]

_pread: Final = os.pread


class _Capture(Protocol):
    EMPTY_BUFFER: str | bytes
    tmpfile: BinaryIO


class _Os:
    """`os` for pytest, which switches each standard stream between two files of its own."""

    def __getattr__(self, name: str) -> object:
        return getattr(os, name)

    def dup2(self, fd: int, fd2: int) -> int:
        return fd2 if descriptors.switch_standard_stream(fd, fd2) else os.dup2(fd, fd2)


def _skip_if_empty(snap: Callable[[_Capture], str | bytes]) -> Callable[[_Capture], str | bytes]:
    def snap_unless_empty(capture: _Capture) -> str | bytes:
        capture.tmpfile.flush()
        return snap(capture) if _pread(capture.tmpfile.fileno(), 1, 0) else capture.EMPTY_BUFFER

    return snap_unless_empty


def patch_capture(module: ModuleType) -> None:
    """Patch `_pytest.capture` in a subprocess."""
    vars(module)["os"] = _Os()
    for kind in (module.FDCapture, module.FDCaptureBinary):
        kind.snap = _skip_if_empty(kind.snap)
