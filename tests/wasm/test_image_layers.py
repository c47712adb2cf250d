"""An image whose overlay was split by later changes has the right content, and maps most of it."""

import os
import random

import pytest

from wetware.base.system.linux import memfd_create
from wetware.wasm.memory.dirty_pages import PAGE_BYTES, OwnedFile
from wetware.wasm.memory.memory_image import MAX_MAPPED_RUNS, MemoryImage, PageRun, visible_page_runs

PAGES = 1024


def file_of(content):
    file = OwnedFile(memfd_create("pages"))
    os.write(file.descriptor, content)
    return file


@pytest.mark.slow
@pytest.mark.seeds(range(50), quick=5)
def test_layers_of_pages_give_the_content_of_the_topmost(seed):
    chance = random.Random(seed)
    expected = bytearray(b"\xff" * PAGES * PAGE_BYTES)
    base, runs = file_of(expected), []
    for layer, longest in enumerate([400, 150, 2, 2]):
        file = file_of(
            content := b"".join(bytes([layer, page % 251]) * (PAGE_BYTES // 2) for page in range(PAGES))
        )
        above, end = [], 0
        while (begin := end + chance.randint(1, 200 if layer == 1 else 30)) + (
            size := chance.randint(1, longest)
        ) < PAGES:
            above.append(run := PageRun(begin * PAGE_BYTES, size * PAGE_BYTES, file, begin * PAGE_BYTES))
            expected[run.begin : run.end], end = content[run.begin : run.end], begin + size
        runs = visible_page_runs(runs, above)
        image = MemoryImage(base, runs)
        assert image.content.read(0, image.size) == expected
        assert image.maps <= 1 + 2 * MAX_MAPPED_RUNS


def test_only_the_changes_above_a_large_run_are_copied():
    base, below, above = (file_of(bytes(PAGES * PAGE_BYTES)) for _ in range(3))
    changes = [PageRun(page * PAGE_BYTES, PAGE_BYTES, above, 0) for page in range(5, PAGES, 10)]
    image = MemoryImage(base, visible_page_runs([PageRun(0, PAGES * PAGE_BYTES, below, 0)], changes))
    assert image._copied_runs == changes
