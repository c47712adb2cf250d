"""Reused memories contain only the image, followed by zeros."""

import ctypes
import random

import pytest

from wetware.wasm import dirty_pages
from wetware.wasm.dirty_pages import PAGE_BYTES, DirtyPageScanner
from wetware.wasm.image_memory import MemoryCopy, MemoryImage, _Memory

PAGES = 64
ROOM = 4 * PAGES * PAGE_BYTES


@pytest.fixture
def pages():
    pages = DirtyPageScanner()
    if pages.find(0, PAGE_BYTES) is None:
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


def held(memory):
    return ctypes.string_at(memory.address, memory.size)


def write(memory, rng, count):
    """Write at random offsets, in the image and in the grown region after it."""
    for _ in range(count):
        at = rng.randrange(memory.size - 8)
        ctypes.memmove(memory.address + at, rng.randbytes(8), 8)


@pytest.mark.parametrize("resident", [ROOM, 8 * PAGE_BYTES, PAGE_BYTES])
@pytest.mark.parametrize("seed", range(4))
def test_resetting_a_memory_restores_the_content_of_its_image(
    pages, image, content, monkeypatch, resident, seed
):
    """This holds for any amount written, even if only part of the memory stays resident."""
    monkeypatch.setattr(dirty_pages, "MAX_RESIDENT_BYTES", resident)
    rng = random.Random(seed)
    memory = _Memory(image, ROOM)
    assert held(memory) == content
    for count in (1, 20, 1000, 5):
        memory.grow(rng.randrange(PAGES, 4 * PAGES + 1) * PAGE_BYTES)
        write(memory, rng, count)
        assert memory.reset(pages)
        assert held(memory) == content
        memory.grow(ROOM)
        assert held(memory) == content + bytes(ROOM - len(content))
        assert memory.reset(pages)
    memory.unmap()


@pytest.mark.parametrize("resident", [ROOM, 2 * PAGE_BYTES])
def test_new_image_matches_its_source_memory(pages, image, monkeypatch, resident):
    """This holds for new and reused mappings, and the first image is unchanged."""
    monkeypatch.setattr(dirty_pages, "MAX_RESIDENT_BYTES", resident)
    rng = random.Random(2)
    first = _Memory(image, ROOM)
    write(first, rng, 10)
    wanted = held(first)
    other = image.with_changed_pages(image.size, first.dirty_pages(pages))
    write(first, rng, 10)
    memory = _Memory(other, ROOM)
    for _ in range(3):
        assert held(memory) == wanted
        memory.grow(ROOM)
        write(memory, rng, 500)
        assert memory.reset(pages)
    assert held(_Memory(image, ROOM)) != wanted


def test_memory_cannot_grow_beyond_its_reserved_address_range(image):
    memory = _Memory(image, ROOM)
    with pytest.raises(OSError, match="memory"):
        memory.grow(ROOM + PAGE_BYTES)
    memory.unmap()


def test_memory_images_match_plain_copies_after_random_operations(pages, image):
    rng = random.Random(3)
    memory = _Memory(image, ROOM)
    copies = []
    for _ in range(3):
        write(memory, rng, 10)
        copies.append((MemoryCopy(memory), held(memory)))
    for copy, wanted in reversed(copies):
        made = copy.image()
        assert ctypes.string_at(made.address, made.size) == wanted
    memory.unmap()
