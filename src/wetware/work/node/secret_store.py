"""Stores the secrets of accounts in encrypted form, and looks them up by name for running work.

    secret/ACCOUNT/NAME             the CID of the blob with the encrypted value, and that blob's key
    secret_revision/ACCOUNT/NAME    the revision of a secret that was re-encrypted

Invariants:

1. A value never enters the key-value store, so it is in no log, snapshot or etcd. It is a blob, encrypted
   under its own key (envelope encryption) and replicated to as many nodes as the store has voters.
2. If the cluster has a key, the blob's key is sealed with it, so a data directory alone reveals no secret.
   When the cluster key is rotated, each value is encrypted under a new key and its old blob is deleted,
   because old log entries still contain the old key.
3. Only nodes can read these records, and no call returns a value.
4. A secret's revision is that of the store when it got its value. It is never too low, whichever version of
   wetware has written the record. It is ordered, not random, so that a replica's fencing token shows
   whether it has the value.

Tests: `tests/work/test_work_secrets.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import hmac
import logging
import os
import re
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final

from wetware.base.versions import TooNewError
from wetware.cluster.keys.cluster_key import KEY_BYTES, NONCE_BYTES, ClusterKey, KeyRing, SealError
from wetware.errors import LimitError, LocalError, RemoteError, WetwareError
from wetware.kv.client import Store
from wetware.schema.secrets_capnp import Secrets_Server
from wetware.services.blobs.client import Blobs
from wetware.services.blobs.core.access import Principal
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.rights import BlobRights
from wetware.work.core.records import Record, ignoring_damage

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Mapping

    from wetware.kv.core.transaction import Item
    from wetware.kv.server import StoreService
    from wetware.services.blobs.server import NodeBlobs

__all__ = ["SECRETS_GRANT", "SecretStore", "check_name", "describe_missing"]

SECRETS_GRANT: Final = "secrets"
"""The name of the grant and of the session capability that give access to an account's secrets."""
RECORD_PREFIX: Final = "secret/"
REVISION_PREFIX: Final = "secret_revision/"
MAX_SECRETS: Final = 256
"""The maximum number of secrets of one account."""
MAX_SECRET_BYTES: Final = 64 * 1024
MAX_ROTATION_ATTEMPTS: Final = 64
"""How many recent re-encryptions of a value are remembered. All nodes attempt one at the same time."""
RETRY_DELAY_SECONDS: Final = 1.0
"""The delay before a failed re-encryption is retried."""
_SECRET_NAME_PATTERN: Final = re.compile(r"[\w.-]{1,100}", re.ASCII)

_log: Final = logging.getLogger("wetware.jobs")


@dataclass(frozen=True, slots=True)
class Envelope(Record):
    """The stored record of an encrypted secret.

    Attributes:
        blob: the CID of the encrypted value.
        key: the blob's encryption key. This key is itself encrypted if `sealer` is not empty.
        sealer: the id of the cluster key with which `key` was encrypted.
    """

    blob: str = ""
    key: bytes = b""
    sealer: bytes = b""


@dataclass(frozen=True, slots=True)
class _Revision(Record):
    """The revision of the value in `blobs`."""

    blobs: list[str] = field(default_factory=list)
    revision: int = 0


def check_name(name: object) -> None:
    """Raise `LocalError` if a secret's name is invalid.

    The message omits the name, since the caller may have passed the secret value by mistake.
    """
    if not isinstance(name, str) or not _SECRET_NAME_PATTERN.fullmatch(name):
        raise LocalError("invalid secret name: use 1 to 100 letters, digits, dots, hyphens or underscores")


def describe_missing(account: object, name: str) -> str:
    """Say that an account lacks a secret, and who can set it."""
    return (
        f"there is no secret {name!r}: set it with `ww secret set {name}` as this account; "
        f"for a token, an administrator adds `--account {account}`"
    )


class SecretStore:
    """One node's access to the secrets of all accounts.

    Args:
        service: the node's key-value store.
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
        self._failed_rotations: set[str] = set()  # the secrets whose failed rotation was logged

    def for_account(self, account: object) -> Secrets_Server:
        """Return the capability for an account's secrets."""
        return _AccountSecrets(self, account)

    def records(self, account: object) -> Store:
        """Return an account's records, keyed by secret name. Revoking the account revokes this handle."""
        return Store(self._service.internal_handle(f"{RECORD_PREFIX}{account}/", account))

    def _revision_records(self, account: object) -> Store:
        return Store(self._service.internal_handle(f"{REVISION_PREFIX}{account}/"))

    async def revisions(self, account: object, records: Mapping[str, Item]) -> dict[str, int]:
        """Return the revisions of an account's secrets, given their records by name."""
        revisions = {name: record.version for name, record in records.items()}
        async for item in self._revision_records(account).items():
            with contextlib.suppress(KeyError, LocalError):
                if Envelope.read(records[item.key].value).blob in (kept := _Revision.read(item.value)).blobs:
                    revisions[item.key] = kept.revision
        return revisions

    async def _keep_revision(self, account: str, name: str, secret: Item, new_blob: str) -> None:
        """Record that `new_blob` has the same value as the record `secret`."""
        records, blob = self._revision_records(account), Envelope.read(secret.value).blob
        while True:
            found, kept = await records.get(name), _Revision()
            with ignoring_damage():  # a damaged record is replaced
                kept = _Revision.read(found.value) if found else kept
            if blob not in kept.blobs:
                if kept.revision > secret.version:  # the secret has a newer value by now
                    return
                kept = _Revision([], secret.version)
            others = [each for each in kept.blobs if each != blob][-MAX_ROTATION_ATTEMPTS:]
            content = replace(kept, blobs=[*others, blob, new_blob]).content()
            if await records.commit(expect={name: found.version if found else 0}, put={name: content}):
                return

    async def set(self, account: object, name: str, value: str) -> None:
        """Store a secret. Raises `LocalError`, `LimitError`, and the errors of the store."""
        check_name(name)
        content, records = value.encode(), self.records(account)
        if len(content) > MAX_SECRET_BYTES:
            raise LimitError(
                f"the secret is too large: {len(content)} bytes (maximum {MAX_SECRET_BYTES})",
                limit="secret",
                used=len(content),
                allowed=MAX_SECRET_BYTES,
            )
        if len([item async for item in records.items() if item.key != name]) >= MAX_SECRETS:
            raise LimitError(
                f"too many secrets (maximum {MAX_SECRETS} per account): remove some",
                limit=SECRETS_GRANT,
                used=MAX_SECRETS,
                allowed=MAX_SECRETS,
            )
        if (old := await records.get(name)) is not None:
            with ignoring_damage(WetwareError, SealError):  # an unreadable secret must be replaceable
                current = await self._decrypt(str(account), name, Envelope.read(old.value))
                if hmac.compare_digest(current, content):
                    self._rotated.set()  # in case it is still sealed with an earlier key
                    return
        envelope = await self._encrypt(str(account), name, content)
        await self._service.require_version(envelope.needs, f"the secret {name!r}")
        await records.put(name, envelope.content(), blobs=[envelope.blob])
        await self._delete_blob(str(account), old)

    async def remove(self, account: object, name: str) -> None:
        """Delete a secret and its blob, if there is one."""
        records = self.records(account)
        old = await records.get(name)
        await records.delete(name)
        await self._revision_records(account).delete(name)
        await self._delete_blob(str(account), old)

    async def value(self, account: object, name: str) -> str:
        """Return a secret's value.

        Raises `RemoteError` if it does not exist or this node cannot decrypt it.
        """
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
        raise RemoteError(describe_missing(account, name))

    def _blobs_of(self, account: str) -> Blobs:
        # `shared`, because a blob of an early format has no record of who holds it
        return Blobs(self._blobs.create_handle(None, BlobRights(Principal(account, shared=True))))

    async def _encrypt(self, account: str, name: str, content: bytes) -> Envelope:
        """Encrypt a value with a new key and store it as a blob.

        Return the `Envelope` with the wrapped key.
        """
        key, purpose = os.urandom(KEY_BYTES), _encryption_context(f"{account}/{name}")
        encrypted = KeyRing([ClusterKey(key)]).seal(purpose, content, os.urandom(NONCE_BYTES))
        blob = await self._blobs_of(account).put(encrypted, pin=False)
        return self._seal_envelope_key(Envelope(str(blob), key), purpose)

    async def _decrypt(self, account: str, name: str, sealed: Envelope) -> bytes:
        purpose, blobs = _encryption_context(f"{account}/{name}"), self._blobs_of(account)
        envelope = self._unseal_envelope_key(sealed, purpose)
        await blobs.fetch(envelope.blob)
        return KeyRing([ClusterKey(envelope.key)]).open(purpose, await blobs.read(envelope.blob))

    async def _delete_blob(self, account: str, record: Item | None) -> None:
        if record is not None:
            with contextlib.suppress(LocalError):  # a damaged record names no blob
                await self._forget(BlobCid.parse(Envelope.read(record.value).blob), account)

    async def count_secrets_using_keys(self, keys: Collection[bytes]) -> int:
        """Return the number of secrets that need one of the cluster keys with these ids."""
        count = 0
        async for item in Store(self._service.internal_handle(RECORD_PREFIX)).items():
            with contextlib.suppress(LocalError):  # no key opens a damaged record
                try:
                    count += Envelope.read(item.value).sealer in keys
                except TooNewError:  # it may need any key
                    count += bool(keys)
        return count

    async def check_after_restore(self) -> list[str]:
        """Check the secrets after a backup was restored, and trigger their re-encryption.

        Return a warning if some of them need a cluster key that this node does not have.
        """
        self._rotated.set()
        usable, missing = {b"", *(key.id for key in (self._ring.keys if self._ring else ()))}, 0
        async for item in Store(self._service.internal_handle(RECORD_PREFIX)).items():
            with contextlib.suppress(LocalError):  # no key opens a damaged record
                missing += Envelope.read(item.value).sealer not in usable
        warning = (
            f"{missing} of the restored secrets cannot be decrypted without the old cluster's key: restart "
            "the nodes with its cluster.key, or set the secrets again with `ww secret set`"
        )
        return [warning] if missing else []

    # --- key rotation
    def use_ring(self, ring: KeyRing | None) -> None:
        """Use the first key of `ring` for all future encryption. None means that the cluster has no key."""
        if ring is None:
            self._ring = None
            return
        # Keep the earlier keys for decryption: the old key may be dropped before all records are
        # re-encrypted.
        earlier = () if self._ring is None else self._ring.keys
        self._ring = KeyRing([*ring.keys, *(key for key in earlier if key not in ring.keys)])
        self._rotated.set()

    async def reencrypt_on_key_rotation(self, has_store: Callable[[], bool]) -> None:
        """Re-encrypt the secrets whenever `use_ring` sets new cluster keys. Runs until cancelled.

        Nothing is read until `has_store` returns True, because a read would create a store.
        """
        while True:
            await self._rotated.wait()
            if has_store():
                self._rotated.clear()
                try:
                    await self._reencrypt_outdated_secrets()
                    continue
                except WetwareError as error:
                    _log.debug("cannot re-encrypt the secrets yet: %s", error)
                    self._rotated.set()
            await asyncio.sleep(RETRY_DELAY_SECONDS)

    async def _reencrypt_outdated_secrets(self) -> None:
        """Re-encrypt all secrets that do not use the current cluster key. Raises if a retry is needed."""
        records, failure = Store(self._service.internal_handle(RECORD_PREFIX)), None
        async for item in records.items():
            try:
                await self._reencrypt(records, item)
            except (LocalError, SealError) as error:
                _log.warning("the secret %s cannot be decrypted on this node: %s", item.key, error)
            except WetwareError as error:  # one missing blob must not leave the later secrets on the old key
                if item.key not in self._failed_rotations:
                    _log.warning("the secret %s still needs the old cluster key: %s", item.key, error)
                self._failed_rotations.add(item.key)
                failure = error
        if failure is not None:
            raise failure
        self._failed_rotations.clear()

    async def _reencrypt(self, records: Store, item: Item) -> None:
        old, (account, _, name) = Envelope.read(item.value), item.key.partition("/")
        if self._ring is None or old.sealer == self._ring.keys[0].id:
            return
        new = await self._encrypt(account, name, await self._decrypt(account, name, old))
        # First, or a crash would make the value look new. Not in the transaction below, whose keys all pin
        # the blob.
        with contextlib.suppress(LimitError):  # a full store must not keep the secret on the old key
            await self._keep_revision(account, name, item, new.blob)
        if await records.commit(
            expect={item.key: item.version}, put={item.key: new.content()}, blobs=[new.blob]
        ):
            await self._delete_blob(account, item)
        else:
            self._rotated.set()  # the node that was faster may have used the old key

    def seal(self, owner: str, seed: bytes) -> bytes:
        """Protect the seed of a durable function's turn as the key of a secret is protected."""
        return self._seal_envelope_key(Envelope(key=seed), f"seed {owner}").content()

    def unseal(self, owner: str, sealed: bytes) -> bytes:
        """Undo `seal`. Raises `SealError` or `LocalError`."""
        return self._unseal_envelope_key(Envelope.read(sealed), f"seed {owner}").key

    def _seal_envelope_key(self, envelope: Envelope, purpose: str) -> Envelope:
        if self._ring is None:
            return envelope
        key = self._ring.seal(purpose, envelope.key, os.urandom(NONCE_BYTES))
        return replace(envelope, key=key, sealer=self._ring.keys[0].id)

    def _unseal_envelope_key(self, envelope: Envelope, purpose: str) -> Envelope:
        if not envelope.sealer:
            return envelope
        if self._ring is None:
            raise SealError("this node has no cluster key")
        return Envelope(envelope.blob, self._ring.open(purpose, envelope.key))


def _encryption_context(place: str) -> str:
    """Return the encryption context, which binds an encrypted secret to its account and name.

    A record that is copied to another account or name therefore fails to decrypt.
    """
    return f"secret {place}"


class _AccountSecrets(Secrets_Server):
    """The secrets of one account."""

    __slots__ = ("_account", "_records", "_secrets")

    def __init__(self, secrets: SecretStore, account: object) -> None:
        self._secrets = secrets
        self._account = account
        self._records = secrets.records(account)  # made now, so that a later revocation finds the handle

    async def set(self, *, name: str, value: str, context: Any) -> None:
        await self._records.revision()  # raises if the account was revoked
        await self._secrets.set(self._account, name, value)

    async def list(self, *, context: Any) -> Any:
        records = {item.key: item async for item in self._records.items()}
        revisions = await self._secrets.revisions(self._account, records)
        return {"names": [*revisions], "revisions": [*revisions.values()]}

    async def remove(self, *, name: str, context: Any) -> None:
        check_name(name)
        await self._records.revision()  # raises if the account was revoked
        await self._secrets.remove(self._account, name)
