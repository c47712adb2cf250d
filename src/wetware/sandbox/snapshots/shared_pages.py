"""The pages of memory that small sessions have in common, so that a node keeps them once.

Functions that wait at the same line differ in a few pages. Without this, each of a thousand would keep a
megabyte that all of them have.

Rules that hold here:

1. A session whose own pages come to more than `SMALL` is left as it is: what was kept before is not written
   again.
2. Where a session has more than `FEW` bytes of its own, these are remembered for later ones: `PACKS` times.
3. Only functions of one account share pages. A session is kept with whole files, also with the pages in them
   that it does not have: those of another account could be read in it (test_accounts_share_no_pages). So
   sessions that people save share none: they are handed on.

The named test is in `tests/sandbox/test_shared_pages.py`.
"""

from __future__ import annotations

import os
import threading
from collections import OrderedDict
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from wetware.wasm.linux import memfd_create
from wetware.wasm.memory_image import Run
from wetware.wasm.written_pages import PAGE, HeldFile

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

__all__ = ["SharedPages"]

SMALL: Final = 4 << 20
FEW: Final = 16 * PAGE
PACKS: Final = 32
MOST_USED: Final = 4
"""The most of them that one session takes pages from."""


class SharedPages:
    """The pages that some sessions of a node have had."""

    def __init__(self) -> None:
        # the account, and the offsets by the pages' hashes
        self._packs: OrderedDict[HeldFile, tuple[str, dict[bytes, int]]] = OrderedDict()
        self._lock = threading.Lock()

    def shared(self, runs: list[Run], account: str) -> list[Run]:
        """The same pages of a memory, those that the account has kept already from where they are."""
        if not runs or sum(run.size for run in runs) > SMALL:
            return runs
        with self._lock:
            return self._shared(list(_pages(runs)), account)

    def _shared(self, pages: list[tuple[int, bytes, bytes]], account: str) -> list[Run]:
        known = {pack: offsets for pack, (owner, offsets) in self._packs.items() if owner == account}
        # the packs with the most of them: a session is to have few files
        packs = sorted(known, key=lambda pack: -sum(digest in known[pack] for _, digest, _ in pages))
        own, content = HeldFile(memfd_create("ww-memory")), bytearray()
        places = {own: dict[bytes, int](), **{pack: known[pack] for pack in packs[:MOST_USED]}}
        found: list[Run] = []
        for begin, digest, page in pages:
            file = next((file for file, offsets in places.items() if digest in offsets), None)
            if file is None:
                file = own
                places[own][digest] = len(content)
                content += page
            _add(found, Run(begin, PAGE, file, places[file][digest]))
        os.pwrite(own.descriptor, content, 0)
        if len(content) > FEW:
            self._packs[own] = account, places[own]
        for file in {run.file for run in found} & self._packs.keys():
            self._packs.move_to_end(file)
        while len(self._packs) > PACKS:
            self._packs.popitem(last=False)
        return found


def _pages(runs: Iterable[Run]) -> Iterator[tuple[int, bytes, bytes]]:
    """Offset in the memory, hash and content of each page."""
    for run in runs:
        content = os.pread(run.file.descriptor, run.size, run.offset)
        for at in range(0, run.size, PAGE):
            page = content[at : at + PAGE]
            yield run.begin + at, blake2b(page, digest_size=20).digest(), page


def _add(runs: list[Run], page: Run) -> None:
    """Add a page, as a part of the last run where it follows that."""
    if runs:
        last = runs[-1]
        if last.end == page.begin and last.file is page.file and last.offset + last.size == page.offset:
            runs[-1] = last._replace(size=last.size + page.size)
            return
    runs.append(page)
