"""The entries of a capability store: names, versions, and a change log. This module does no I/O.

Invariants:

1. Each change increments the revision. An entry's version is the revision at which it was set.
2. Entries and the bytes of their names count toward the quota of the account that set them. If the quota is
   full, the account's oldest lost entries are deleted first.
3. `changes` returns the latest state of each changed entry, oldest first. Only the newest `MAX_TOMBSTONES`
   deletions are retained; a caller that is further behind must list everything again.
4. A lost entry keeps its name and version, but no reference to its capability.

Tested in `tests/services/test_capstore_table.py`.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from itertools import islice
from typing import TYPE_CHECKING, Final, Generic, Literal, NamedTuple, TypeVar

from wetware.errors import BrokenError, LocalError, RemoteError

if TYPE_CHECKING:
    from wetware.base.quota import Quota

__all__ = [
    "ENTRY_QUOTA",
    "MAX_NAME_BYTES",
    "MAX_TOMBSTONES",
    "NAME_BYTES_QUOTA",
    "PAGE_SIZE",
    "Change",
    "LostEntryError",
    "Table",
]
__all__ += ["UnknownEntryError"]

C = TypeVar("C")
State = Literal["live", "lost", "deleted"]

ENTRY_QUOTA: Final = "stored capabilities"
NAME_BYTES_QUOTA: Final = "bytes of their names"
"""The name of the quota for the total size of capability names."""
MAX_NAME_BYTES: Final = 255
PAGE_SIZE: Final = 1000
"""The maximum number of entries in one response."""
MAX_TOMBSTONES: Final = 1024


class UnknownEntryError(RemoteError):
    """The store has no entry with this name."""


class LostEntryError(BrokenError):
    """The program or node that provided an entry's capability is gone."""


class Change(NamedTuple):
    """The state of an entry after a change."""

    name: str
    version: int
    state: State


class _Entry(Generic[C]):
    """An entry of the table. `capability` becomes None when the provider is lost.

    `revision` is the revision at which the entry was last set or marked as lost.
    """

    __slots__ = ("capability", "quota", "revision", "size", "version")

    def __init__(self, capability: C, version: int, quota: Quota, size: int) -> None:
        self.capability: C | None = capability
        self.version = self.revision = version
        self.quota = quota
        self.size = size


class Table(Generic[C]):
    """The table of named capabilities on one node.

    Attributes:
        revision: the revision of the last change.
    """

    def __init__(self) -> None:
        self.revision = 0
        self._entries: dict[str, _Entry[C]] = {}
        self._names: list[str] = []  # sorted
        self._deleted: dict[str, int] = {}  # name -> revision, oldest first
        self._compacted_revision = 0
        """The revision of the newest deletion that is no longer retained."""
        self._log: list[tuple[int, str]] = []
        """The changes, oldest first. A later change to the same name makes an item obsolete."""

    def __len__(self) -> int:
        return len(self._entries)

    def page_of_live_entries(self, after: str, limit: int) -> tuple[list[tuple[str, C]], str]:
        """Return a page of the entries that are not lost, and the cursor for the next page.

        The cursor is "" after the last page.
        """
        names = self._names[(start := bisect_right(self._names, after)) : start + limit]
        capabilities = [(name, self._entries[name].capability) for name in names]
        living = [(name, held) for name, held in capabilities if held is not None]
        return living, names[-1] if start + limit < len(self._names) else ""

    # --- reading ---
    def get(self, name: str) -> tuple[C, int]:
        """Return an entry's capability and version.

        Raises:
            UnknownEntryError: there is no such entry.
            LostEntryError: the provider of the capability is gone.
        """
        entry = self._entries.get(name)
        if entry is None:
            raise UnknownEntryError(f"capability with id {name!r} not found")
        if entry.capability is None:
            raise LostEntryError(
                f"the provider of the capability {name!r} is gone: "
                "a running program must store a capability under this name again"
            )
        return entry.capability, entry.version

    def version(self, name: str) -> int:
        """Return an entry's version, or 0 if it is missing or lost."""
        entry = self._entries.get(name)
        return 0 if entry is None or entry.capability is None else entry.version

    def page(self, prefix: str, after: str = "", limit: int = PAGE_SIZE) -> tuple[list[Change], bool]:
        """Return a page of entries sorted by name, and whether more follow."""
        names = self._names
        start = bisect_left(names, prefix) if after < prefix else bisect_right(names, after)
        found: list[Change] = []
        for name in islice(names, start, None):
            if not name.startswith(prefix):
                break
            if len(found) == limit:
                return found, True
            found.append(self._latest_change_of(name))
        return found, False

    def changes(self, prefix: str, since: int) -> tuple[list[Change], int] | None:
        """Return a page of the changes after revision `since`, and the last revision that the page covers.

        Return None if the records of deletions after `since` have been discarded. The caller must then list
        all entries again.
        """
        if not self._compacted_revision <= since <= self.revision:
            return None
        found: list[Change] = []
        for revision, name in islice(
            self._log, bisect_right(self._log, since, key=_revision_of_change), None
        ):
            if name.startswith(prefix) and self._last_change_revision(name) == revision:
                if len(found) == PAGE_SIZE:
                    return found, self._last_change_revision(found[-1].name)
                found.append(self._latest_change_of(name))
        return found, self.revision

    def _last_change_revision(self, name: str) -> int:
        entry = self._entries.get(name)
        return self._deleted.get(name, 0) if entry is None else entry.revision

    def _latest_change_of(self, name: str) -> Change:
        entry = self._entries.get(name)
        if entry is None:
            return Change(name, self._deleted[name], "deleted")
        return Change(name, entry.version, "lost" if entry.capability is None else "live")

    # --- writing ---
    def set(self, name: str, capability: C, quota: Quota) -> int:
        """Store a capability, count it toward `quota`, and return the entry's version.

        Raises:
            LocalError: the name is empty or too long.
            LimitError: the quota of the account or the node is full.
        """
        size = self.check_can_set(name, quota)
        old = self._entries.get(name)
        self._deleted.pop(name, None)
        if old is None:
            insort(self._names, name)
        else:
            _adjust_quota(old, -1)
        revision = self._log_change(name)
        entry = self._entries[name] = _Entry(capability, revision, quota, size)
        _adjust_quota(entry, 1)
        return revision

    def check_can_set(self, name: str, quota: Quota) -> int:
        """Check that an entry could be set, and return the size of its name.

        Raises the same errors as `set`.
        """
        size = len(name.encode(errors="surrogatepass"))
        if not 0 < size <= MAX_NAME_BYTES:
            raise LocalError(f"a capability name must be 1 to {MAX_NAME_BYTES} bytes long, not {size}")
        old = self._entries.get(name)
        if old is not None:
            _adjust_quota(old, -1)
        try:
            self._ensure_capacity(name, quota, size)
        finally:
            if old is not None:
                _adjust_quota(old, 1)
        return size

    def _ensure_capacity(self, name: str, quota: Quota, size: int) -> None:
        if quota.fits(ENTRY_QUOTA) and quota.fits(NAME_BYTES_QUOTA, size):
            return
        lost = sorted(
            (entry.revision, other)
            for other, entry in self._entries.items()
            if entry.capability is None and entry.quota is quota and other != name
        )
        for _, other in lost:
            self.delete(other)
            if quota.fits(ENTRY_QUOTA) and quota.fits(NAME_BYTES_QUOTA, size):
                return
        for kind, amount in ((ENTRY_QUOTA, 1), (NAME_BYTES_QUOTA, size)):
            quota.acquire(kind, amount)
            quota.add(kind, -amount)

    def delete(self, name: str, version: int = 0) -> bool:
        """Delete an entry if it has this version, and return whether it was deleted.

        A `version` of 0 matches any version.
        """
        entry = self._entries.get(name)
        if entry is None or version not in (0, entry.version):
            return False
        del self._entries[name]
        del self._names[bisect_left(self._names, name)]
        _adjust_quota(entry, -1)
        self._deleted[name] = self._log_change(name)
        if len(self._deleted) > MAX_TOMBSTONES:
            oldest = next(iter(self._deleted))
            self._compacted_revision = self._deleted.pop(oldest)
        return True

    def mark_lost(self, name: str, capability: C) -> bool:
        """Mark an entry as lost if it still holds `capability`. Return whether it did."""
        entry = self._entries.get(name)
        if entry is None or entry.capability is None or entry.capability is not capability:
            return False
        entry.capability = None
        entry.revision = self._log_change(name)
        return True

    def delete_account_entries(self, quota: Quota) -> list[str]:
        """Delete all entries of an account, and return their names."""
        names = [name for name, entry in self._entries.items() if entry.quota is quota]
        for name in names:
            self.delete(name)
        return names

    def _log_change(self, name: str) -> int:
        self.revision += 1
        log = self._log
        log.append((self.revision, name))
        if len(log) > 2 * (len(self._entries) + len(self._deleted)) + MAX_TOMBSTONES:
            # Always keep the last change: its entry does not have the new revision yet, so it looks obsolete.
            self._log = [item for item in log[:-1] if self._last_change_revision(item[1]) == item[0]] + log[
                -1:
            ]
        return self.revision


def _revision_of_change(change: tuple[int, str]) -> int:
    return change[0]


def _adjust_quota(entry: _Entry[C], sign: int) -> None:
    entry.quota.add(ENTRY_QUOTA, sign)
    entry.quota.add(NAME_BYTES_QUOTA, sign * entry.size)
