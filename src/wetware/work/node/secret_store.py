"""The secrets of accounts, which nodes keep encrypted and give to work by name.

    secret/ACCOUNT/NAME     the CID of the blob that has the encrypted value, and the key of that blob

Rules that hold here:

1. A value is never in the store, and so in no log, snapshot or etcd. It is a blob, encrypted under a key of
   its own (envelope encryption), which as many nodes keep as vote (test_no_disk_has_the_value).
2. Where the cluster has a key, the blob's key is sealed with it: a data directory alone opens no secret.
   When another cluster key comes into use, all records are sealed anew (test_a_rotation).
3. No handle reaches these records but those of nodes, and no call returns a value.

The named tests are in `tests/work/test_kept_secrets.py`.
"""

from __future__ import annotations

import asyncio
import logging
import os
import re
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final

from wetware.cluster.keys.cluster_key import KEY_BYTES, NONCE_BYTES, ClusterKey, KeyRing, SealError
from wetware.errors import LimitError, LocalError, RemoteError, WetwareError
from wetware.kv.client import Store
from wetware.schema.secrets_capnp import Secrets_Server
from wetware.services.blobs.client import Blobs
from wetware.work.core.records import Record

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.kv.server import StoreService
    from wetware.services.blobs.server import NodeBlobs

__all__ = ["SECRETS", "KeptSecrets", "check_name"]

SECRETS: Final = "secrets"
"""The name of an account's secrets in sessions and policies."""
RECORDS: Final = "secret/"
MOST: Final = 256
"""The most secrets of an account."""
LARGEST: Final = 64 * 1024
"""The most bytes of a value."""
LOOK: Final = 1.0
"""Seconds between two tries to seal the records anew."""
_NAME: Final = re.compile(r"[\w.-]{1,100}", re.ASCII)

_log: Final = logging.getLogger("wetware.jobs")


@dataclass(frozen=True, slots=True)
class Envelope(Record):
    """The record of a secret.

    Attributes:
        blob: the CID of the encrypted value.
        key: the key of the blob; sealed where `sealer` is not empty.
        sealer: the id of the cluster key that has sealed it.
    """

    blob: str = ""
    key: bytes = b""
    sealer: bytes = b""


def check_name(name: object) -> None:
    """Raise `LocalError` for an invalid name. The message leaves it out: it may be a value, by mistake."""
    if not isinstance(name, str) or not _NAME.fullmatch(name):
        raise LocalError("the name of a secret has up to 100 letters, digits, dots, hyphens and underscores")


class KeptSecrets:
    """The secrets of all accounts, as one node reaches them.

    Args:
        service: the node's store.
        blobs: the node's blobs.
    """

    def __init__(self, service: StoreService[Any], blobs: NodeBlobs[Any]) -> None:
        self._service = service
        self._blobs = blobs
        self._ring: KeyRing | None = None
        self._rotated = asyncio.Event()

    def of(self, account: object) -> Secrets_Server:
        """The capability of an account's secrets."""
        return _AccountSecrets(self, account)

    def records(self, account: object) -> Store:
        """The records of an account, by the names of its secrets; refused once the account is revoked."""
        return Store(self._service.own(f"{RECORDS}{account}/", account))

    async def set(self, account: object, name: str, value: str) -> None:
        """Keep a secret. Raises `LocalError`, `LimitError`, and the errors of the store."""
        check_name(name)
        content, records = value.encode(), self.records(account)
        if len(content) > LARGEST:
            raise LimitError(
                f"a secret has at most {LARGEST} bytes, and this one {len(content)}",
                limit="secret",
                used=len(content),
                allowed=LARGEST,
            )
        if len([item async for item in records.items() if item.key != name]) >= MOST:
            raise LimitError(
                f"an account has at most {MOST} secrets: remove some", limit=SECRETS, used=MOST, allowed=MOST
            )
        key, purpose = os.urandom(KEY_BYTES), _purpose(f"{account}/{name}")
        encrypted = KeyRing([ClusterKey(key)]).seal(purpose, content, os.urandom(NONCE_BYTES))
        blob = str(await Blobs(self._blobs.handle()).put(encrypted, pin=False))
        await records.put(name, self._sealed(Envelope(blob, key), purpose).content(), blobs=[blob])

    async def value(self, account: object, name: str) -> str:
        """The value of a secret. Raises `RemoteError` where there is none, or this node cannot open it."""
        found = await self.records(account).get(name)
        if found is None:
            raise RemoteError(f"there is no secret {name!r}: `ww secret set {name}` keeps one")
        purpose = _purpose(f"{account}/{name}")
        try:
            envelope = self._opened(Envelope.read(found.value), purpose)
        except SealError:
            raise RemoteError(
                f"the secret {name!r} is sealed with a cluster key that this node does not have: give the "
                f"node that key, or set the secret again"
            ) from None
        blobs = Blobs(self._blobs.handle())
        await blobs.fetch(envelope.blob)
        return KeyRing([ClusterKey(envelope.key)]).open(purpose, await blobs.read(envelope.blob)).decode()

    # --- the cluster's keys
    def use_ring(self, ring: KeyRing | None) -> None:
        """Seal with the first of these keys from now on; None: the cluster has no key."""
        if ring is None:
            self._ring = None
            return
        # Earlier keys go on to open: the old key may be dropped before all records are sealed anew.
        earlier = () if self._ring is None else self._ring.keys
        self._ring = KeyRing([*ring.keys, *(key for key in earlier if key not in ring.keys)])
        self._rotated.set()

    async def follow_rotations(self, has_store: Callable[[], bool]) -> None:
        """Seal the records anew after each `use_ring`, until cancelled. To ask a store would found one."""
        while True:
            await self._rotated.wait()
            if has_store():
                self._rotated.clear()
                try:
                    await self._seal_all()
                    continue
                except WetwareError as error:
                    _log.debug("secrets could not be sealed anew yet: %s", error)
                    self._rotated.set()
            await asyncio.sleep(LOOK)

    async def _seal_all(self) -> None:
        records = Store(self._service.own(RECORDS))
        async for item in records.items():
            try:
                envelope = Envelope.read(item.value)
                if self._ring is None or envelope.sealer == self._ring.keys[0].id:
                    continue
                sealed = self._sealed(self._opened(envelope, _purpose(item.key)), _purpose(item.key))
            except (LocalError, SealError) as error:
                _log.warning("the secret %s cannot be opened here: %s", item.key, error)
                continue
            put = {item.key: sealed.content()}
            if not await records.commit(expect={item.key: item.version}, put=put, blobs=[sealed.blob]):
                self._rotated.set()  # whoever was faster may have sealed with the old key

    def _sealed(self, envelope: Envelope, purpose: str) -> Envelope:
        if self._ring is None:
            return envelope
        key = self._ring.seal(purpose, envelope.key, os.urandom(NONCE_BYTES))
        return replace(envelope, key=key, sealer=self._ring.keys[0].id)

    def _opened(self, envelope: Envelope, purpose: str) -> Envelope:
        if not envelope.sealer:
            return envelope
        if self._ring is None:
            raise SealError("this node has no cluster key")
        return Envelope(envelope.blob, self._ring.open(purpose, envelope.key))


def _purpose(place: str) -> str:
    """The purpose of a secret's seals: a record that is copied to another account or name does not open."""
    return f"secret {place}"


class _AccountSecrets(Secrets_Server):
    """The secrets of one account."""

    __slots__ = ("_account", "_kept", "_records")

    def __init__(self, kept: KeptSecrets, account: object) -> None:
        self._kept = kept
        self._account = account
        self._records = kept.records(account)  # made now, so that a later revocation finds the handle

    async def set(self, *, name: str, value: str, context: Any) -> None:
        await self._records.revision()  # which refuses a revoked account
        await self._kept.set(self._account, name, value)

    async def list(self, *, context: Any) -> Any:
        return {"names": [item.key async for item in self._records.items()]}

    async def remove(self, *, name: str, context: Any) -> None:
        check_name(name)
        await self._records.delete(name)
