"""The C layer of `multiprocessing`."""

from __future__ import annotations

from wetware.guest.multiprocess.semaphores import SemLock

__all__ = ["SemLock", "flags", "sem_unlink"]

flags: dict[str, int] = {}


def sem_unlink(_name: str) -> None:
    """Do nothing: a semaphore has no name, and ends with its last user."""
