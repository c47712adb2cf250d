"""Charges a process for the objects that it keeps alive in the host: handles, buffers and listings.

The first `FREE_BYTES` are not counted, so that a process that has filled its memory can still open a file or
print an error. A subprocess pays for a smaller reserve instead (`allowances.py`).
In-memory files are counted from their first byte (`files/file_tree.py`).
"""

from __future__ import annotations

from typing import Final, Protocol

from wetware.process.reasons import Limit
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.limits import Limits
from wetware.wasm.memory.allowances import PREPAID_HOST_BYTES

__all__ = ["FREE_BYTES", "HostMemory"]

FREE_BYTES: Final = 1 << 20


class _Process(Protocol):
    limits: Limits

    def charge_memory(self, more: int) -> bool: ...


class HostMemory:
    """The bytes that the host keeps for one process, by holder. Only the thread that runs it may use this."""

    __slots__ = ("_held", "_is_subprocess", "_process", "_total")

    def __init__(self, process: _Process | None = None, *, is_subprocess: bool = False) -> None:
        self._is_subprocess = is_subprocess
        self._process = process
        self._held: dict[object, int] = {}
        self._total = 0

    def hold(self, holder: object, size: int) -> bool:
        """Set the bytes that `holder` keeps; 0 releases them. Return False if a limit refuses them."""
        total = self._total + size - self._held.get(holder, 0)
        covered = PREPAID_HOST_BYTES if self._is_subprocess else FREE_BYTES
        more = max(total, covered) - max(self._total, covered)
        if more and self._process is not None and not self._process.charge_memory(more):
            return False
        self._total = total
        if size:
            self._held[holder] = size
        else:
            self._held.pop(holder, None)
        return True

    def require(self, holder: object, size: int, what: str) -> None:
        """Raise the charge for `holder` to at least `size`, in a call that has no way to report a refusal.

        Raises `EndOfProcess`, with `what` in its message, if a limit refuses that.
        """
        if size > self._held.get(holder, 0) and not self.hold(holder, size):
            assert self._process is not None
            raise EndOfProcess(
                Limit("memory", None, self._process.limits.memory, f"was ended for its {what}")
            )

    @property
    def is_closed(self) -> bool:
        return self._process is None

    def close(self) -> None:
        """Stop counting, because the process has ended."""
        self._process = None
        self._held.clear()
