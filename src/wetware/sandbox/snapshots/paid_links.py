"""Links new native modules into the snapshot of a running process, which pays for that.

Invariants:

1. While snapshots wait for the compiler, each file of their pages is charged once.
2. The process that continues from a snapshot pays for it, and for the larger interpreter. The link is refused
   unless that fits besides all that the running process has, because its successor may write the same pages.
3. A process's link that has failed is not tried again for the same modules.

Tests: `tests/sandbox/test_added_modules.py`.
"""

from __future__ import annotations

import os
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final, cast
from weakref import WeakKeyDictionary

from wetware.base.units import format_size
from wetware.errors import LimitError
from wetware.host.subprocesses import paid_by
from wetware.process.budget import TOTAL_MEMORY_LIMIT_NAME
from wetware.wasm.isolation.code import charge_until_freed
from wetware.wasm.loading.added_modules import with_new_modules
from wetware.wasm.python.linked_interpreter import linked_bytes
from wetware.wasm.python.resumed import ResumedProgram

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.host.process import Process
    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.memory.dirty_pages import OwnedFile
    from wetware.wasm.python.resumed import ProcessSnapshot

__all__ = ["link_and_charge"]

_waiting_files: Final[set[OwnedFile]] = set()
_failures: Final[WeakKeyDictionary[Process, dict[Cid, str]]] = WeakKeyDictionary()


async def link_and_charge(
    loader: Loader, root: Process, state: ProcessSnapshot
) -> tuple[ProcessSnapshot, ProcessSnapshot] | None:
    """Return a snapshot without and with the modules that it lacks, or None if it lacks none.

    Both have their `private_bytes`. Raises `WetwareError`.
    """
    memory = root.executor.memory
    budgets = root.fiber.budgets
    link = partial(with_new_modules, loader, state, root.fiber.limits, _failures.setdefault(root, {}))
    files = _page_files(state) - _waiting_files
    copied = _bytes_in_memory(files)
    _waiting_files.update(files)
    memory.force(budgets, copied)  # the snapshot may wait for the compiler for minutes
    try:
        linked = await paid_by(root, loader.compiler.turns.run(link, is_session=True))
    finally:
        memory.force(budgets, -copied)
        _waiting_files.difference_update(files)
    if linked is None:
        return None
    runner = linked.program.runner
    source = cast("OwnedFile", runner.parts.source)
    size = _bytes_in_memory({source, *_page_files(linked)}) + linked_bytes(runner, 0)
    _check_room(root, size)
    charge_until_freed(memory, source, _bytes_in_memory([source]))  # forks and clients can keep it longer
    unlinked = replace(state, private_bytes=max(_bytes_in_memory(_page_files(state)), _private_bytes(root)))
    return unlinked, replace(linked, private_bytes=size)


def _page_files(state: ProcessSnapshot) -> set[OwnedFile]:
    return {run.file for run in state.image.runs}


def _bytes_in_memory(files: Iterable[OwnedFile]) -> int:
    """Return the size of those files that have no name. The others are in the blob store."""
    statuses = (os.fstat(file.descriptor) for file in files)
    return sum(each.st_size for each in statuses if not each.st_nlink)


def _private_bytes(root: Process) -> int:
    program = root.fiber.program
    return program.state.private_bytes if isinstance(program, ResumedProgram) else 0


def _check_room(root: Process, size: int) -> None:
    more = size - _private_bytes(root)
    for budget in root.fiber.budgets:
        if budget.memory is not None and budget.held + more > budget.memory:
            raise LimitError(
                f"the session needs another {format_size(more)} for them and for a copy of its memory, which "
                f"the limit `total_memory` of {format_size(budget.memory)} does not allow: raise that limit",
                limit=TOTAL_MEMORY_LIMIT_NAME,
                used=budget.held + more,
                allowed=budget.memory,
            )
