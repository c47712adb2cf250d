"""Divides a folder's entries into pages for the host, without reading the folder again for each page."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Final

from wetware.wasm.files.listing import entries
from wetware.wasm.posix.sandbox_access import PAGE_ENTRIES

if TYPE_CHECKING:
    from wetware.wasm.memory.host_memory import HostMemory
    from wetware.wasm.posix.descriptions import Description

__all__ = ["PagedListings"]

MAX_UNFINISHED_LISTINGS: Final = 4


class PagedListings:
    """The latest unfinished listings, as far as `memory` can pay for them. Requires the sandbox's lock."""

    def __init__(self, memory: HostMemory) -> None:
        self._memory = memory
        self._unfinished: dict[tuple[str, int], tuple[bytes, bool, int]] = {}

    def page(self, folder: Description, cookie: int) -> tuple[list[bytes], int | None]:
        """Return some names from a cookie on, and the next cookie if more may follow."""
        raw, complete, at = self._take((folder.path, cookie)) or (*folder.entries(cookie), 0)
        page = list(islice(entries(raw, at), PAGE_ENTRIES))
        names = [raw[begin:end] for _, _, begin, end in page]
        if not page:
            return names, None
        cookie, _, _, at = page[-1]
        if next(entries(raw, at), None) is None:
            return names, None if complete else cookie
        self._take(key := (folder.path, cookie))
        if len(self._unfinished) >= MAX_UNFINISHED_LISTINGS:
            self._take(next(iter(self._unfinished)))
        if self._memory.hold(key, len(raw)):
            self._unfinished[key] = raw, complete, at
        return names, cookie

    def _take(self, key: tuple[str, int]) -> tuple[bytes, bool, int] | None:
        self._memory.hold(key, 0)
        return self._unfinished.pop(key, None)
