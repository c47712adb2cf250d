"""A stub for the C layer of `multiprocessing`. A guest cannot fork, so it has no inter-process locks."""

from __future__ import annotations

import warnings

__all__ = ["SemLock", "sem_unlink"]

_UNSUPPORTED_MESSAGE = (
    "a guest has no operating-system processes or inter-process locks: use threading or queue"
)

# joblib tries to create a lock on import. Otherwise every program that imports scikit-learn would print this.
warnings.filterwarnings("ignore", f"{_UNSUPPORTED_MESSAGE}.  joblib will operate in serial mode")


class SemLock:
    """A lock stub that fails on creation."""

    SEM_VALUE_MAX = 0x7FFF_FFFF

    def __init__(self, *_arguments: object, **_named: object) -> None:
        raise OSError(_UNSUPPORTED_MESSAGE)


def sem_unlink(_name: str) -> None:
    """Fail, because there are no semaphores."""
    raise OSError(_UNSUPPORTED_MESSAGE)
