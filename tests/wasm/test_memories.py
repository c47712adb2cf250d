"""Host-allocated memories: no program can read beyond its own memory, in any configuration."""

import os
import subprocess
import sys
from pathlib import Path
from threading import get_ident
from types import SimpleNamespace

import pytest

from wetware import Limits, Node
from wetware.process.reasons import Exited, Limit, Trapped
from wetware.wasm.runtime.engine import Engine, wat_to_wasm
from wetware.wasm.runtime.hostcall import CURRENT_FIBERS
from wetware.wasm.runtime.image_memory import ImageMemories, ImageMemory, MemoryImage
from wetware.wasm.runtime.memories import (
    HEADROOM_BYTES,
    MAX_POOLED_MEMORIES,
    PAGE_BYTES,
    Memories,
    ZeroedMemory,
)
from wetware.wasm.unsafe.engine import MemoryRequest
from wetware.wasm.unsafe.store import LinkedModule, Linker, Store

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
    first = memories.allocate(None, MemoryRequest(WASM_PAGE, 0, 0))
    memories.release(first)
    assert memories.allocate(None, MemoryRequest(WASM_PAGE, 0, 0)) is first
    for memory in [
        memories.allocate(None, MemoryRequest(2 * WASM_PAGE, 0, 0)) for _ in range(MAX_POOLED_MEMORIES + 5)
    ]:
        memories.release(memory)
    assert sum(map(len, memories._pool.values())) == MAX_POOLED_MEMORIES


@pytest.mark.parametrize(
    "other",
    [
        MemoryRequest(WASM_PAGE, 4 << 30, 0),
        MemoryRequest(WASM_PAGE, 0, 32 << 20),
        MemoryRequest(WASM_PAGE, 0, 0, True),
    ],
)
def test_pooled_memory_is_not_reused_for_another_reservation_guard_or_kind(other):
    memories = Memories()
    first = memories.allocate(None, MemoryRequest(WASM_PAGE, 0, 0))
    memories.release(first)
    assert memories.allocate(None, other) is not first


@pytest.mark.guarantee("guard-regions")
@pytest.mark.parametrize("lacking", ["size", "reserved", "guard"])
def test_engine_refuses_a_memory_that_does_not_meet_its_request(lacking, monkeypatch):
    allocate = Memories.allocate
    monkeypatch.setattr(
        Memories, "allocate", lambda self, _, wanted: allocate(self, None, wanted._replace(**{lacking: 0}))
    )
    engine = Engine(worker=True)
    store = Store(engine)
    LinkedModule(Linker(engine), engine.compile(wat_to_wasm(b"(module (memory 1))"))).begin_instance(store)
    assert store.poll()
    assert "cannot allocate memory: it " in store.finish().message
    store.close()


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_out_of_bounds_read_traps(inside, isolation):
    """Covers a node, and a worker whose code has no bounds checks."""
    async with Node(runners=1, cache=False) as node:
        process = await node.spawn(inside, isolation=isolation)
        assert await process.monitor() == Exited(0)
        for place in PLACES:
            process = await node.spawn(reading(*place), isolation=isolation)
            assert await process.monitor() == BEYOND, place


@pytest.mark.usefixtures("real_processes")
@pytest.mark.slow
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


@pytest.mark.guarantee("guard-regions")
@pytest.mark.parametrize("worker", [False, True], ids=["bounds checks", "guard pages"])
def test_access_beyond_an_image_memory_traps_also_after_growth_and_reuse(tmp_path, monkeypatch, worker):
    (tmp_path / "image").write_bytes(os.urandom(32 * WASM_PAGE))
    image, budget = MemoryImage(tmp_path / "image"), SimpleNamespace(memory_bytes=400 * WASM_PAGE)
    program = SimpleNamespace(
        image_of=lambda _fiber: image, budget=lambda _memory: budget, is_subprocess=False
    )
    fiber = SimpleNamespace(program=program, limits=Limits(), for_host=False, threads=None, stacks=None)
    fiber.image_memory, fiber.charge_memory = None, lambda _size: True
    monkeypatch.setitem(CURRENT_FIBERS, get_ident(), fiber)
    engine = Engine(memories=ImageMemories(), worker=worker)

    def traps(grown, place):
        text = f"""(module (memory 32) (global $at (mut i32) (i32.const {place})) (start $read)
          (func $read (drop (memory.grow (i32.const {grown}))) (drop (i32.load8_u (global.get $at)))))"""
        store = Store(engine)
        LinkedModule(Linker(engine), engine.compile(wat_to_wasm(text.encode()))).begin_instance(store)
        assert store.poll()
        failure = store.finish()
        store.close()
        return failure is not None and failure.code == 1  # out of bounds

    for grown in (0, 1, 300, 0, 2):
        end = (32 + grown) * WASM_PAGE
        assert not traps(grown, end - 1)
        for place in (end, end + WASM_PAGE, 400 * WASM_PAGE, 1 << 31, (1 << 32) - 1):
            assert traps(grown, place), (grown, place)
    engine.close()


def assert_guarded(memory, reserved, guard):
    """Check that the guards and the reservation are mapped, and that only the memory is accessible."""
    base, reached = memory.mapping.address, -guard
    for line in Path("/proc/self/maps").read_text().splitlines():
        place, access = line.split()[:2]
        start, stop = (int(number, 16) - base for number in place.split("-"))
        if start <= reached < min(stop, reserved + guard):
            assert access[:3] == ("rw-" if 0 <= reached < memory.size else "---")
            assert access[:3] == "---" or (start >= 0 and stop <= memory.size)
            reached = stop
    assert reached >= reserved + guard


@pytest.mark.parametrize("size", [0, WASM_PAGE, 5 * WASM_PAGE])
def test_reserved_address_range_is_inaccessible_beyond_the_current_memory_size(size):
    reserved, guard = 4 << 30, 32 << 20
    memory = ZeroedMemory(MemoryRequest(size, reserved, guard))
    for _ in range(3):
        assert_guarded(memory, reserved, guard)
        memory.grow(memory.size + 7 * WASM_PAGE)


@pytest.mark.guarantee("guard-regions")
def test_image_memory_has_guards_on_both_sides(tmp_path):
    (tmp_path / "image").write_bytes(bytes(32 * WASM_PAGE))
    request = MemoryRequest(32 * WASM_PAGE, 4 << 30, 32 << 20)
    assert_guarded(ImageMemory(MemoryImage(tmp_path / "image"), 64 * WASM_PAGE, request), 4 << 30, 32 << 20)


@pytest.mark.parametrize("sizes", [[1, HEADROOM_BYTES // WASM_PAGE + 2, 5000], [0, 1, 2, 3], [0, 2000, 2001]])
def test_memory_keeps_its_content_and_guards_when_growth_moves_it_to_a_new_address(sizes):
    memory = ZeroedMemory(MemoryRequest(sizes[0] * WASM_PAGE, 0, 0))
    written = {}
    for pages in sizes:
        memory.grow(pages * WASM_PAGE)
        for at in (memory.size // 2, memory.size - 1):
            if memory.size:
                assert memory.mapping.read(at, 1) in (b"\0", written.get(at))
                written[at] = bytes([pages % 251 + 1])
                memory.mapping.write(at, written[at])
        assert all(memory.mapping.read(at, 1) == what for at, what in written.items())
        assert_guarded(memory, memory.mapping.room, PAGE_BYTES)
    with pytest.raises(OSError, match="memory"):
        memory.grow(1 << 60)


@pytest.mark.guarantee("reused-memory")
@pytest.mark.parametrize("reserved", [0, 4 << 30])
@pytest.mark.parametrize("pages", [1, 40])
def test_reused_memory_is_reset(pages, reserved):
    """This holds after any writes and growth, including the guard region of unchecked code."""
    size = pages * WASM_PAGE
    memories, request = Memories(), MemoryRequest(size, reserved, 0)
    for grown in (0, 1, 700):
        memory = memories.allocate(None, request)
        memory.mapping.write(size - 3 * PAGE_BYTES, b"\7" * 2 * PAGE_BYTES)
        memory.mapping.write(0, b"\7")
        memory.grow(size + grown * WASM_PAGE)
        memory.mapping.write(memory.size - PAGE_BYTES, b"\7" * PAGE_BYTES)
        memories.release(memory)
        again = memories.allocate(None, request)
        assert again.size == size
        assert again.mapping.read(0, size) == bytes(size)
        if reserved:
            assert_guarded(again, reserved, PAGE_BYTES)
        again.grow(size + WASM_PAGE)
        assert again.mapping.read(size, WASM_PAGE) == bytes(WASM_PAGE)
        memories.release(again)


@pytest.mark.slow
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
