"""Keeps the files of ended guests open while the embedding program has locks on them (`host_locks.py`).

Invariants:

1. While a guest runs, the files that stay open count towards its limit `descriptors`. Afterwards they are
   kept here, even beyond the end of their node.
2. Only the guests that opened a file before it was known to be locked leave descriptors here
   (`spare_descriptors.py`). Beyond a quarter of the process's descriptors, a lock is released and logged.
"""

from __future__ import annotations

import contextlib
import logging
import os
import resource
import threading
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.files.host_locks import HOST_LOCKS
from wetware.wasm.files.kernel_stat import file_number
from wetware.wasm.files.spare_descriptors import SPARE_DESCRIPTORS

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["DELAYED_CLOSES", "DelayedCloses"]

_log: Final = logging.getLogger(__name__)
_MANY_FILES: Final = 64


def _max_files() -> int:
    return max(_MANY_FILES, resource.getrlimit(resource.RLIMIT_NOFILE)[0] // 4)


class _Group(NamedTuple):
    """One guest's descriptors, and the `file_number` of their files."""

    descriptors: Sequence[int]
    numbers: frozenset[int]


class DelayedCloses:
    """The locked files of guests that have ended. Thread-safe."""

    def __init__(self) -> None:
        self._forget()
        os.register_at_fork(after_in_child=self._forget)

    def _forget(self) -> None:
        self._groups: list[_Group] = []
        self._lock = threading.Lock()

    def add(self, descriptors: Sequence[int]) -> None:
        """Close the host's descriptors, once none of the files is locked."""
        numbers = frozenset(file_number(os.fstat(each)) for each in descriptors)
        self.close_unlocked()
        if HOST_LOCKS.close(descriptors, at_risk=False):
            return
        with self._lock:
            if sum(len(each.descriptors) for each in self._groups) < _max_files():
                self._groups.append(_Group(descriptors, numbers))
                return
        _log.warning(
            "closing a guest's file has released this program's POSIX lock on it, such as that of an SQLite "
            'transaction: raise `ulimit -n`, or use isolation="process"'
        )
        for each in descriptors:
            with contextlib.suppress(OSError):
                os.close(each)

    def close_unlocked(self) -> None:
        """Close the groups and the spare descriptors that are no longer locked."""
        if SPARE_DESCRIPTORS.files:
            SPARE_DESCRIPTORS.close_unlocked()
        if not self._groups:
            return
        with self._lock:
            groups, self._groups = self._groups, []
            at_risk = sum(len(each.descriptors) for each in groups) >= _MANY_FILES
            locked: set[frozenset[int]] = set()  # a check can take long, and most groups have the same file
            for each in groups:
                if each.numbers in locked or not HOST_LOCKS.close(each.descriptors, at_risk=at_risk):
                    locked.add(each.numbers)
                    self._groups.append(each)


DELAYED_CLOSES: Final = DelayedCloses()
