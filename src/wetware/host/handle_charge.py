"""Charges for what capabilities keep of an ended process: its unread output, arguments and objects.

Invariants:

1. The spawner and its account pay, from the exit until the last capability is gone. So passing a handle on
   does not free it.
2. Beyond a payer's first `FREE_BYTES`, the charge counts towards the node's memory and the process's
   `total_memory` budgets. It is never refused, so no output is lost.
3. A guest or a tenant whose charge exceeds its `memory` limit cannot spawn. For this, programs count too once
   the loader has evicted them.

Tested in `tests/host/test_handle_charge.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import weakref
from collections import Counter
from typing import TYPE_CHECKING, Final

from wetware.base.units import format_size
from wetware.errors import LimitError
from wetware.host.buffer_charge import FREE_BYTES, MIN_LIMIT_BYTES

if TYPE_CHECKING:
    from wetware.host.process import Process
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.runtime.program import Program

__all__ = ["HandleCharge", "Payer", "charge_for"]

_MODULE_PROCESS_BYTES: Final = 8 << 10
_COMPONENT_PROCESS_BYTES: Final = 48 << 10


class Payer:
    """The ended processes of one guest or account that are still held. `memory` is its limit, if any."""

    def __init__(self) -> None:
        self.memory: int | None = None
        self.size = 0
        self.programs: Counter[tuple[Program, int]] = Counter()  # with their sizes

    def check_may_spawn(self, loader: Loader) -> None:
        """Raise `LimitError` if the handles keep too much."""
        if self.memory is None or not self.size:
            return
        evicted = [size for each, size in self.programs if loader.get_if_loaded(each.cid) is not each]
        # One program is free, because it alone can be larger than the limit.
        used, allowed = self.size + sum(evicted) - max(evicted, default=0), max(self.memory, MIN_LIMIT_BYTES)
        if used > allowed:
            raise LimitError(
                f"the handles of ended processes keep {format_size(used)} (maximum {format_size(allowed)}); "
                "read their output, release them, or raise the memory limit",
                limit="memory",
                used=used,
                allowed=allowed,
            )


def charge_for(process: Process | None) -> HandleCharge | None:
    """Return the charge that a capability must hold while it refers to `process`."""
    if process is None or not (process.root or process).payers:
        return None
    charge = None if process.handle_charge is None else process.handle_charge()
    if charge is None:
        charge = HandleCharge(process)
        process.handle_charge = weakref.ref(charge)
        if process.reason is not None:
            charge.begin()
    return charge


class HandleCharge:
    """The charge for one process, which ends with the last reference to this object."""

    __slots__ = (
        "__weakref__",
        "_charged",
        "_fixed",
        "_loop",
        "_payers",
        "_process",
        "_program",
        "_root",
        "_size",
    )

    def __init__(self, process: Process) -> None:
        self._fixed = self._size = self._charged = 0
        self._process, self._payers = process, (process.root or process).payers
        self._root = charge_for(process.root)  # a subprocess keeps its sandbox's root

    def begin(self) -> None:
        """Start charging, because the process has ended."""
        process, fiber = self._process, self._process.fiber
        self._loop, program = asyncio.get_running_loop(), fiber.program
        if (snapshot := getattr(program, "state", None)) is not None:
            # Drop the pages of the saved session, once the executor has finished with its program.
            self._loop.call_soon(setattr, fiber, "program", program := snapshot.program)
        self._program = program, process.program_bytes
        texts = sum(map(str.__sizeof__, (process.name, *process.args)))
        objects = _COMPONENT_PROCESS_BYTES if fiber.program.is_component else _MODULE_PROCESS_BYTES
        self._fixed = objects + texts + (0 if fiber.wasi is None else fiber.wasi.held_bytes)
        for payer in self._payers:
            payer.programs[self._program] += 1
        self.measure()

    def measure(self) -> None:
        """Update the charge, because output may have been read."""
        if self._fixed:
            self._resize(self._fixed + sum(log.size for log in self._process.logs if log is not None))

    def _resize(self, size: int) -> None:
        for payer in self._payers:
            payer.size += size - self._size
        charged = min(size, max(0, max(payer.size for payer in self._payers) - FREE_BYTES))
        self._process.executor.memory.force(self._process.fiber.budgets, charged - self._charged)
        self._size, self._charged = size, charged

    def _end(self) -> None:
        self._resize(0)
        for payer in self._payers:
            payer.programs[self._program] -= 1
            if not payer.programs[self._program]:
                del payer.programs[self._program]

    def __del__(self) -> None:
        # Later, because a garbage collection can run on any thread, and while the node's memory is locked.
        if self._fixed:
            self._process.handle_charge = None
            if asyncio._get_running_loop() is self._loop:  # noqa: SLF001 - documented
                self._loop.call_soon(self._end)  # which saves three system calls
                return
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._end)
