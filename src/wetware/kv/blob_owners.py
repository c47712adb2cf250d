"""Decides which account owns the blobs that are referenced from the key-value store. No I/O."""

from __future__ import annotations

import contextlib
import re
from typing import Final

from wetware.cluster.core.policy import TENANT_PREFIX_ROOT
from wetware.errors import WetwareError
from wetware.services.blobs.core.access import Hold
from wetware.services.blobs.core.blob_cid import BlobCid

__all__ = ["eviction_hold_for_key", "key_owner", "parse_holds"]

_OWNED_KEY_PATTERN: Final = re.compile(
    rf"\0(?:work|secret|kept/\w+)/([^/]+)/|{TENANT_PREFIX_ROOT}(\w{{46,}})/"
)


def key_owner(key: str) -> str:
    """Return the account that owns a key, or "" if the key is shared.

    A key has an owner if it belongs to a job or other work, to a secret, to a sandbox, or to a tenant.
    """
    found = _OWNED_KEY_PATTERN.match(key)
    return "" if found is None else found[1] or found[2]


def eviction_hold_for_key(key: str, writer: str) -> Hold:
    """Return the `Hold` record that protects the blobs referenced by a key's value from eviction.

    Unless the key is shared, the hold also hides the blobs from other accounts.
    """
    owner = key_owner(key)
    return Hold(owner or writer, "named", private=bool(owner))


def parse_holds(key: str, record: bytes) -> list[tuple[BlobCid, Hold]]:
    """Parse a key's blob reference record (see `named_blobs.py`). Invalid lines are skipped."""
    holds = []
    for line in record.decode(errors="replace").splitlines():
        cid, _, owner = line.partition(" ")
        with contextlib.suppress(WetwareError):
            holds.append((BlobCid.parse(cid), eviction_hold_for_key(key, owner)))
    return holds
