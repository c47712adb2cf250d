"""The semaphores that the Python processes of a sandbox share, for `multiprocessing`.

Invariants:

1. A semaphore exists while a process has it open. Each such process pays for it.
2. Callers hold the sandbox's lock.
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, Final
from weakref import WeakSet, WeakValueDictionary

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FileError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.wasm.runtime.caller import Caller

__all__ = ["OpenSemaphores"]

_SEMAPHORE_BYTES: Final = 2048
_MAX_VALUE: Final = 0x7FFF_FFFF


class _Semaphore:
    def __init__(self, value: int, maximum: int) -> None:
        self.value, self.maximum = value, maximum
        self.waiting: WeakSet[OpenSemaphores] = WeakSet()


class OpenSemaphores:
    """The semaphores of one process. `root` has those of the sandbox's first process. Raises `FileError`."""

    def __init__(self, caller: Caller, root: OpenSemaphores | None) -> None:
        self.caller = caller
        self.existing: WeakValueDictionary[int, _Semaphore] = root.existing if root else WeakValueDictionary()
        self.numbers: Iterator[int] = root.numbers if root else count(1)
        self._open: dict[int, tuple[_Semaphore, int]] = {}  # with the number of times that it is open

    def create(self, value: int, maximum: int) -> int:
        """Create and open a semaphore, and return its number."""
        if not 0 <= value <= maximum <= _MAX_VALUE:
            raise FileError(abi.EINVAL)
        self.existing[number := next(self.numbers)] = _kept = _Semaphore(value, maximum)
        return self.open(number)

    def open(self, number: int) -> int:
        if (semaphore := self.existing.get(number)) is None:
            raise FileError(abi.ENOENT)
        if not self.caller.handles.memory.hold(OpenSemaphores, (len(self._open) + 1) * _SEMAPHORE_BYTES):
            raise FileError(abi.ENOMEM)
        self._open[number] = semaphore, self._open.get(number, (None, 0))[1] + 1
        return number

    def close(self, number: int) -> int:
        semaphore, times = self._get(number), self._open.pop(number)[1]
        if times > 1:
            self._open[number] = semaphore, times - 1
        else:
            semaphore.waiting.discard(self)
        return 0

    def _get(self, number: int) -> _Semaphore:
        if number not in self._open:
            raise FileError(abi.EINVAL)
        return self._open[number][0]

    def value(self, number: int) -> int:
        return self._get(number).value

    def acquire(self, number: int) -> bool:
        """Decrease the value. If it is 0, return False, and wake the process at the next release."""
        if not (semaphore := self._get(number)).value:
            semaphore.waiting.add(self)
            return False
        semaphore.value -= 1
        return True

    def release(self, number: int) -> int:
        """Increase the value, and return 1; or return 0 if it is at its maximum."""
        if (semaphore := self._get(number)).value == semaphore.maximum:
            return 0
        semaphore.value += 1
        for each in semaphore.waiting:
            each.caller.wake()
        semaphore.waiting.clear()
        return 1
