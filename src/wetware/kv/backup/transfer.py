"""The state that a backup and a restore in progress have in common."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from wetware.kv.blob_owners import parse_holds
from wetware.kv.blob_references import RECORD_PREFIX

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.kv.core.transaction import Item
    from wetware.services.blobs.core.access import Hold
    from wetware.services.blobs.core.blob_cid import BlobCid

__all__ = ["Transfer"]


class Transfer:
    """The state of a backup or restore in progress, including the blobs that its keys refer to."""

    def __init__(self) -> None:
        self.active = True
        self.lock = asyncio.Lock()  # calls are handled concurrently, but must take effect in order
        self._written: set[int] = set()
        self._records: list[Item] = []

    def track_blobs(self, items: Sequence[Item]) -> None:
        self._written.update(hash((item.key, item.version)) for item in items)
        self._records += [item for item in items if item.key.startswith(RECORD_PREFIX)]

    def named_blobs(self) -> dict[BlobCid, set[Hold]]:
        named: dict[BlobCid, set[Hold]] = {}
        for record in self._records:
            key = record.key.removeprefix(RECORD_PREFIX)
            if hash((key, record.version)) in self._written:  # otherwise the key was overwritten since
                for cid, hold in parse_holds(key, record.value):
                    named.setdefault(cid, set()).add(hold)
        return named
