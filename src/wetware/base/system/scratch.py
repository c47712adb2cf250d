"""Temporary files that are held in memory if the system supports it, so a full disk does not matter."""

from __future__ import annotations

import contextlib
import os
import tempfile
from pathlib import Path
from typing import IO, TYPE_CHECKING

from wetware.base.system.linux import memfd_create
from wetware.base.system.private_paths import scratch_folder

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["scratch_file", "scratch_path"]


def scratch_file() -> IO[bytes]:
    """Return an anonymous open file, which is deleted when it is closed.

    Raises:
        OSError: neither an in-memory file nor a temporary file can be created.
    """
    with contextlib.suppress(OSError):
        return os.fdopen(memfd_create("wetware"), "w+b")
    return tempfile.TemporaryFile()


@contextlib.contextmanager
def scratch_path() -> Iterator[Path]:
    """Like `scratch_file`, but yield a path that this process can open.

    Raises:
        OSError: as for `scratch_file`.
    """
    with contextlib.ExitStack() as cleanup:
        path = None
        with contextlib.suppress(OSError):
            file = cleanup.enter_context(os.fdopen(memfd_create("wetware"), "w+b"))
            path = Path(f"/proc/self/fd/{file.fileno()}")
        if path is not None and path.exists():
            yield path
            return
        yield Path(cleanup.enter_context(scratch_folder())) / "file"
