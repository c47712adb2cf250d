"""Lists the items of a keyspace that were written after a revision, without reading the older ones.

The retained events name the keys that have changed. If they do not reach back far enough, the versions of all
keys with the prefix are compared once. The outcome is cached, so that a caller who polls a quiet prefix of a
busy store needs only the events since its last call.

Tests: `tests/kv/test_changed_items.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.kv.core.transaction import MAX_TRANSACTION_BYTES

if TYPE_CHECKING:
    from wetware.kv.core.keyspace import Keyspace
    from wetware.kv.core.transaction import Item

__all__ = ["ChangedItems"]

MAX_CACHED_PREFIXES: Final = 256
MAX_CACHED_KEYS_PER_PREFIX: Final = 100
KEYS_PER_STEP: Final = 5000
"""The number of versions that are compared before the event loop gets a turn."""


class _Listing(NamedTuple):
    """The keys with a prefix whose versions are above `since`; complete up to `revision`."""

    since: int
    revision: int
    keys: list[str]


class ChangedItems:
    """Answers `Engine.page` with `since` for one keyspace."""

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self._listings: dict[str, _Listing] = {}  # by prefix, the least recently used first

    async def page(self, prefix: str, after: str, limit: int, since: int) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        revision = self._keyspace.revision
        keys = self._from_events(prefix, after, since)
        if keys is None:
            keys = await self._scan(prefix, after, limit, since)
        if not after and len(keys) <= min(limit, MAX_CACHED_KEYS_PER_PREFIX):
            self._listings.pop(prefix, None)
            self._listings[prefix] = _Listing(since, revision, keys)
            if len(self._listings) > MAX_CACHED_PREFIXES:
                del self._listings[next(iter(self._listings))]
        items: list[Item] = []
        size = 0
        for item in filter(None, map(self._keyspace.get, keys[:limit])):
            size += len(item.value)
            if items and size > MAX_TRANSACTION_BYTES:
                return items, True, revision
            items.append(item)
        return items, len(keys) > limit, revision

    def _from_events(self, prefix: str, after: str, since: int) -> list[str] | None:
        """Return all matching keys in order; None if the necessary events were compacted."""
        known = self._listings.get(prefix)
        if known is None or not known.since <= since <= known.revision:
            known = _Listing(since, since, [])
        if (changed := self._keyspace.changed_keys(prefix, known.revision)) is None:
            return None
        version = self._keyspace.version
        return sorted(key for key in changed.union(known.keys) if key > after and version(key) > since)

    async def _scan(self, prefix: str, after: str, limit: int, since: int) -> list[str]:
        """Return the matching keys in order: all of them, or more than `limit`."""
        found: list[str] = []
        version = self._keyspace.version
        while len(found) <= limit and (keys := self._keyspace.keys(prefix, after, KEYS_PER_STEP)):
            await asyncio.sleep(0)
            after = keys[-1]
            found = [key for key in (*found, *keys) if version(key) > since]  # some may have been deleted
        return found
