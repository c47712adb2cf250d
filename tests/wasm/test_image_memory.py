"""Reused memories contain only the image, followed by zeros."""

import os
import random
import subprocess
import sys
from types import SimpleNamespace

import pytest

from wetware.wasm.memory import dirty_pages
from wetware.wasm.memory.dirty_pages import PAGE_BYTES, DirtyPageScanner
from wetware.wasm.runtime.image_memory import (
    MAX_AUXILIARY_MEMORY_BYTES,
    ImageMemories,
    ImageMemory,
    MemoryCopy,
    MemoryImage,
)
from wetware.wasm.unsafe.engine import MemoryRequest
from wetware.wasm.unsafe.memory import Mapping

PAGES = 64
ROOM = 4 * PAGES * PAGE_BYTES


@pytest.fixture
def pages():
    pages = DirtyPageScanner()
    if pages.find(Mapping(PAGE_BYTES), 0, PAGE_BYTES) is None:
        pytest.skip("this system does not report dirty pages")
    return pages


@pytest.fixture
def content():
    return random.Random(1).randbytes(PAGES * PAGE_BYTES)


@pytest.fixture
def image(tmp_path, content):
    path = tmp_path / "image"
    path.write_bytes(content)
    return MemoryImage(path)


def memory_of(image, reserved=0):
    return ImageMemory(image, ROOM, MemoryRequest(image.size, reserved, 0))


def held(memory):
    return memory.mapping.read(0, memory.size)


def write(memory, rng, count):
    """Write at random offsets, in the image and in the grown region after it."""
    for _ in range(count):
        at = rng.randrange(memory.size - 8)
        memory.mapping.write(at, rng.randbytes(8))


@pytest.mark.slow
@pytest.mark.parametrize("resident", [ROOM, 8 * PAGE_BYTES, PAGE_BYTES])
@pytest.mark.parametrize("reserved", [0, 4 << 30])
@pytest.mark.parametrize("seed", range(4))
def test_resetting_a_memory_restores_the_content_of_its_image(
    pages, image, content, monkeypatch, resident, reserved, seed
):
    """This holds for any amount written, even if only part of the memory stays resident."""
    monkeypatch.setattr(dirty_pages, "MAX_RESIDENT_BYTES", resident)
    rng = random.Random(seed)
    memory = memory_of(image, reserved)
    assert held(memory) == content
    for count in (1, 20, 1000, 5):
        memory.grow(rng.randrange(PAGES, 4 * PAGES + 1) * PAGE_BYTES)
        write(memory, rng, count)
        assert memory.reset(pages)
        assert held(memory) == content
        memory.grow(ROOM)
        assert held(memory) == content + bytes(ROOM - len(content))
        assert memory.reset(pages)


@pytest.mark.parametrize("resident", [ROOM, 2 * PAGE_BYTES])
def test_new_image_matches_its_source_memory(pages, image, monkeypatch, resident):
    """This holds for new and reused mappings, and the first image is unchanged."""
    monkeypatch.setattr(dirty_pages, "MAX_RESIDENT_BYTES", resident)
    rng = random.Random(2)
    first = memory_of(image)
    write(first, rng, 10)
    wanted = held(first)
    other = image.with_changed_pages(image.size, first.dirty_pages(pages))
    write(first, rng, 10)
    memory = memory_of(other)
    for _ in range(3):
        assert held(memory) == wanted
        memory.grow(ROOM)
        write(memory, rng, 500)
        assert memory.reset(pages)
    assert held(memory_of(image)) != wanted


def test_chain_of_snapshots_keeps_few_hidden_pages(pages, image):
    memory, rng = memory_of(image), random.Random(3)
    for first in range(20):  # each snapshot leaves one page of the previous one visible
        memory.mapping.write(first * PAGE_BYTES, rng.randbytes((PAGES - first) * PAGE_BYTES))
        made = MemoryCopy(memory).image()
        files = {run.file for run in made.runs}
        assert sum(os.fstat(file.descriptor).st_size for file in files) <= 1.5 * image.size
        assert held(memory_of(made)) == held(memory)


def test_memory_cannot_grow_beyond_its_reserved_address_range(image):
    memory = memory_of(image)
    with pytest.raises(OSError, match="memory"):
        memory.grow(ROOM + PAGE_BYTES)


@pytest.mark.search
def test_memory_images_match_plain_copies_after_random_operations(pages, image):
    rng = random.Random(3)
    memory = memory_of(image)
    copies = []
    for _ in range(3):
        write(memory, rng, 10)
        copies.append((MemoryCopy(memory), held(memory)))
    for copy, wanted in reversed(copies):
        made = copy.image()
        assert made.content.read(0, made.size) == wanted


def test_snapshot_keeps_a_copy_of_its_pages_only_from_its_second_process_on(image):
    memory = memory_of(image)
    write(memory, random.Random(4), 10)
    made = MemoryCopy(memory).image()
    first = memory_of(made)
    MemoryCopy(first).image()
    assert made.read() is not made.read()
    assert held(first) == held(memory_of(made)) == held(memory)
    assert made.read() is made.read()


@pytest.mark.slow
def test_memories_of_a_snapshot_are_pooled_only_from_its_second_process_on(pages, tmp_path):
    size = 2 * MAX_AUXILIARY_MEMORY_BYTES
    (tmp_path / "saved").write_bytes(bytes(size))
    snapshot = MemoryImage(tmp_path / "saved", lazy=True)
    program = SimpleNamespace(
        image_of=lambda _: snapshot, budget=lambda _: SimpleNamespace(memory_bytes=size)
    )
    memories = ImageMemories()
    used = []
    for _ in range(3):
        fiber = SimpleNamespace(program=program, limits=SimpleNamespace(memory=size), image_memory=None)
        used.append(memories.allocate(fiber, MemoryRequest(size, 0, 0)))
        memories.release(used[-1])
        memories.reclaim()
    memories.free_pooled_allocations()
    assert used[0] is not used[1]
    assert used[1] is used[2]


def test_pools_hold_all_runs_that_the_gate_admits_on_64_cores():
    source = """if True:
        import os
        os.sched_getaffinity = lambda _: range(64)
        import wetware.base.system.cpus
        wetware.base.system.cpus._quota = lambda: 64
        from wetware.wasm.runtime.concurrency import CONCURRENT_RUNS
        from wetware.wasm.runtime import image_memory, memories, stacks
        pools = image_memory.MAX_POOLED_MEMORIES, memories.MAX_POOLED_MEMORIES // 2, stacks.MAX_POOLED_STACKS
        assert min(pools) > CONCURRENT_RUNS == 128, (pools, CONCURRENT_RUNS)
    """
    subprocess.run([sys.executable, "-c", source], check=True)
