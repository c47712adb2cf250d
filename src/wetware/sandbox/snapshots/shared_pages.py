"""Deduplicates memory pages between small saved sessions on a node.

Durable functions that are suspended at the same line differ in only a few pages. Without deduplication, each
of a thousand such functions would store the same megabyte.

Invariants:

1. A session with more than `MAX_BYTES_TO_DEDUPLICATE` of pages is left unchanged, so that data that is
   already stored is not rewritten.
2. If a session has more than `MIN_SHARED_FILE_BYTES` of new pages, later sessions can reuse the file that
   holds them. The `MAX_SHARED_FILES` most recently used of these files are remembered.
3. Only durable functions of the same account share pages. A session is stored with whole files, including
   pages that it does not use, so sharing across accounts would leak their data. For the same reason, sessions
   that users save, and may pass on, share no pages.
4. The shared files of a session have no more unused pages than the session has pages.
"""

from __future__ import annotations

import os
import threading
from collections import OrderedDict
from hashlib import sha256
from typing import TYPE_CHECKING, Final

from wetware.base.system.linux import memfd_create
from wetware.wasm.memory.dirty_pages import PAGE_BYTES, OwnedFile
from wetware.wasm.memory.memory_image import PageRun

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

__all__ = ["SharedPages"]

MAX_BYTES_TO_DEDUPLICATE: Final = 4 << 20
MIN_SHARED_FILE_BYTES: Final = 16 * PAGE_BYTES
MAX_SHARED_FILES: Final = 32
MAX_SHARED_FILES_PER_SESSION: Final = 4
"""The maximum number of shared files from which one session takes pages."""


class SharedPages:
    """An index of the pages that recent sessions on a node have stored."""

    def __init__(self) -> None:
        # For each shared file: its account, and the offset of each page by hash.
        self._shared_files: OrderedDict[OwnedFile, tuple[str, dict[bytes, int]]] = OrderedDict()
        self._lock = threading.Lock()

    def deduplicate_page_runs(self, runs: list[PageRun], account: str) -> list[PageRun]:
        """Return page ranges with the same content as `runs`, reusing pages that the account has stored."""
        if not runs or sum(run.size for run in runs) > MAX_BYTES_TO_DEDUPLICATE:
            return runs
        with self._lock:
            return self._deduplicate(list(_hashed_pages(runs)), account)

    def _deduplicate(self, pages: list[tuple[int, bytes, bytes]], account: str) -> list[PageRun]:
        known = {file: offsets for file, (owner, offsets) in self._shared_files.items() if owner == account}
        # Prefer the files with the most matching pages, so that a session needs few files.
        digests = {digest for _, digest, _ in pages}
        ranked = sorted(known, key=lambda file: -len(known[file].keys() & digests))
        own, content = OwnedFile(memfd_create("ww-memory")), bytearray()
        places, spare = {own: dict[bytes, int]()}, len(pages)
        for file in ranked:
            if len(places) > MAX_SHARED_FILES_PER_SESSION:
                break
            if (unused := len(known[file].keys() - digests)) <= spare and unused < len(known[file]):
                places[file], spare = known[file], spare - unused
                digests -= known[file].keys()
        found: list[PageRun] = []
        for begin, digest, page in pages:
            file = next((file for file, offsets in places.items() if digest in offsets), own)
            if digest not in places[file]:
                places[own][digest] = len(content)
                content += page
            _append_page(found, PageRun(begin, PAGE_BYTES, file, places[file][digest]))
        os.pwrite(own.descriptor, content, 0)
        if len(content) > MIN_SHARED_FILE_BYTES:
            self._shared_files[own] = account, places[own]
        for file in {run.file for run in found} & self._shared_files.keys():
            self._shared_files.move_to_end(file)
        while len(self._shared_files) > MAX_SHARED_FILES:
            self._shared_files.popitem(last=False)
        return found


def _hashed_pages(runs: Iterable[PageRun]) -> Iterator[tuple[int, bytes, bytes]]:
    """Yield the memory offset, hash and content of each page."""
    for run in runs:
        content = os.pread(run.file.descriptor, run.size, run.offset)
        for at in range(0, run.size, PAGE_BYTES):
            page = content[at : at + PAGE_BYTES]
            yield run.begin + at, sha256(page).digest(), page


def _append_page(runs: list[PageRun], page: PageRun) -> None:
    """Append a page to `runs`, extending the last range if the page directly follows it."""
    if runs:
        last = runs[-1]
        if last.end == page.begin and last.file is page.file and last.offset + last.size == page.offset:
            runs[-1] = last._replace(size=last.size + page.size)
            return
    runs.append(page)
