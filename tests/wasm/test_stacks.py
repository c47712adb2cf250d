"""Host-allocated stacks are pooled, limited in number, and protected by a guard page."""

import signal
import subprocess
import sys

import pytest

from wetware import Node
from wetware.wasm.runtime import stacks
from wetware.wasm.runtime.engine import FIBER_STACK_BYTES, Engine, wat_to_wasm
from wetware.wasm.runtime.stacks import MAX_POOLED_STACKS, Stacks
from wetware.wasm.unsafe.memory import PAGE_BYTES, Mapping

EMPTY = wat_to_wasm(b'(module (func (export "_start")))')


def test_stacks_are_reused_and_the_pool_is_bounded():
    made = Stacks(FIBER_STACK_BYTES)
    first = made.new_stack()
    first.mapping.zero(0, FIBER_STACK_BYTES)  # the whole stack is writable
    first.release()
    stacks = [made.new_stack() for _ in range(MAX_POOLED_STACKS + 4)]
    assert stacks[0].mapping is first.mapping
    assert len({stack.mapping.address for stack in stacks}) == MAX_POOLED_STACKS + 4
    for stack in stacks:
        stack.release()
    assert len(made._pool) == MAX_POOLED_STACKS
    made.free_pooled_allocations()
    assert not made._pool


def test_stack_is_measured_by_its_content_if_every_page_counts_as_resident(monkeypatch):
    monkeypatch.setattr(Mapping, "resident_pages", lambda _, __, length: b"\1" * (length // PAGE_BYTES))
    monkeypatch.setattr(stacks, "_can_see_untouched_pages", stacks._can_see_untouched_pages.__wrapped__)
    stack = Stacks(size := 8 << 20).new_stack()
    assert stack.measure_resident_bytes() == 0
    for depth in range(2 * PAGE_BYTES, (1 << 20) + 1, 2 * PAGE_BYTES):  # every other page has only zeros
        stack.mapping.write(size - depth + 8, b"frame")
    assert stack.measure_resident_bytes() == 1 << 20
    stack.release()


async def test_sequential_processes_reuse_stacks():
    async with Node(runners=1) as node:
        program = await node.load(EMPTY)
        for _ in range(20):
            assert await (await node.spawn(program)).wait() == 0
        assert len(node._parts[0]._stacks._pool) <= 2


async def test_stack_allocation_failure_ends_only_that_process(monkeypatch):
    def refuse(*_, **__):
        raise OSError(12, "no more maps")

    async with Node(runners=1) as node:
        monkeypatch.setattr(stacks, "Mapping", refuse)
        process = await node.spawn(EMPTY)
        assert "no more maps" in str(await process.monitor())
        monkeypatch.undo()
        assert await (await node.spawn(EMPTY)).wait() == 0


FAULT = """
import asyncio, ctypes
from wetware import Node
async def main():
    async with Node(command=True, cache=False) as node:
        divides = '(module (func (export "_start") (drop (i32.div_s (i32.const 1) (i32.const 0)))))'
        print(await (await node.spawn(divides.encode())).monitor(), flush=True)
        ctypes.memset(node._parts[0]._stacks._pool[0].address - 1, 1, 1)
asyncio.run(main())
"""


@pytest.mark.slow
def test_invalid_memory_access_in_host_code_causes_a_segfault_instead_of_a_guest_trap():
    """The engine turns a guest's faults into traps. Any other fault keeps its default behavior."""
    done = subprocess.run([sys.executable, "-c", FAULT], stdout=subprocess.PIPE, check=False)
    assert (done.stdout, done.returncode) == (b"trapped: integer division by zero\n", -signal.SIGSEGV)


def test_closed_engine_frees_its_stacks():
    engine = Engine()
    engine._stacks.new_stack().release()
    engine.close()
    assert not engine._stacks._pool
