"""Reads the stack of a local process, whether it runs in the node or in a worker.

Invariant: the event loop's part is one bounded step, in the turn of the account that asks. A guest that asks
is charged for that step, and for a worker's part. The observed process is not, or the right to read would let
its holder end it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.steps import in_turns
from wetware.errors import LocalError
from wetware.process.call_stacks import ProcessStack
from wetware.process.reasons import with_backtrace
from wetware.wasm.runtime.fiber import Fiber

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from wetware.base.steps import Steps
    from wetware.host.process import Process
    from wetware.process.reasons import ExitReason

__all__ = ["ended_error", "stack_of"]


async def stack_of(
    process: Process, account: Hashable = None, charge: Callable[[int], None] | None = None
) -> ProcessStack:
    """Return a process's stack, as `Process.stack` does. `charge` gets the CPU time in nanoseconds."""
    fiber = process.fiber
    try:
        if isinstance(fiber, Fiber):
            read = fiber.read_stack
        else:
            read = await fiber.fetch_stack(0, charge)
        stack = await in_turns(_one_step(read), charge, account)
    except LocalError as error:
        _check_is_alive(process)
        raise LocalError(f"cannot read the stack of process {process.pid}: {error}") from None
    _check_is_alive(process)  # a reused worker may have answered for its next run
    if stack is None:
        raise LocalError(
            f"process {process.pid} is not a Python program, so it has no stack to show; "
            "use `ww logs` to see its output"
        )
    return stack


def ended_error(pid: int, reason: ExitReason | None) -> LocalError:
    """Return the error for reading the stack of a process after its exit."""
    return LocalError(f"process {pid} has ended" + (f": {with_backtrace(reason)}" if reason else ""))


def _check_is_alive(process: Process) -> None:
    if not process.entry.live or process.fiber.state == "ended":
        raise ended_error(process.pid, process.entry.reason or process.entry.cause)


def _one_step(read: Callable[[], ProcessStack | None]) -> Steps[ProcessStack | None]:
    yield 0
    return read()
