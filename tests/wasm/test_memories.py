"""Host-allocated memories: no program can read beyond its own memory, in any configuration."""

import ctypes
import os
import subprocess
import sys
from pathlib import Path
from threading import get_ident
from types import SimpleNamespace

import pytest

from wetware import Limits, Node
from wetware.process.reasons import Exited, Limit, Trapped
from wetware.wasm import capi
from wetware.wasm.engine import Engine, wat_to_wasm
from wetware.wasm.hostcall import CURRENT_FIBERS
from wetware.wasm.image_memory import ImageMemories, MemoryImage
from wetware.wasm.memories import HEADROOM_BYTES, MAX_POOLED_MEMORIES, PAGE_BYTES, Memories, Memory

WASM_PAGE = 65536
BEYOND = Trapped("out-of-bounds memory access")

# The address is computed, so the compiler cannot know it. There are 2 pages, one of them grown.
READS = """(module (memory (export "memory") 1) (global $at (mut i32) (i32.const {at}))
  (func (export "_start")
    (if (i32.ne (memory.grow (i32.const 1)) (i32.const 1)) (then unreachable))
    (drop (i32.load{width} offset={offset} (global.get $at)))))"""
PLACES = [
    # address, offset, width
    (2 * WASM_PAGE - 3, 0, ""),
    (2 * WASM_PAGE, 0, "8_u"),
    (2 * WASM_PAGE + PAGE_BYTES, 0, "8_u"),
    (0, 2 * WASM_PAGE, "8_u"),
    (3 * WASM_PAGE, 0, "8_u"),
    (HEADROOM_BYTES, 0, "8_u"),
    (2 * HEADROOM_BYTES + PAGE_BYTES, 0, "8_u"),
    (0x7FFF_FFFF, 0, ""),
    (-1, 0, ""),
    (-1, WASM_PAGE, ""),
    (-1, 0x7FFF_FFFF, ""),
    (-1, 0xFFFF_FFFF, ""),
]


def reading(at, offset, width):
    return READS.format(at=at, offset=offset, width=width).encode()


@pytest.fixture(scope="module")
def inside():
    """Return reads of the last in-bounds bytes, which must succeed."""
    return reading(WASM_PAGE - 4, WASM_PAGE, "")


def test_pooled_memories_are_limited_in_number():
    memories = Memories()
    first = memories.allocate(None, WASM_PAGE, 0, 0)
    memories.release(first)
    assert memories.allocate(None, WASM_PAGE, 0, 0) is first
    for memory in [memories.allocate(None, 2 * WASM_PAGE, 0, 0) for _ in range(MAX_POOLED_MEMORIES + 5)]:
        memories.release(memory)
    assert sum(map(len, memories._pool.values())) == MAX_POOLED_MEMORIES


@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_out_of_bounds_read_traps(inside, isolation):
    """Covers a node, and a worker whose code has no bounds checks."""
    async with Node(runners=1, cache=False) as node:
        process = await node.spawn(inside, isolation=isolation)
        assert await process.monitor() == Exited(0)
        for place in PLACES:
            process = await node.spawn(reading(*place), isolation=isolation)
            assert await process.monitor() == BEYOND, place


def test_out_of_bounds_read_traps_in_ww_run(inside, tmp_path):
    """`ww run` compiles without bounds checks. A trap exits with 134, and a crash with a signal."""
    ran = []
    for number, source in enumerate([inside, *(reading(*place) for place in PLACES)]):
        path = tmp_path / f"{number}.wat"
        path.write_bytes(source)
        ran.append(
            subprocess.Popen(
                [sys.executable, "-m", "wetware", "run", str(path)],
                env={**os.environ, "WW_CACHE": str(tmp_path / "cache")},
                stderr=subprocess.PIPE,
                text=True,
            )
        )
        if len(ran) % 4 == 0:
            ran[-1].wait()
    said = [process.communicate()[1] for process in ran]
    assert [process.returncode for process in ran] == [0] + [134] * len(PLACES), said


def test_out_of_bounds_read_traps_with_a_memory_image(tmp_path, monkeypatch):
    content = os.urandom(32 * WASM_PAGE)
    (tmp_path / "image").write_bytes(content)
    image, budget = MemoryImage(tmp_path / "image"), SimpleNamespace(memory_bytes=40 * WASM_PAGE)
    program = SimpleNamespace(image_of=lambda _fiber: image, budget=lambda _memory: budget)
    fiber = SimpleNamespace(
        program=program, limits=Limits(), for_host=False, threads=None, charge_memory=lambda _size: True
    )
    monkeypatch.setitem(CURRENT_FIBERS, get_ident(), fiber)
    engine = Engine(memories=ImageMemories())
    module = engine.compile(
        wat_to_wasm(
            b"""(module (memory 32) (func (export "read") (param i32) (result i32)
              (i32.load8_u (local.get 0))))"""
        )
    )
    store = capi.store_new(engine.address, 0, 0)
    context = capi.store_context(store)
    capi.context_set_epoch_deadline(context, 1000)
    linker, out, trap = capi.linker_new(engine.address), ctypes.c_size_t(), ctypes.c_size_t()
    capi.raise_if_error(capi.linker_instantiate_pre(linker, module.address, ctypes.addressof(out)))
    instance, extern = ctypes.create_string_buffer(16), ctypes.create_string_buffer(capi.EXTERN_SIZE)
    at = ctypes.addressof(instance), ctypes.addressof(extern)
    capi.raise_if_error(capi.instance_pre_instantiate(out.value, context, at[0], ctypes.addressof(trap)))
    assert capi.instance_export_get(context, at[0], b"read", 4, at[1])

    def read(place):
        value = ctypes.create_string_buffer(place.to_bytes(4, "little"), 16)
        called = ctypes.addressof(value), 1, ctypes.addressof(trap)
        capi.raise_if_error(capi.func_call_unchecked(context, at[1] + 8, *called))
        return capi.take_trap(trap.value)[0] if trap.value else value.raw[:1]

    assert [read(place) for place in (0, len(content) - 1)] == [content[:1], content[-1:]]
    beyond = 1  # the code of this trap
    for place in (len(content), 40 * WASM_PAGE, 41 * WASM_PAGE, 1 << 31, (1 << 32) - 1):
        trap.value = 0
        assert read(place) == beyond
    capi.store_delete(store)
    capi.instance_pre_delete(out.value)
    capi.linker_delete(linker)
    module.close()
    engine.close()


def mapped(begin, end):
    """Return the access permissions between two addresses, in order."""
    found = []
    for line in Path("/proc/self/maps").read_text().splitlines():
        place, what = line.split()[:2]
        start, stop = (int(number, 16) for number in place.split("-"))
        if start < end and stop > begin:
            found.append((max(start, begin) - begin, what[:3]))
    return found


@pytest.mark.parametrize("size", [0, WASM_PAGE, 5 * WASM_PAGE])
def test_reserved_address_range_is_inaccessible_beyond_the_current_memory_size(size):
    reserved, guard = 4 << 30, 32 << 20
    memory = Memory(size, reserved, guard)
    for _ in range(3):
        wanted = [(0, "rw-"), (memory.size, "---")] if memory.size else [(0, "---")]
        assert mapped(memory.address, memory.address + reserved + guard) == wanted
        memory.grow(memory.size + 7 * WASM_PAGE)
    memory.unmap()


@pytest.mark.parametrize("sizes", [[1, HEADROOM_BYTES // WASM_PAGE + 2, 5000], [0, 1, 2, 3], [0, 2000, 2001]])
def test_memory_keeps_its_content_when_growth_moves_it_to_a_new_address(sizes):
    memory = Memory(sizes[0] * WASM_PAGE, 0, 0)
    written = {}
    for pages in sizes:
        memory.grow(pages * WASM_PAGE)
        for at in (memory.size // 2, memory.size - 1):
            if memory.size:
                assert ctypes.string_at(memory.address + at, 1) in (b"\0", written.get(at))
                ctypes.memset(memory.address + at, pages % 251 + 1, 1)
                written[at] = bytes([pages % 251 + 1])
        assert all(ctypes.string_at(memory.address + at, 1) == what for at, what in written.items())
        assert memory.room >= memory.size
    with pytest.raises(OSError, match="memory"):
        memory.grow(1 << 60)
    memory.unmap()


@pytest.mark.parametrize("reserved", [0, 4 << 30])
@pytest.mark.parametrize("pages", [1, 40])
def test_reused_memory_is_reset(pages, reserved):
    """This holds after any writes and growth, including the guard region of unchecked code."""
    size = pages * WASM_PAGE
    memories = Memories()
    for grown in (0, 1, 700):
        memory = memories.allocate(None, size, reserved, 0)
        ctypes.memset(memory.address + size - 3 * PAGE_BYTES, 7, 2 * PAGE_BYTES)
        ctypes.memset(memory.address, 7, 1)
        memory.grow(size + grown * WASM_PAGE)
        ctypes.memset(memory.address + memory.size - PAGE_BYTES, 7, PAGE_BYTES)
        memories.release(memory)
        again = memories.allocate(None, size, reserved, 0)
        assert again.size == size
        assert ctypes.string_at(again.address, size) == bytes(size)
        if reserved:
            assert mapped(again.address, again.address + reserved) == [(0, "rw-"), (size, "---")]
        again.grow(size + WASM_PAGE)
        assert ctypes.string_at(again.address + size, WASM_PAGE) == bytes(WASM_PAGE)
        memories.release(again)


@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_several_memories_share_one_limit(isolation):
    """Each memory can grow into the part of the limit that the others do not use."""
    source = b"""(module (memory $a 1) (memory $b 1) (func (export "_start")
      (if (i32.ne (memory.grow $a (i32.const 10)) (i32.const 1)) (then unreachable))
      (if (i32.ne (memory.grow $b (i32.const 4)) (i32.const 1)) (then unreachable))
      (if (i32.ne (memory.grow $a (i32.const 1)) (i32.const -1)) (then unreachable))
      (if (i32.ne (memory.grow $b (i32.const 1)) (i32.const -1)) (then unreachable))))"""
    async with Node(runners=1, cache=False) as node:
        process = await node.spawn(source, limits=Limits(memory=16 * WASM_PAGE), isolation=isolation)
        assert await process.monitor() == Exited(0)
        assert process.info().memory == 16 * WASM_PAGE
        limits = Limits(memory=15 * WASM_PAGE)
        process = await node.spawn(source, limits=limits, isolation=isolation)
        assert await process.monitor() == Limit(
            "memory", None, limits.memory, str(Trapped("unreachable instruction executed"))
        )
