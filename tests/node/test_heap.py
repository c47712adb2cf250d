"""A node returns memory freed by native code to the OS."""

import asyncio
import ctypes

import pytest
from node_guests import EMPTY
from resident_memory import anonymous_bytes
from waiting import until

from wetware.host import heap

BLOCK, COUNT = 100_000, 400
"""Blocks small enough that the allocator takes them from the heap instead of mapping them."""


@pytest.fixture
def libc():
    library = ctypes.CDLL(None)
    if not hasattr(library, "malloc_trim"):
        pytest.skip("the C library has no malloc_trim")
    library.malloc.restype = ctypes.c_void_p
    library.malloc.argtypes = [ctypes.c_size_t]
    library.free.argtypes = [ctypes.c_void_p]
    return library


async def test_freed_heap_memory_is_returned_to_the_operating_system_after_a_process_ends(
    node, libc, monkeypatch
):
    monkeypatch.setattr(heap, "TRIM_DELAY_SECONDS", 0.0)
    blocks = [libc.malloc(BLOCK) for _ in range(COUNT)]
    last = libc.malloc(BLOCK)  # allocated above them, and not freed
    try:
        for block in blocks:
            ctypes.memset(block, 1, BLOCK)
        for block in blocks:
            libc.free(block)
        most = anonymous_bytes()
        await (await node.spawn(EMPTY, stdout="null")).monitor()
        await until(lambda: anonymous_bytes() < most - BLOCK * COUNT // 2)
    finally:
        libc.free(last)


async def test_closed_trimmer_does_not_trim_the_heap(monkeypatch):
    monkeypatch.setattr(heap, "TRIM_DELAY_SECONDS", 0.0)
    one = heap.HeapTrimmer()
    trimmed = []
    one._trim = trimmed.append
    one.schedule_trim()
    one.close()
    one.schedule_trim()
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    assert not trimmed
