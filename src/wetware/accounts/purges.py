"""Deletes the blobs and saved sessions of purged accounts, also on a node that was absent from the purge.

    purged/ACCOUNT         in the key-value store: the Unix time of the account's last purge
    ROOT/purged/ACCOUNT    in a node's blob store: the same value, once that node has applied it

Invariants:

1. A node applies each record once, when it can read the store.
2. It then deletes only what was written before the purge, and no blob that a value refers to: the account
   may have been admitted again.
3. The nodes that take part in a purge share the first one's record, so they need no other node's clock.

Tests: `tests/accounts/test_missed_purges.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import time
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.system.secret_files import write_private
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LocalError, WetwareError
from wetware.kv.core.transaction import Space
from wetware.kv.internal_records import InternalRecords

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from wetware.host.guest_sessions import Guests
    from wetware.kv.cluster_store import ClusterStore
    from wetware.services.blobs.core.access import Hold
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.store import BlobStore

__all__ = ["apply_missed_purges", "record_purge", "remove_blobs"]

_FOLDER: Final = "purged"
_SAME_PURGE_SECONDS: Final = 600.0
"""How far a node's clock may be from the time of a record, for it to belong to the running purge."""
RETRY_INTERVAL_SECONDS: Final = 1.0
POLL_INTERVAL_SECONDS: Final = 60.0
"""A running node can miss a purge too, during a partition."""

_log: Final = logging.getLogger(__name__)


async def record_purge(store: ClusterStore, blobs: BlobStore, account: str) -> None:
    """Record a purge that this node has applied, for the nodes that are absent."""
    records, key = InternalRecords(store.service, Space.FINISH), f"{_FOLDER}/{account}"
    found = await records.get(key)
    if (
        found is not None
        and _is_recent(found.value)  # an earlier purge's record would spare what was stored since
        and not await asyncio.to_thread(_is_applied, blobs, account, found.value)
    ):
        await asyncio.to_thread(_mark_applied, blobs, account, found.value)
        return
    value = repr(time.time()).encode()
    await asyncio.to_thread(_mark_applied, blobs, account, value)
    await records.commit(put={key: value})


async def apply_missed_purges(store: ClusterStore, guests: Guests) -> None:
    """Apply the recorded purges to this node's blobs, until cancelled."""
    started = time.time()
    while True:
        delay = RETRY_INTERVAL_SECONDS
        if store.exists:  # a read would create one
            with contextlib.suppress(WetwareError):  # `ww doctor` reports an unavailable store
                await _apply_records(store, guests, started)
                delay = POLL_INTERVAL_SECONDS
        await asyncio.sleep(delay)


async def _apply_records(store: ClusterStore, guests: Guests, started: float) -> None:
    async for item in InternalRecords(store.service).items(f"{_FOLDER}/"):
        blobs = (await guests.blobs.ensure_open()).store
        try:
            account = str(PeerId.parse(item.key.partition("/")[2]))  # it becomes part of paths
            if await asyncio.to_thread(_is_applied, blobs, account, item.value):
                continue
            if (before := float(item.value)) > time.time():  # it would cover what was stored since, too
                before = started
                _log.warning(
                    "the purge of %s has a time in the future, so this node deletes only what is older than "
                    "its own start: correct the nodes' clocks, and purge the account again if it is unused",
                    account,
                )
            await store.blobs.references.update(exact=True)
            await asyncio.to_thread(remove_blobs, blobs, account, before, store.blobs.references.by_blob())
            await asyncio.to_thread(_mark_applied, blobs, account, item.value)
        except (LocalError, OSError, ValueError) as error:
            _log.warning("cannot apply the record %r, and will try again: %s", item.key, error)


def _is_recent(value: bytes) -> bool:
    try:
        return abs(time.time() - float(value)) < _SAME_PURGE_SECONDS
    except ValueError:
        return False


def _is_applied(blobs: BlobStore, account: str, value: bytes) -> bool:
    try:
        return (blobs.root / _FOLDER / account).read_bytes() == value
    except FileNotFoundError:
        return False


def _mark_applied(blobs: BlobStore, account: str, value: bytes) -> None:
    with contextlib.suppress(LocalError, OSError):  # on a full disk, the record is applied again
        (blobs.root / _FOLDER).mkdir(mode=0o700, exist_ok=True)
        write_private(blobs.root / _FOLDER / account, value, replace=True)


def remove_blobs(
    store: BlobStore,
    account: str,
    before: float = math.inf,
    referenced: Mapping[BlobCid, Collection[Hold]] | None = None,
) -> None:
    """Delete the blobs and saved sessions that an account has stored before a Unix time.

    The `referenced` holds stay. Their times prove nothing: adding a hold that exists writes no file.
    """
    from wetware.sandbox.snapshots.session_index import SessionIndex
    from wetware.work.node.package_programs import forget_package_programs  # it loads the code that runs pip

    def owned(hold: Hold) -> bool:
        # A shared key survives the purge, and so must the blobs that it names.
        return hold.owner == account and (hold.private or hold.kind != "named")

    def is_unneeded(cid: BlobCid, hold: Hold) -> bool:
        return owned(hold) and hold not in (referenced or {}).get(cid, ())

    # First: removing a session rewrites the holds of its blob.
    earlier = [
        cid
        for cid, holds in store.all_holds()
        if any(map(owned, holds)) and store.holds.written_at(cid.hex) < before
    ]
    forget_package_programs(store, account)
    sessions = SessionIndex(store, account)
    for session in sessions.all():
        if session.saved < before:
            with contextlib.suppress(LocalError):  # it has expired meanwhile
                sessions.remove(session.name)
    # A later name for an earlier session leaves the holds of its blob as they were.
    later = {session.cid for session in sessions.all()}
    for cid in earlier:
        if cid not in later:
            store.discard(cid, partial(is_unneeded, cid))
