"""Directory listings: each directory is read completely once, and its entries are served from memory.

If a directory were read from its start for every chunk that a guest requests, listing would take quadratic
time, and a guest that deletes the files it has seen would skip as many others.

Invariants:

1. A listing starts at cookie 0, and has the entries of that moment.
2. A listing is dropped once it has been served to its end, and the oldest is dropped if all together exceed
   `MAX_CACHED_BYTES`. A guest that continues a dropped listing gets the directory's current entries from
   there on.
3. A directory with more than `MAX_LISTING_BYTES` bytes of entries is read in chunks of that size.
4. Listings are charged to their process.

An entry is a 24-byte header (the next entry's cookie, the inode, the name's length and the type) and the
name.
"""

from __future__ import annotations

import struct
from collections import deque
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from wetware.wasm.memory.host_memory import HostMemory

__all__ = ["MAX_LISTING_BYTES", "Listing", "Listings", "entries"]

MAX_LISTING_BYTES: Final = 16 * 1024 * 1024
"""The maximum size of the entries that are read at once: about 400,000 files."""
MAX_CACHED_BYTES: Final = 2 * MAX_LISTING_BYTES
_LISTING_OBJECT_BYTES: Final = 512
DIRENT_HEADER: Final = struct.Struct("<QQIBxxx")


def entries(raw: bytes, at: int = 0) -> Iterator[tuple[int, int, int, int]]:
    """Yield (next cookie, file type, name start, name end) for each complete directory entry in `raw`."""
    while at + DIRENT_HEADER.size <= len(raw):
        following, _, length, kind = DIRENT_HEADER.unpack_from(raw, at)
        begin = at + DIRENT_HEADER.size
        at = begin + length
        if at > len(raw):
            return
        yield following, kind, begin, at


class Listing:
    """A cached listing of all or part of a directory.

    Args:
        cookie: The cookie of the first entry.
        raw: The encoded entries from that cookie onwards.
        complete: Whether the directory's last entry is included.
    """

    __slots__ = ("_complete", "_first", "_offset_by_cookie", "_raw")

    def __init__(self, cookie: int, raw: bytes, *, complete: bool) -> None:
        self._first = cookie
        self._raw = raw
        self._complete = complete
        self._offset_by_cookie = {cookie: 0}  # cookie -> offset, of entries that the guest may ask for next

    @property
    def size(self) -> int:
        return len(self._raw)

    def read_chunk(self, cookie: int, length: int) -> bytes | None:
        """Return up to `length` bytes of entries, starting at a cookie.

        A shorter result means that the directory has no more entries. Returns None if the listing does not
        contain all the requested entries.
        """
        at = self._offset_by_cookie.get(cookie)
        if at is None:
            starts = min(self._offset_by_cookie.values()), 0  # it is most likely in the previous chunk
            known = (
                (following, end) for start in starts for following, _, _, end in entries(self._raw, start)
            )
            at = 0 if cookie == self._first else next((end for next_, end in known if next_ == cookie), None)
            if at is None:
                return None
        chunk = self._raw[at : at + length]
        if len(chunk) < length and not self._complete:
            return None
        self._offset_by_cookie = {cookie: at}
        for following, _, _, end in deque(entries(chunk), 1):  # all offsets would take more than the entries
            self._offset_by_cookie[following] = at + end
        return chunk


class Listings:
    """The cached directory listings of one process, keyed by descriptor."""

    __slots__ = ("_memory", "_open")

    def __init__(self, memory: HostMemory) -> None:
        self._memory = memory
        self._open: dict[int, Listing] = {}

    def read_chunk(self, descriptor: int, cookie: int, length: int) -> bytes | None:
        """Like `Listing.read_chunk`, but also return None if the descriptor has no listing."""
        listing = self._open.get(descriptor)
        chunk = None if listing is None else listing.read_chunk(cookie, length)
        if chunk is not None and len(chunk) < length:
            self.forget(descriptor)
        return chunk

    def cache_listing(self, descriptor: int, listing: Listing) -> None:
        """Keep a listing that has just been read. Raises `EndOfProcess` if it exceeds the memory limit."""
        self.forget(descriptor)
        size = listing.size + _LISTING_OBJECT_BYTES
        while self._open and (
            sum(kept.size for kept in self._open.values()) + listing.size > MAX_CACHED_BYTES
            or not self._memory.hold(descriptor, size)
        ):
            self.forget(next(iter(self._open)))
        self._memory.require(descriptor, size, "directory listings")
        self._open[descriptor] = listing

    def forget(self, descriptor: int) -> None:
        """Drop a descriptor's listing, if it has one."""
        if self._open.pop(descriptor, None) is not None:
            self._memory.hold(descriptor, 0)
