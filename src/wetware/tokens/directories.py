"""Makes the store refer to the blobs that templates grant, so that they are replicated and backed up.

    gateway/directories/CID       refers to a shared blob
    kept/directory/ACCOUNT/CID    refers to a blob that an account can read only as its holder

A reference from the template's own key would publish a private blob, and would not let a tenant read the
replicas. Under `kept/`, a blob stays private to the key's account (`kv/blob_owners.py`).
"""

from __future__ import annotations

import contextlib
import logging
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError, WetwareError
from wetware.services.blobs.core.blob_cid import BlobCid

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Mapping

    from wetware.cluster.keys.identity import PeerId
    from wetware.kv.client import Store
    from wetware.services.blobs.server import NodeBlobs

__all__ = ["PRIVATE_PREFIX", "reference_directories"]

PRIVATE_PREFIX: Final = "kept/directory/"
_SHARED_PREFIX: Final = "gateway/directories/"

_log: Final = logging.getLogger("wetware.store")


async def reference_directories(
    records: Store,
    blobs: NodeBlobs[PeerId],
    templates: Callable[[], Awaitable[Mapping[str, Mapping[str, object]]]],
) -> list[BlobCid]:
    """Add and remove references until they match the templates. Return the blobs for which that fails."""
    # Read first, or the reference of a template that is being added would count as unused.
    present = {
        item.key for prefix in (_SHARED_PREFIX, PRIVATE_PREFIX) async for item in records.items(prefix)
    }
    named = {str(cid): cid for table in (await templates()).values() for cid in _blobs_of(table)}
    for key in present:
        if key.rpartition("/")[2] not in named:
            await records.delete(key)
    missing = []
    for cid in named.values():
        copies = await (await blobs.ensure_open()).access_on_all_nodes(cid)
        # A copy without holders looks shared, so it must not outweigh a private one.
        is_shared = bool(copies) and not any(each.private for each in copies)
        keys = {f"{_SHARED_PREFIX}{cid}"} if is_shared else set()
        keys.update(
            f"{PRIVATE_PREFIX}{account}/{cid}"
            for each in copies
            for account in each.holders
            if account and not (is_shared and blobs.rights_of(account).viewer.shared)
        )
        problem = "" if copies else "no reachable node has it; send it again"
        try:
            for key in keys - present:
                await records.put(key, b"", blobs=[cid])
        except WetwareError as error:  # it must not keep other templates from being changed
            problem = str(error)
        if problem:
            _log.warning("cannot replicate the blob %s, which a template grants: %s", cid, problem)
            missing.append(cid)
    return missing


def _blobs_of(table: Mapping[str, object]) -> Iterator[BlobCid]:
    """Read only `dirs`, because an older template may no longer pass all checks."""
    dirs = table.get("dirs")
    for given in dirs.values() if isinstance(dirs, dict) else ():
        with contextlib.suppress(LocalError):  # a volume
            yield BlobCid.parse(str(given.get("blob") if isinstance(given, dict) else given))
