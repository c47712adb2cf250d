"""Charges for the copy of its last save that the node keeps while a sandbox runs, as the base of the next."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from wetware.wasm.python.resumed import initial_files
from wetware.wasm.runtime.fiber import Fiber

if TYPE_CHECKING:
    from wetware.host.process import Process
    from wetware.sandbox.snapshots.session_store import LoadedSession
    from wetware.wasm.files.saved_files import SavedNode

__all__ = ["SaveCharge"]


class SaveCharge:
    """The charge to the node and to the budgets of one process. Use it only on the event loop."""

    def __init__(self, process: Process) -> None:
        self._memory, self._guest = process.executor.memory, process.fiber
        self._budgets = process.fiber.budgets
        self._first = self._last = initial_files(process.fiber.program).nodes  # the store charges for these
        self._file_bytes = self._charged = 0

    def update(self, saved: LoadedSession) -> bool:
        """Charge for a snapshot instead of the previous one. Return False if only a part of it fits."""
        old, self._last = self._last, saved.files.nodes
        self._file_bytes += self._added_bytes(old, self._last) - self._added_bytes(self._last, old)
        size = max(0, self._file_bytes - (0 if isinstance(self._guest, Fiber) else self._guest._mirror_bytes))  # noqa: SLF001 - paid
        for file in {run.file for run in saved.state.image.runs} if saved.state else ():
            status = os.fstat(file.descriptor)
            size += 0 if status.st_nlink else status.st_size  # a file with a name is in the blob store
        self.release()
        free = [each.memory - each.held for each in self._budgets if each.memory is not None]
        free.append(self._memory.allowed - self._memory.committed)
        self._charged = max(0, min(size, min(free) // 2))  # with all of it, a save would end the process
        self._memory.force(self._budgets, self._charged)
        return self._charged == size

    def _added_bytes(self, old: dict[int, SavedNode], new: dict[int, SavedNode]) -> int:
        first = self._first
        return sum(node.weight for at, node in new.items() if old.get(at) is not node is not first.get(at))

    def release(self) -> None:
        self._memory.force(self._budgets, -self._charged)
        self._charged = 0
