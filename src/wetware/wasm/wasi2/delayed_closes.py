"""Keeps the files of ended guests open while the embedding program has locks on them (`host_locks.py`).

Invariants:

1. While a guest runs, the files that stay open count towards its limit `descriptors`. Afterwards they are
   kept here, even beyond the end of their node.
2. Once `MAX_DELAYED_FILES` are kept, no guest can open one of those files again until it is unlocked. That
   bounds their number without releasing a lock.
"""

from __future__ import annotations

import logging
import os
import threading
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.wasi import abi
from wetware.wasm.wasi2.file_types import FileError
from wetware.wasm.wasi2.host_locks import HOST_LOCKS
from wetware.wasm.wasi2.kernel_stat import file_number

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

__all__ = ["DELAYED_CLOSES", "DelayedCloses"]

_log: Final = logging.getLogger(__name__)
MAX_DELAYED_FILES: Final = 64


class _Group(NamedTuple):
    """One guest's descriptors, the `file_number` of their files, and the function that closes its store."""

    descriptors: Sequence[int]
    numbers: frozenset[int]
    close_store: Callable[[], None]


class DelayedCloses:
    """The locked files of guests that have ended. Thread-safe.

    Attributes:
        is_full: Whether each open of a regular file needs `check_openable`.
    """

    def __init__(self) -> None:
        self.is_full = self._has_warned = False
        self._groups: list[_Group] = []
        self._lock = threading.Lock()
        os.register_at_fork(after_in_child=self._forget)

    def _forget(self) -> None:
        self.is_full, self._groups, self._lock = False, [], threading.Lock()

    def add(self, descriptors: Sequence[int], close_store: Callable[[], None]) -> None:
        """Close the host's descriptors and call `close_store`, once none of the files is locked."""
        numbers = frozenset(file_number(os.fstat(each)) for each in descriptors)
        with self._lock:
            self._groups.append(_Group(descriptors, numbers, close_store))
        self.close_unlocked()

    def close_unlocked(self) -> None:
        """Close the groups that are no longer locked."""
        with self._lock:
            groups, self._groups = self._groups, []
            at_risk = sum(len(each.descriptors) for each in groups) >= MAX_DELAYED_FILES
            locked: set[frozenset[int]] = set()  # a check can take long, and most groups have the same file
            for each in groups:
                if each.numbers in locked or not HOST_LOCKS.close(
                    each.descriptors, each.close_store, at_risk=at_risk
                ):
                    locked.add(each.numbers)
                    self._groups.append(each)
            self.is_full = sum(len(each.descriptors) for each in self._groups) >= MAX_DELAYED_FILES
            self._has_warned &= self.is_full

    def check_openable(self, number: int, path: str) -> None:
        """Raise `FileError` if the file with a `file_number` is kept open too often (invariant 2)."""
        if self._keeps(number):
            self.close_unlocked()
        if self.is_full and self._keeps(number):
            if not self._has_warned:
                self._has_warned = True
                _log.warning(
                    "guests cannot open %.200r any more, because closing it would release this program's "
                    "POSIX lock, such as that of an SQLite connection: release the lock, or use "
                    'isolation="process"',
                    path,
                )
            raise FileError(abi.EMFILE)

    def _keeps(self, number: int) -> bool:
        with self._lock:
            return any(number in each.numbers for each in self._groups)


DELAYED_CLOSES: Final = DelayedCloses()
