"""The secrets of accounts, which nodes keep encrypted and give to work by name.

    secret/ACCOUNT/NAME     the CID of the blob that has the encrypted value, and the key of that blob

Rules that hold here:

1. A value is never in the store, and so in no log, snapshot or etcd. It is a blob, encrypted under a key of
   its own (envelope encryption), which as many nodes keep as vote (test_no_disk_has_the_value).
2. Where the cluster has a key, the blob's key is sealed with it: a data directory alone opens no secret.
   When another cluster key comes into use, each value is encrypted under a new key and its old blob is
   deleted: old log entries still contain the old key (test_a_rotation).
3. No handle reaches these records but those of nodes, and no call returns a value.

The named tests are in `tests/work/test_work_secrets.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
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
from wetware.services.blobs.core.access import Viewer
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.rights import BlobRights
from wetware.work.core.records import Record

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection

    from wetware.kv.core.transaction import Item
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
        forget: deletes an account's blob on all nodes.
    """

    def __init__(
        self,
        service: StoreService[Any],
        blobs: NodeBlobs[Any],
        forget: Callable[[BlobCid, str], Awaitable[None]],
    ) -> None:
        self._forget = forget
        self._service = service
        self._blobs = blobs
        self._ring: KeyRing | None = None
        self._rotated = asyncio.Event()
        self._delayed: set[str] = set()  # the secrets whose failed rotation was logged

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
        old = await records.get(name)
        envelope = await self._encrypt(str(account), name, content)
        await records.put(name, envelope.content(), blobs=[envelope.blob])
        await self._delete_blob(str(account), old)

    async def remove(self, account: object, name: str) -> None:
        """Delete a secret and its blob, if there is one."""
        records = self.records(account)
        old = await records.get(name)
        await records.delete(name)
        await self._delete_blob(str(account), old)

    async def value(self, account: object, name: str) -> str:
        """The value of a secret. Raises `RemoteError` where there is none, or this node cannot open it."""
        records = self.records(account)
        found = await records.get(name)
        while found is not None:
            try:
                return (await self._decrypt(str(account), name, Envelope.read(found.value))).decode()
            except SealError:
                raise RemoteError(
                    f"the secret {name!r} is sealed with a cluster key that this node does not have: give "
                    f"the node that key, or set the secret again"
                ) from None
            except WetwareError:
                tried, found = found, await records.get(name)
                if found == tried:  # otherwise the secret was replaced meanwhile, and its blob deleted
                    raise
        raise RemoteError(f"there is no secret {name!r}: `ww secret set {name}` keeps one")

    def _blobs_of(self, account: str) -> Blobs:
        # `shared`, because nodes of earlier versions do not report who holds a blob
        return Blobs(self._blobs.handle(None, BlobRights(Viewer(account, shared=True))))

    async def _encrypt(self, account: str, name: str, content: bytes) -> Envelope:
        """Store a value as a blob under a new key. Return its sealed record."""
        key, purpose = os.urandom(KEY_BYTES), _purpose(f"{account}/{name}")
        encrypted = KeyRing([ClusterKey(key)]).seal(purpose, content, os.urandom(NONCE_BYTES))
        blob = await self._blobs_of(account).put(encrypted, pin=False)
        return self._sealed(Envelope(str(blob), key), purpose)

    async def _decrypt(self, account: str, name: str, sealed: Envelope) -> bytes:
        purpose, blobs = _purpose(f"{account}/{name}"), self._blobs_of(account)
        envelope = self._opened(sealed, purpose)
        await blobs.fetch(envelope.blob)
        return KeyRing([ClusterKey(envelope.key)]).open(purpose, await blobs.read(envelope.blob))

    async def _delete_blob(self, account: str, record: Item | None) -> None:
        if record is not None:
            with contextlib.suppress(LocalError):  # a damaged record names no blob
                await self._forget(BlobCid.parse(Envelope.read(record.value).blob), account)

    async def count_sealed_with(self, keys: Collection[bytes]) -> int:
        """Return the number of secrets that need one of the cluster keys with these ids."""
        count = 0
        async for item in Store(self._service.own(RECORDS)).items():
            with contextlib.suppress(LocalError):  # no key opens a damaged record
                count += Envelope.read(item.value).sealer in keys
        return count

    async def check_restored(self) -> list[str]:
        """Return a warning if restored secrets need a missing cluster key. Re-encrypt the other secrets."""
        self._rotated.set()
        usable, missing = {b"", *(key.id for key in (self._ring.keys if self._ring else ()))}, 0
        async for item in Store(self._service.own(RECORDS)).items():
            with contextlib.suppress(LocalError):  # no key opens a damaged record
                missing += Envelope.read(item.value).sealer not in usable
        warning = (
            f"{missing} of the restored secrets cannot be decrypted without the old cluster's key: restart "
            "the nodes with its cluster.key, or set the secrets again with `ww secret set`"
        )
        return [warning] if missing else []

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
        """Encrypt all secrets again that the key in use has not sealed. Raises if a retry is needed."""
        records, failure = Store(self._service.own(RECORDS)), None
        async for item in records.items():
            try:
                await self._encrypt_again(records, item)
            except (LocalError, SealError) as error:
                _log.warning("the secret %s cannot be opened here: %s", item.key, error)
            except WetwareError as error:  # one missing blob must not leave the later secrets on the old key
                if item.key not in self._delayed:
                    _log.warning("the secret %s still needs the old cluster key: %s", item.key, error)
                self._delayed.add(item.key)
                failure = error
        if failure is not None:
            raise failure
        self._delayed.clear()

    async def _encrypt_again(self, records: Store, item: Item) -> None:
        old, (account, _, name) = Envelope.read(item.value), item.key.partition("/")
        if self._ring is None or old.sealer == self._ring.keys[0].id:
            return
        new = await self._encrypt(account, name, await self._decrypt(account, name, old))
        if await records.commit(
            expect={item.key: item.version}, put={item.key: new.content()}, blobs=[new.blob]
        ):
            await self._delete_blob(account, item)
        else:
            self._rotated.set()  # the node that was faster may have used the old key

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
        await self._records.revision()  # which refuses a revoked account
        await self._kept.remove(self._account, name)
