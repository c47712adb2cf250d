"""The memory that a subprocess pays for in advance, in place of the free allowances of its sandbox's root.

A root has some native stack (`runtime/stacks.py`), host objects (`host_memory.py`) and instances
(`memory_budget.py`) for free. If each subprocess had them too, a sandbox could take many times its limit.
Paying at the start means that a full sandbox refuses a new process, instead of ending it at its first call.
"""

from __future__ import annotations

from typing import Final

from wetware.wasm.memory.memory_budget import FREE_INSTANCE_BYTES

__all__ = ["PREPAID_HOST_BYTES", "PREPAID_STACK_BYTES", "prepaid_bytes"]

PREPAID_STACK_BYTES: Final = 64 << 10
PREPAID_HOST_BYTES: Final = 32 << 10


def prepaid_bytes(instance_bytes: int, pulley_stack_bytes: int) -> int:
    """Return what a subprocess is charged at its start, beyond the charge for a root of the same program."""
    instances = min(instance_bytes, FREE_INSTANCE_BYTES)
    return PREPAID_STACK_BYTES + PREPAID_HOST_BYTES + instances + pulley_stack_bytes
