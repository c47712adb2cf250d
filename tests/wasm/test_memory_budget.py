"""Dividing a memory limit between memories and tables, within the limit and above each minimum."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from wetware import Limits, Node
from wetware.errors import LimitError
from wetware.process.reasons import Exited
from wetware.wasm.binary.types import PAGE_SIZE, MemoryType, TableType
from wetware.wasm.memory.memory_budget import TABLE_ELEMENT_BYTES, MemoryLimitError, memory_budget

MB = 1 << 20


@st.composite
def memory_types(draw):
    minimum = draw(st.integers(0, 40))
    maximum = draw(st.none() | st.integers(minimum, 100))
    page_size = draw(st.sampled_from([PAGE_SIZE, PAGE_SIZE, 1]))
    return MemoryType(minimum, maximum, draw(st.booleans()), page_size=page_size)


@st.composite
def table_types(draw):
    minimum = draw(st.integers(0, 3000))
    return TableType("funcref", minimum, draw(st.none() | st.integers(minimum, 10_000)))


MEMORIES = st.lists(memory_types(), max_size=5)
TABLES = st.lists(table_types(), max_size=4)
LIMITS = st.integers(0, 16 * MB)


def grown(tables, cap):
    """Independently compute the total size that the engine lets all tables grow to."""
    total = 0
    for table in tables:
        room = cap if table.maximum is None else min(cap, table.maximum)
        total += max(table.minimum, room) * TABLE_ELEMENT_BYTES
    return total


@pytest.mark.slow
@given(MEMORIES, TABLES, LIMITS)
def test_budgets_for_memories_and_tables_add_up_to_the_memory_limit(memories, tables, limit):
    at_first = sum(memory.minimum_bytes for memory in memories)
    least = max((table.minimum for table in tables), default=0)
    if at_first + grown(tables, least) > limit:
        with pytest.raises(MemoryLimitError) as refusal:
            memory_budget(memories, tables, limit)
        assert refusal.value.allowed == limit < refusal.value.used
        return
    budget = memory_budget(memories, tables, limit)
    assert budget.memory_bytes + grown(tables, budget.table_elements) == limit
    assert budget.memory_bytes >= at_first == budget.memory_at_first
    assert budget.table_elements >= least


def test_allowance_goes_to_memories_and_leaves_the_uncharged_share_of_tables_unchanged():
    declared = [MemoryType(1)], [TableType("funcref", 1)], 16 * MB, 4 * MB
    plain = memory_budget(*declared)
    allowed = memory_budget(*declared, allowance=2 * MB)
    assert allowed.memory_bytes == plain.memory_bytes + 2 * MB
    assert allowed.table_elements == plain.table_elements
    assert allowed.beyond_table_share == plain.beyond_table_share > 0


def test_growable_table_gets_a_sixteenth_of_the_memory_limit():
    budget = memory_budget([MemoryType(1)], [TableType("externref", 1)], 16 * MB)
    assert budget.table_elements == MB // TABLE_ELEMENT_BYTES
    assert budget.memory_bytes == 15 * MB
    budget = memory_budget([MemoryType(257)], [TableType("funcref", 5, 5)], 64 * MB)
    assert (budget.table_elements, budget.memory_bytes) == (5, 64 * MB - 40)


def test_growable_tables_divide_what_a_small_table_leaves():
    tables = [TableType("funcref", 1), TableType("funcref", 1, 100), TableType("funcref", 1)]
    assert memory_budget([], tables, 16 * MB).table_elements == (MB // TABLE_ELEMENT_BYTES - 100) // 2


def test_empty_module_needs_no_budget():
    budget = memory_budget([], [], 0)
    assert (budget.memory_bytes, budget.table_elements) == (0, 0)


def test_module_whose_minimum_memory_exceeds_the_limit_is_refused():
    with pytest.raises(LimitError, match="needs 1 GiB of memory to start") as error:
        memory_budget([MemoryType(16384)], [], MB)
    assert (error.value.limit, error.value.used, error.value.allowed) == ("memory", 1 << 30, MB)
    with pytest.raises(MemoryLimitError):
        memory_budget([], [TableType("funcref", MB)], MB)


GROWS_EVERYTHING = b"""(module
  (table $t 1 funcref)
  (memory $a 1)
  (memory $b 2 9)
  (func (export "_start") (loop $again (br_if $again (i32.or (i32.or
    (i32.ne (memory.grow $a (i32.const 1)) (i32.const -1))
    (i32.ne (memory.grow $b (i32.const 1)) (i32.const -1)))
    (i32.ne (table.grow $t (ref.null func) (i32.const 64)) (i32.const -1)))))
    ;; so many elements as a sixteenth of the limit holds, in steps of 64, and not one more page
    (if (i32.ne (table.size $t) (i32.const %d)) (then unreachable))
    (if (i32.ne (i32.add (memory.size $a) (memory.size $b)) (i32.const %d)) (then unreachable))))"""


@pytest.mark.slow
@pytest.mark.parametrize("limit", [1 * MB, 3 * MB + 12345, 8 * MB])
async def test_process_can_grow_its_memory_and_tables_exactly_up_to_the_memory_limit(limit):
    elements = 1 + (limit // 16 // TABLE_ELEMENT_BYTES - 1) // 64 * 64
    pages = (limit - limit // 16 // TABLE_ELEMENT_BYTES * TABLE_ELEMENT_BYTES) // PAGE_SIZE
    async with Node(runners=1, cache=False) as node:
        process = await node.spawn(GROWS_EVERYTHING % (elements, pages), limits=Limits(memory=limit))
        assert await process.monitor() == Exited(0)
        assert process.info().memory == pages * PAGE_SIZE
