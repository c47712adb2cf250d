"""What one node knows about the store's bucket, for `ww doctor`."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final, NotRequired, TypedDict

from wetware.errors import WetwareError
from wetware.kv.bucket.objects import BucketError
from wetware.kv.bucket.records import HOME_KEY, Home

if TYPE_CHECKING:
    from wetware.kv.bucket.blobs import BucketBlobs
    from wetware.kv.cluster_store import ClusterStore

__all__ = ["BucketReport", "bucket_report"]

PROBE_TIMEOUT_SECONDS: Final = 6.0


class BucketReport(TypedDict):
    """A node's report.

    Attributes:
        url: the node's bucket; empty if it has none.
        store_url: the bucket that the store has used; empty if it has used none.
        problem: why the node cannot use its bucket, or cannot move or delete blobs; usually empty.
        waiting: the number of referenced blobs that are not in the bucket.
        other_folders: the folders of other stores under the same prefix.
        delete_after: the node's delay of deletion, in seconds.
    """

    url: str
    store_url: str
    problem: str
    waiting: int
    other_folders: list[str]
    delete_after: NotRequired[float]


async def bucket_report(store: ClusterStore) -> BucketReport:
    """Probe this node's bucket, if it has one. Raises the errors of the store."""
    found = (await store.get([HOME_KEY]))[0] if store.exists else []
    home, blobs = Home.decode(found[0].value) if found else None, store.blobs.bucket
    report = BucketReport(url="", store_url=home.url if home else "", problem="", waiting=0, other_folders=[])
    if blobs is None:
        return report
    report["url"], report["delete_after"] = blobs.bucket.url, blobs.bucket.delete_after or 0
    try:
        async with asyncio.timeout(PROBE_TIMEOUT_SECONDS):
            folders = await blobs.bucket.try_all_requests()
            if home is not None:
                await blobs.collector.check_history()
    except TimeoutError, BucketError:
        cause = blobs.bucket.failure or blobs.bucket.last_cause or "it does not respond"
        report["problem"] = f"work waits for the bucket, because {cause}"
    except WetwareError as error:
        report["problem"] = str(error)
    else:
        report["other_folders"] = sorted(set(folders) - {home.folder if home else ""})[:10]
        report["problem"] = _lasting_problem(blobs)
    if store.exists:
        await blobs.wait_for_catalog()
        await store.blobs.references.update()
        named, listing = store.blobs.references.by_blob().items(), blobs.catalog.listing
        report["waiting"] = sum(not all(listing.has(cid, hold) for hold in holds) for cid, holds in named)
    return report


def _lasting_problem(blobs: BucketBlobs) -> str:
    """Return a problem that a successful probe does not disprove."""
    if damaged := blobs.catalog.count_damaged():
        return f"{damaged} objects are missing or damaged: see the node's log"
    if blobs.bucket.delete_after is None and blobs.catalog.listing.retained:
        return "its --blob-store lacks the cluster's ?delete_after=…: add that, or use 0 to end the delay"
    if slow := blobs.bucket.problem:
        return f"work waits for the bucket, because {slow}"
    return next((f"{task} blobs fails: {error}" for task, error in blobs.problems.items()), "")
