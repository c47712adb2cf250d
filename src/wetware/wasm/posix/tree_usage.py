"""Applies the `memory` and `cpu` limits of a sandbox's root to all its processes together.

A subprocess counts with its private memory, as it does for the node (`node_memory.py`), so Python children
pay only for the part of the interpreter's image that they modify. Files and pipes are charged to the root.
"""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Final, cast

from wetware.base.units import format_size
from wetware.errors import LimitError
from wetware.process.reasons import Limit

if TYPE_CHECKING:
    from wetware.wasm.posix.command_program import CommandProgram
    from wetware.wasm.runtime.fiber import Fiber
    from wetware.wasm.runtime.program import Program

__all__ = ["TreeUsage"]

_COMMAND_RESERVE_BYTES: Final = 16 << 20
"""The memory that files leave for a shell and a few tools."""


class _Share:
    """A subprocess's charge: its tables and instances, and at least the memory with which it starts."""

    __slots__ = ("fixed", "initial", "size")

    def __init__(self, total: int, initial: int) -> None:
        self.size, self.initial, self.fixed = total, initial, total - initial

    def growth(self, private_bytes: int) -> int:
        return self.fixed + max(self.initial, private_bytes) - self.size


class TreeUsage:
    """The memory and CPU time of a sandbox. Thread-safe.

    Attributes:
        subprocess_bytes: The memory of the live subprocesses.
    """

    def __init__(self, root: Fiber) -> None:
        self._root: Final = root
        self._lock = threading.RLock()  # not the sandbox's, or growing a memory would wait for file I/O
        self._shares: dict[Fiber, _Share] = {}
        self._code_bytes: dict[Program, int] = {}
        self._is_closed = False
        self.subprocess_bytes = 0

    @property
    def free_bytes(self) -> int:
        """The memory that the sandbox may still take."""
        return self._root.max_memory - self._root.memory_bytes - self.subprocess_bytes

    def has_room_for_files(self, used: int, more: int) -> bool:
        """Return whether files may grow. Small ones leave less, because removing them would not help."""
        return self.free_bytes - more >= min(_COMMAND_RESERVE_BYTES, used + more)

    def refusal(self, size: int) -> LimitError:
        """Return the error for a new process that needs `size` bytes, which do not fit."""
        allowed = self._root.limits.memory
        return LimitError(
            f"another process needs {format_size(size)}, and the sandbox has reached its memory limit of "
            f"{format_size(allowed)}; end some processes, remove files, or raise the limit",
            limit="memory",
            used=allowed - self.free_bytes + size,
            allowed=allowed,
        )

    def add(self, fiber: Fiber, *, with_code: bool = False) -> None:
        """Reserve a subprocess's initial memory, and its native code once. Raises `LimitError`."""
        share = _Share(*fiber.program.initial_memory_charge(fiber.limits.memory))
        with self._lock:
            is_first = with_code and fiber.program not in self._code_bytes
            code = cast("CommandProgram", fiber.program).module.native_bytes if is_first else 0
            if share.size + code > self.free_bytes:
                raise self.refusal(share.size + code)
            if is_first:
                self._code_bytes[fiber.program] = code
            self._shares[fiber] = share
            self.subprocess_bytes += share.size + code

    def remove(self, fiber: Fiber) -> None:
        """Release the memory of a subprocess, if it is still counted."""
        with self._lock:
            if (share := self._shares.pop(fiber, None)) is not None:
                self.subprocess_bytes -= share.size
            program = fiber.program
            if program in self._code_bytes and not any(each.program is program for each in self._shares):
                self.subprocess_bytes -= self._code_bytes.pop(program)

    def charge_memory(self, fiber: Fiber, more: int) -> bool:
        """Implement `Fiber.charge_memory` for a process of the sandbox."""
        with self._lock:
            if self._is_closed:  # the node would never release a charge to a root that has ended
                return more <= 0
            share = self._shares.get(fiber)
            growth = more if share is None else share.growth(fiber.private_memory_bytes() + more)
            if more > 0 and growth > max(0, self.free_bytes):
                fiber.refused_memory = True
                return False
            is_granted = fiber.charge_own_memory(more)
            self.recount(fiber)
            return is_granted

    def recount(self, fiber: Fiber) -> Limit | None:
        """Charge the pages that a subprocess has modified. Return the memory limit if they exceed it."""
        with self._lock:
            if (share := self._shares.get(fiber)) is None:
                return None
            growth = share.growth(fiber.private_memory_bytes())
            share.size += growth
            self.subprocess_bytes += growth
            return Limit("memory", None, fiber.limits.memory) if growth > 0 > self.free_bytes else None

    def charge_cpu(self, nanoseconds: int) -> Limit | None:
        """Add CPU time of a subprocess. Return the CPU limit if the sandbox has exceeded it."""
        root = self._root
        with self._lock:
            root.subprocess_ns += nanoseconds
        used, allowed = (root.cpu_ns + root.subprocess_ns) / 1e9, root.limits.cpu
        return Limit("cpu", used, allowed) if allowed is not None and used > allowed else None

    def close(self) -> None:
        """Refuse all further memory, because the root has ended."""
        with self._lock:
            self._is_closed = True
