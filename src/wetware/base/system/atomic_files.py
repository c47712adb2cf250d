"""Replaces files atomically, so that no reader sees one incomplete, and a failure leaves the old content.

Nothing is synced to the disk. `secret_files.py` writes files that must survive a power failure.
"""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["atomic_file", "write_atomically"]


@contextlib.contextmanager
def atomic_file(path: Path, *, mode: int | None = None) -> Iterator[BinaryIO]:
    """Yield a new file, which replaces `path` if the block succeeds. Raises `OSError`.

    Without a `mode`, only the owner has access to it.
    """
    import tempfile  # imported lazily: it is slow to load, and most runs write nothing

    descriptor, draft = tempfile.mkstemp(dir=path.parent, prefix=".new-")
    try:
        with os.fdopen(descriptor, "wb") as file:
            if mode is not None:
                os.fchmod(descriptor, mode)
            yield file
        Path(draft).replace(path)
    finally:
        Path(draft).unlink(missing_ok=True)


def write_atomically(path: Path, content: bytes | bytearray, *, mode: int | None = None) -> None:
    """Write `content` through `atomic_file`. Raises `OSError`."""
    with atomic_file(path, mode=mode) as file:
        file.write(content)
