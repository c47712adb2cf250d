"""The in-memory cache of program bytes by CID, so that a program is not transferred again for each run.

Invariants:
1. The bytes stored under a CID match it: the CID is computed here, and a claimed CID is verified.
2. The cache holds at most `max_count` programs and `max_bytes` bytes, and evicts the least recently used
   program first.
3. A running program is pinned once per process, and is never evicted. If pinned programs leave no space,
   `put` raises `LimitError` and changes nothing.
4. Putting, getting, pinning and unpinning count as a use; `has` and the counters do not.
5. All methods are thread-safe and do no I/O. Hashing happens outside the lock.
"""

from __future__ import annotations

import threading
from collections import OrderedDict

from wetware.errors import LimitError, LocalError
from wetware.wasm.binary.cid import Cid, CidMismatchError

__all__ = ["DEFAULT_MAX_BYTES", "DEFAULT_MAX_CACHED_PROGRAMS", "BytecodeCache", "NotCachedError"]

DEFAULT_MAX_CACHED_PROGRAMS = 4096
"""The default maximum number of programs. Each needs about 1 KB of bookkeeping."""

DEFAULT_MAX_BYTES = 768 * 1024 * 1024
"""The default maximum total size, a third of which can go to `Loader.resident`."""


class NotCachedError(LocalError):
    """The program is not in the cache: it was never added, or has been evicted."""


class _PinnedEntry:
    __slots__ = ("bytecode", "pins")

    def __init__(self, bytecode: bytes) -> None:
        self.bytecode = bytecode
        self.pins = 1


class BytecodeCache:
    """A bounded LRU cache of programs by CID.

    Attributes:
        max_count: The maximum number of programs.
        max_bytes: Their maximum total size.
    """

    def __init__(
        self, *, max_count: int = DEFAULT_MAX_CACHED_PROGRAMS, max_bytes: int = DEFAULT_MAX_BYTES
    ) -> None:
        self.max_count = max_count
        self.max_bytes = max_bytes
        self._lock = threading.Lock()
        self._idle: OrderedDict[Cid, bytes] = OrderedDict()  # least recently used first
        self._pinned: dict[Cid, _PinnedEntry] = {}
        self._bytes = 0
        self._pinned_bytes = 0

    def put(self, bytecode: bytes, *, expected: Cid | None = None, pin: bool = False) -> Cid:
        """Store a program and return its CID. With `pin`, also pin it atomically.

        Raises:
            CidMismatchError: `expected` is not the CID of these bytes. Nothing was stored.
            LimitError: The program would not fit even after evicting all unpinned programs. Nothing was
                evicted.
        """
        bytecode = bytes(bytecode)
        cid = Cid.of(bytecode)
        if expected is not None and expected != cid:
            raise CidMismatchError(f"the bytes have CID {cid}, but {expected} was expected; fetch them again")
        with self._lock:
            if cid not in self._idle and cid not in self._pinned:
                self._evict_to_fit(len(bytecode))
                self._idle[cid] = bytecode
                self._bytes += len(bytecode)
            if pin:
                self._pin(cid)
            elif cid in self._idle:
                self._idle.move_to_end(cid)
        return cid

    def get(self, cid: Cid) -> bytes | None:
        """Return the program's bytes, or None if it is not cached. This marks the entry as recently used."""
        with self._lock:
            if pinned := self._pinned.get(cid):
                return pinned.bytecode
            bytecode = self._idle.get(cid)
            if bytecode is not None:
                self._idle.move_to_end(cid)
            return bytecode

    def has(self, cid: Cid) -> bool:
        """Return whether the program is cached right now. Unlike `pin`, this does not prevent eviction."""
        with self._lock:
            return cid in self._pinned or cid in self._idle

    def pin(self, cid: Cid) -> bytes:
        """Prevent eviction until a matching `unpin`, and return the bytes. Raises `NotCachedError`."""
        with self._lock:
            return self._pin(cid)

    def unpin(self, cid: Cid) -> None:
        """Release one pin. Raises `NotCachedError` if the program is not pinned."""
        with self._lock:
            pinned = self._pinned.get(cid)
            if pinned is None:
                raise NotCachedError(f"{cid} is not pinned; unpin it once for each pin")
            pinned.pins -= 1
            if not pinned.pins:
                del self._pinned[cid]
                self._pinned_bytes -= len(pinned.bytecode)
                self._idle[cid] = pinned.bytecode

    @property
    def count(self) -> int:
        """The number of programs held."""
        with self._lock:
            return len(self._idle) + len(self._pinned)

    @property
    def total_bytes(self) -> int:
        """The sum of the sizes of the programs held."""
        with self._lock:
            return self._bytes

    def _pin(self, cid: Cid) -> bytes:
        if pinned := self._pinned.get(cid):
            pinned.pins += 1
            return pinned.bytecode
        bytecode = self._idle.pop(cid, None)
        if bytecode is None:
            raise NotCachedError(f"bytecode for cid {cid} not found; upload it first")
        self._pinned[cid] = _PinnedEntry(bytecode)
        self._pinned_bytes += len(bytecode)
        return bytecode

    def _evict_to_fit(self, size: int) -> None:
        needed = self._pinned_bytes + size
        if needed > self.max_bytes:
            raise LimitError(
                f"a program of {size} bytes does not fit: {self._pinned_bytes} of {self.max_bytes} bytes of "
                "the bytecode cache are held by running processes; raise the limit or end some processes",
                limit="bytecode-bytes",
                used=needed,
                allowed=self.max_bytes,
            )
        if len(self._pinned) >= self.max_count:
            raise LimitError(
                f"cannot cache another program: running processes hold all {self.max_count} slots of the "
                "bytecode cache; raise the limit or end some processes",
                limit="bytecode-count",
                used=len(self._pinned) + 1,
                allowed=self.max_count,
            )
        while self._bytes + size > self.max_bytes or len(self._idle) + len(self._pinned) >= self.max_count:
            _, dropped = self._idle.popitem(last=False)
            self._bytes -= len(dropped)
