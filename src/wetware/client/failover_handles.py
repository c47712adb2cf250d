"""Handles for the key-value store and for blobs that keep working when a client fails over to another node.

Both read the capability from the client's current session at each use. A handle that is passed to a program
therefore hands over the connected node's capability. A program on another node calls that through the client,
unless it is a store that its own node can remake (`kv/granted_stores.py`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeVar

from wetware.errors import BrokenError
from wetware.kv.client import Store, store_of
from wetware.kv.core.transaction import NO_QUORUM
from wetware.services.blobs.client import Blobs, blobs_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.client.connections import FailoverClient
    from wetware.kv.core.transaction import Committed
    from wetware.schema.blobs_capnp import Blobs as BlobsClient
    from wetware.schema.core_capnp import Session
    from wetware.schema.store_capnp import Store as StoreClient

__all__ = ["FailoverBlobs", "FailoverStore"]

T = TypeVar("T")


class FailoverStore(Store):
    """A `Store` whose reads and watches are retried on another node.

    A write waits for a connection, and goes to another node only if its own has refused it for lack of a
    quorum. Leases and locks end with their connection.
    """

    __slots__ = ("_client", "_session", "_store")

    def __init__(self, client: FailoverClient, prefix: str = "", *, read_only: bool = False) -> None:
        self._client = client
        self.scope = (prefix, read_only)
        self._session: Session | None = None
        self._store_of_current_session()  # raises now if the store was not granted

    def _store_of_current_session(self) -> Store:
        if self._session is not (session := self._client.session):
            root, (prefix, read_only) = store_of(session), self.scope or ("", False)
            self._store = root.narrowed(prefix, read_only=read_only) if prefix or read_only else root
            self._session = session
        return self._store

    @property
    def capability(self) -> StoreClient:  # type: ignore[override]  # read-only here
        """The store's capability on the current connection."""
        return self._store_of_current_session().capability

    def _repeat(self, request: Callable[[StoreClient], Awaitable[T]]) -> Awaitable[T]:
        self._client.watch_quorum()
        return self._client.repeat(lambda _: request(self.capability))

    async def commit(self, **transaction: Any) -> Committed:
        self._client.watch_quorum()
        while True:
            await self._client.reached()
            connection = self._client.connection
            try:
                return await self._store_of_current_session().commit(**transaction)
            except BrokenError as error:
                if error.error_code != NO_QUORUM or not await self._client.has_left(connection):
                    raise

    def narrowed(self, prefix: str = "", *, read_only: bool = False) -> Store:
        outer, was_read_only = self.scope or ("", False)
        return FailoverStore(self._client, outer + prefix, read_only=was_read_only or read_only)


class FailoverBlobs(Blobs):
    """A blob client that sends each call to whichever node the cluster client is then connected to."""

    __slots__ = ("_client",)

    def __init__(self, client: FailoverClient) -> None:
        self._client = client
        blobs_of(client.session)  # raises now if blobs were not granted

    @property
    def capability(self) -> BlobsClient:  # type: ignore[override]  # read-only here
        """The blob store's capability on the current connection."""
        return blobs_of(self._client.session).capability
