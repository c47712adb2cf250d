"""A stub for the C layer of `multiprocessing.shared_memory`, which other parts of the package import."""

from __future__ import annotations

import errno
from typing import NoReturn

__all__ = ["shm_open", "shm_unlink"]


def shm_open(*_arguments: object, **_named: object) -> NoReturn:
    """Fail, because each process has its own memory."""
    raise OSError(errno.ENOTSUP, "guests cannot share memory: use a file, a Queue or multiprocessing.Array")


shm_unlink = shm_open
