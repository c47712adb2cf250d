"""The semaphores behind the locks and queues of `multiprocessing`.

Invariants:

1. A semaphore stays in its process until it is first sent to a child. Packages such as tqdm create locks that
   they never share, also while they are preloaded.
2. From then on the host has its value (`wasm/posix/python/semaphores.py`). A resumed session takes it back.
"""

from __future__ import annotations

import contextlib
import threading
import time
import weakref
from multiprocessing.context import get_spawning_popen
from typing import Final

from wetware.base.guest_protocol.process_calls import Operation
from wetware.guest import host

__all__ = ["SemLock", "record_values", "restore_values"]

_RECURSIVE: Final = 0
_LONGEST_WAIT_SECONDS: Final = 1e9
_shared: Final[weakref.WeakSet[_Counter]] = weakref.WeakSet()


class _Counter:
    """A semaphore's value. `number` identifies it in the host, and is 0 while it is not shared."""

    def __init__(self, value: int, maximum: int, number: int = 0) -> None:
        self.value, self.maximum, self.number = value, maximum, 0
        self._changed = threading.Condition()
        if number:
            self.number = host.control_process(Operation.OPEN_SEMAPHORE, number)

    def __reduce__(self) -> tuple[object, ...]:
        with self._changed:
            if not self.number:
                self.number = host.control_process(Operation.CREATE_SEMAPHORE, self.value, self.maximum)
                _shared.add(self)
                self._changed.notify_all()  # the waiting threads must now wait in the host
        # The parent may drop its reference before the child has started.
        if (launch := get_spawning_popen()) is not None:
            vars(launch).setdefault("semaphores", []).append(self)
        return _Counter, (0, self.maximum, self.number)

    def __del__(self) -> None:
        if self.number:
            with contextlib.suppress(OSError):
                host.control_process(Operation.CLOSE_SEMAPHORE, self.number)

    def get(self) -> int:
        return host.control_process(Operation.SEMAPHORE_VALUE, self.number) if self.number else self.value

    def decrease(self, timeout: float | None) -> bool:
        end = time.monotonic() + min(timeout, _LONGEST_WAIT_SECONDS) if timeout else 0
        if not self.number:
            with self._changed:
                if not self._changed.wait_for(lambda: self.value or self.number, timeout):
                    return False
                if not self.number:
                    self.value -= 1
                    return True
        while True:
            left = -1 if timeout is None else max(0, int((end - time.monotonic()) * 1e9))
            with contextlib.suppress(InterruptedError):
                if (taken := host.control_process(Operation.ACQUIRE, self.number, left)) or not left:
                    return bool(taken)

    def increase(self) -> bool:
        with self._changed:
            if self.number:
                return bool(host.control_process(Operation.RELEASE, self.number))
            if self.value >= self.maximum:
                return False
            self.value += 1
            self._changed.notify()
            return True


class SemLock:
    """The class of the same name in CPython's `_multiprocessing`."""

    SEM_VALUE_MAX = 0x7FFF_FFFF
    name = None  # or `multiprocessing` would start a process that removes leaked names

    def __init__(self, kind: int, value: int, maxvalue: int, name: str, unlink: bool) -> None:
        del name, unlink
        if not 0 <= value <= maxvalue:
            raise ValueError(f"a semaphore's value must be between 0 and {maxvalue}, not {value}")
        self.kind, self.maxvalue, self.handle = kind, maxvalue, _Counter(value, maxvalue)
        self._held = self._owner = 0

    @classmethod
    def _rebuild(cls, handle: _Counter, kind: int, maxvalue: int, _name: None) -> SemLock:
        lock = cls(kind, 0, maxvalue, "", unlink=True)
        lock.handle = handle
        return lock

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        """Decrease the value. Return False if it stayed 0 for `timeout` seconds."""
        is_held = self.kind == _RECURSIVE and self._is_mine()
        if not is_held and not self.handle.decrease(timeout if block else 0):
            return False
        self._held, self._owner = self._held + 1, threading.get_ident()
        return True

    def release(self) -> None:
        """Increase the value."""
        if self.kind == _RECURSIVE and not self._is_mine():
            raise AssertionError("attempt to release recursive lock not owned by thread")
        self._held -= 1  # first, because the next owner may be a thread of this process
        if not (self.kind == _RECURSIVE and self._held) and not self.handle.increase():
            self._held += 1
            raise ValueError("semaphore or lock released too many times")

    __enter__ = acquire

    def __exit__(self, *_error: object) -> None:
        self.release()

    def _count(self) -> int:
        return self._held

    def _is_mine(self) -> bool:
        return self._held > 0 and self._owner == threading.get_ident()

    def _get_value(self) -> int:
        return self.handle.get()

    def _is_zero(self) -> bool:
        return not self.handle.get()

    def _after_fork(self) -> None:
        self._held = 0


def record_values() -> None:
    """Copy the values of shared semaphores from the host, before a snapshot."""
    for counter in _shared:
        counter.value = counter.get()


def restore_values() -> None:
    """Use the recorded values in a resumed session, whose host has no semaphores."""
    while _shared:
        _shared.pop().number = 0
