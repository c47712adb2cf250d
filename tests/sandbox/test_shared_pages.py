"""Memory pages that saved sessions share."""

import os
import random

import pytest
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware.base.system.linux import memfd_create
from wetware.sandbox.snapshots.shared_pages import MIN_SHARED_FILE_BYTES, SharedPages
from wetware.wasm.memory.dirty_pages import PAGE_BYTES, OwnedFile
from wetware.wasm.memory.memory_image import PageRun

pytestmark = OTHER_MODE_NIGHTLY

PAGES = MIN_SHARED_FILE_BYTES // PAGE_BYTES + 4


def memory(content):
    """Return the pages of a memory, starting at its second page."""
    file = OwnedFile(memfd_create("test"))
    os.pwrite(file.descriptor, content, 0)
    return [PageRun(PAGE_BYTES, len(content), file, 0)]


def content_of(runs):
    return b"".join(os.pread(run.file.descriptor, run.size, run.offset) for run in runs)


@pytest.fixture
def pages():
    return random.Random(1).randbytes(PAGES * PAGE_BYTES)


def test_later_session_reuses_unchanged_pages(pages):
    shared = SharedPages()
    first = shared.deduplicate_page_runs(memory(pages), "ada")
    changed = pages[: 2 * PAGE_BYTES] + bytes(PAGE_BYTES) + pages[3 * PAGE_BYTES :]
    second = shared.deduplicate_page_runs(memory(changed), "ada")
    assert content_of(first) == pages
    assert content_of(second) == changed
    assert [run.size for run in second if run.file is not first[0].file] == [PAGE_BYTES]


def test_saved_sessions_of_different_accounts_share_no_memory_pages(pages):
    """A session references whole files, so another account's files would expose pages that it never had."""
    shared = SharedPages()
    of_ada = shared.deduplicate_page_runs(memory(pages), "ada")
    of_bob = shared.deduplicate_page_runs(memory(pages[:PAGE_BYTES]), "bob")
    assert content_of(of_bob) == pages[:PAGE_BYTES]
    assert {run.file for run in of_ada}.isdisjoint(run.file for run in of_bob)


def test_session_does_not_keep_a_shared_file_for_each_of_its_earlier_saves(pages):
    shared, rng = SharedPages(), random.Random(2)
    for kept in range(0, 4 * PAGE_BYTES, PAGE_BYTES):
        pages = pages[:kept] + rng.randbytes(len(pages) - kept)
        runs = shared.deduplicate_page_runs(memory(pages), "ada")
        assert content_of(runs) == pages
        assert sum(os.fstat(file.descriptor).st_size for file in {run.file for run in runs}) <= 2 * len(pages)
