"""Compares what a node allocates for one process with what it charges for that, in `fuzz_worker.py`.

The measure is the C library's heap, which has wasmtime's objects and, with `PYTHONMALLOC=malloc`, Python's.
Linear memories and stacks are mappings, so they are left out of both sides.
An isolated process is charged for its worker's resident memory, so that is added to the node's heap.
"""

import asyncio
import ctypes
import gc

from process_trees import resident_bytes

from wetware.wasm.isolation.guest import MEMORY_SLACK_BYTES
from wetware.wasm.runtime.engine import PULLEY_STACK_BYTES, PYTHON_STACK_BYTES

TOLERANCE_BYTES = 768 << 10
"""What any process may take without a charge: its store, its input and its channel."""
MARKER = b"held"
"""What a program writes to standard error once it holds everything."""


class HeapStatistics(ctypes.Structure):
    _fields_ = [("words", ctypes.c_size_t * 10)]


mallinfo2 = getattr(ctypes.CDLL(None), "mallinfo2", None)  # glibc 2.33 and later


def heap_bytes():
    mallinfo2.restype = HeapStatistics
    words = mallinfo2().words
    return words[4] + words[7]  # in mappings of their own, and in arenas


def charged_bytes(fiber):
    program = fiber.program
    memories = {each.memory for each in program.engine._allocators.memories.values()}
    linear = sum(memory.size for memory in memories if memory.owner is fiber)
    at_spawn, for_memories = program.initial_memory_charge(fiber.limits.memory)
    return fiber.memory_bytes - linear + at_spawn - for_memories


def exempt_stack_bytes(root):
    """Return what Pulley allocates without a charge: the root's stacks, and an unused one per store."""

    def stores(fiber):
        return 1 + (fiber.threads.count if fiber.threads else 0)

    charge = getattr(root.program.engine, "pulley_stack_bytes", 0)
    root_stack = PYTHON_STACK_BYTES if charge == PULLEY_STACK_BYTES else charge
    return 2 * stores(root) * root_stack + charge * sum(
        stores(each) for each in fibers_of(root) if each is not root
    )


def fibers_of(root):
    """Return the fibers of a process and of its subprocesses."""
    if getattr(root, "posix", None) is None:
        return [root]
    return [fiber for each in list(root.posix.sandbox._processes.values()) if (fiber := each.fiber)]


async def with_worker(guest, heap_growth):
    """Return the growth of the node and of a guest's worker, and the guest's charge."""
    resident = resident_bytes(guest.worker.pid) - guest._resident_before
    grown = heap_growth + max(0, resident - MEMORY_SLACK_BYTES)
    for _ in range(100):  # the node samples a worker's memory at intervals
        if not is_uncharged(found := (grown, guest.committed)):
            break
        await asyncio.sleep(0.05)
    return found


async def measure(spawn, *, marked):
    """Run a process until it waits, and return the heap's growth and the charge; or its reason if it ends."""
    gc.collect()
    before, process = heap_bytes(), await spawn()
    fiber, ended, seen = process.fiber, asyncio.ensure_future(process.monitor()), []
    is_isolated = hasattr(fiber, "worker")
    errors = await process.stderr.read(4096) if marked else MARKER
    while not ended.done() and (len(seen) < 5 or len(set(seen[-5:])) > 1 or fiber.state != "waiting"):
        await asyncio.sleep(0.005)
        cpu = fiber.cpu_ns >> 20 if is_isolated else sum(each.cpu_now_ns() for each in fibers_of(fiber))
        seen.append((cpu, heap_bytes() >> 16))
    if ended.done() or not errors.startswith(MARKER):
        process.kill()
        return f"{await ended} {errors + await process.stderr.read()}"
    gc.collect()
    # The buffers of these two have a fixed maximum, and belong to the reader.
    output = sum(each._buffer.__alloc__() for each in (process.stdout, process.stderr))
    grown = heap_bytes() - before - output
    if is_isolated:
        try:
            found = await with_worker(fiber, grown)
        except FileNotFoundError, ProcessLookupError, IndexError:  # the worker is gone, or is a zombie
            return f"{await ended} {errors + await process.stderr.read()}"
    else:
        found = grown - exempt_stack_bytes(fiber), sum(map(charged_bytes, fibers_of(fiber)))
    process.kill()
    await ended
    return found


def is_uncharged(found):
    """Return whether a result of `measure` exceeds its charge. A `bytearray` reserves an eighth more."""
    return not isinstance(found, str) and found[0] > found[1] * 9 // 8 + TOLERANCE_BYTES
