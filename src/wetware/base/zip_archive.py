"""Writes reproducible zip archives, in hosts and in guests."""

from __future__ import annotations

import io
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["zip_archive"]

_ZIP_EPOCH: Final = (1980, 1, 1, 0, 0, 0)
_ZIP_SYSTEM_UNIX: Final = 3  # the creator system recorded in every archive, on any host


def zip_archive(files: Mapping[str, bytes]) -> bytes:
    """Return an uncompressed archive whose bytes depend only on the files' names and contents."""
    import zipfile

    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", zipfile.ZIP_STORED) as archive:
        for name in sorted(files):
            entry = zipfile.ZipInfo(name, _ZIP_EPOCH)
            entry.create_system = _ZIP_SYSTEM_UNIX
            archive.writestr(entry, files[name])
    return out.getvalue()
