"""Fetches blobs into a node's store from *holders*: the nodes and clients that have them.

Invariants:

1. Concurrent callers for one blob share one transfer. It is cancelled when the last caller leaves, and its
   pieces are kept for the next attempt.
2. The given source and the cluster's nodes are used in parallel, including nodes that so far have only part
   of the blob (`transfer.py`).
3. Memory use does not depend on the blob's size: an account has a few transfers at a time, each with a few
   pieces in flight.
4. A manifest is accepted only if its hash is the blob's CID, and a piece only if its hash is in the manifest.
   Corrupt data is therefore detected immediately, and only that data is fetched again.
5. Each account has its own transfers, and gets pieces only from nodes where it can read the blob. A local
   blob that is hidden from it is fetched as if it were absent.
6. Without a given source, the node's bucket is tried first, under the same rules. The other nodes are asked
   only if that fails.

Tested in `tests/services/test_blob_fetch.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.base.uninterrupted import shield, uninterrupted
from wetware.errors import BrokenError, ClosedError, WetwareError
from wetware.services.blobs.core.access import NODE_PRINCIPAL, BlobReadAccess, Hold, Principal
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.core.manifest import Manifest
from wetware.services.blobs.incoming import BusyError, IncomingBlob, WrongPieceError
from wetware.services.blobs.store import NoBlobError
from wetware.services.blobs.transfer import REQUEST_TIMEOUT_SECONDS, BlobProvider, Transfer

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.blobs_capnp import BlobSource
    from wetware.services.blobs.bucket import BlobBucket
    from wetware.services.blobs.store import BlobStore

__all__ = ["BlobFetcher", "BlobPeers", "fetch_manifest", "query_nodes"]

MAX_CONCURRENT_QUERIES: Final = 16
"""How many nodes are queried concurrently for a blob."""
QUERY_TIMEOUT_SECONDS: Final = 15.0
"""The time that a node has to report which pieces it has."""
POLL_INTERVAL_SECONDS: Final = 0.5
"""How often to poll other nodes for new pieces, or a local process that fetches the same blob."""
MAX_CANCELLED_SENDERS: Final = 1024
"""How many sources of cancelled callers a shared transfer keeps, before it ignores new sources."""
MAX_HOLDERS_IN_ERROR: Final = 8
"""The maximum number of holders that an error message lists."""


class BlobPeers(Protocol):
    """The cluster operations that are needed to fetch blobs."""

    def peer_ids(self) -> Iterable[PeerId]:
        """Return the peer ids of the other nodes."""

    async def blobs(self, peer: PeerId) -> BlobSource:
        """Return another node's blob source. Raises a `WetwareError` if the node cannot be reached."""


class BlobFetcher:
    """Manages one node's downloads of blobs from other nodes and clients.

    Args:
        store: the store that receives the blobs.

    Attributes:
        peers: the other nodes of the cluster; None outside a cluster.
        bucket: the node's bucket, if it has one.
    """

    def __init__(self, store: BlobStore) -> None:
        self.store = store
        self.peers: BlobPeers | None = None
        self.bucket: BlobBucket | None = None
        self._in_progress: dict[tuple[BlobCid, Principal], _Fetch] = {}
        self._closed = False

    async def fetch(
        self,
        cid: BlobCid,
        source: BlobSource | None = None,
        on_progress: Callable[[int, int], None] | None = None,
        *,
        slots: asyncio.Semaphore | None = None,
        pin: Callable[[BlobCid], None] | None = None,
        private: bool = False,
        viewer: Principal = NODE_PRINCIPAL,
    ) -> None:
        """Fetch a blob into the store, unless it is already there.

        Args:
            cid: the blob.
            source: a node or client that has the blob, if the caller knows one.
            on_progress: a progress callback, called with (bytes received, total bytes).
            slots: limits the caller's concurrent transfers. A shared transfer counts for the caller that
                started it.
            pin: called in a thread to pin the blob once it has arrived. If the blob has already been evicted,
                the function raises `NoBlobError`, and the fetch is repeated.
            private: whether the node itself is fetching an account's blob (see `IncomingBlob`).
            viewer: the account that fetches.

        Raises:
            NoBlobError: no peer supplied the blob; the message lists those that were tried.
            LimitError: the store has no space for the blob.
        """
        while True:
            if self._closed:
                raise ClosedError("cannot fetch the blob: this node is closing")
            if not await asyncio.to_thread(self.has_local_blob, cid, viewer, claim=source is not None):
                await self._join_or_start_fetch(cid, source, on_progress, slots, viewer, private=private)
            if pin is None:
                return
            try:
                await asyncio.to_thread(pin, cid)
            except NoBlobError:
                continue  # the blob was evicted before it could be pinned
            return

    def has_local_blob(self, cid: BlobCid, viewer: Principal, *, claim: bool = False) -> bool:
        """Return True if this node stores the blob and the viewer may fetch it.

        With `claim`, also record the viewer as a user of the blob (see `Hold`). Blocks on disk I/O.
        """
        manifest = self.store.manifest(cid)
        if manifest is None or not viewer.account:
            return manifest is not None
        with self.store.locked():
            access = self.store.access_rights(cid)
            if access is None or not viewer.can_fetch(access):
                return False
            if claim and not access.unclaimed:
                self.store.add_hold(cid, Hold(viewer.account, "cached", viewer.private))
            return True

    async def is_readable_on_any_node(self, cid: BlobCid, viewer: Principal) -> bool | None:
        """Return whether the viewer may read a blob on at least one node.

        Return None if no reachable node has the blob.
        """
        here = await asyncio.to_thread(self.store.access_rights, cid)
        if here is not None and viewer.can_read(here):
            return True
        if self.bucket is not None and (stored := await self.bucket.access(cid)) and viewer.can_read(stored):
            return True
        found = await self.access_on_all_nodes(cid)
        return any(map(viewer.can_read, found)) if found else None

    async def access_on_all_nodes(self, cid: BlobCid) -> list[BlobReadAccess]:
        """Return the access rights of each complete copy of a blob, in the bucket or on a reachable node."""
        here = await asyncio.to_thread(self.store.access_rights, cid)
        stored = None if self.bucket is None else await self.bucket.access(cid)
        found = [each for each in (here, stored) if each is not None]

        async def query(holder: BlobProvider) -> None:
            with contextlib.suppress(WetwareError, TimeoutError):
                async with asyncio.timeout(QUERY_TIMEOUT_SECONDS):
                    answer = await holder.ask(lambda source: source.held(cid=cid.binary))
                if answer.all:
                    found.append(_parse_access(answer))

        if self.peers is not None:
            await query_nodes(self.peers, query)
        return found

    async def _join_or_start_fetch(
        self,
        cid: BlobCid,
        source: BlobSource | None,
        on_progress: Callable[[int, int], None] | None,
        slots: asyncio.Semaphore | None,
        viewer: Principal,
        *,
        private: bool,
    ) -> None:
        # `close` may have run while `fetch` was checking the store. Nothing would cancel a new transfer.
        if self._closed:
            raise ClosedError("cannot fetch the blob: this node is closing")
        key = cid, viewer
        fetch = self._in_progress.get(key)
        if fetch is None or fetch.task.done():
            fetch = self._in_progress[key] = _Fetch(
                cid, self, slots or asyncio.Semaphore(), viewer, private=private
            )
        if source is not None and fetch.senders - fetch.waiting < MAX_CANCELLED_SENDERS:
            fetch.senders += 1
            fetch.add_peer(BlobProvider("the sender", source))
        if on_progress is not None:
            fetch.progress_callbacks.append(on_progress)
        fetch.waiting += 1
        try:
            await shield(fetch.task)
        except asyncio.CancelledError:
            # If `close` cancelled the transfer, the caller must not appear to be cancelled itself.
            caller = asyncio.current_task()
            if fetch.task.cancelled() and caller is not None and not caller.cancelling():
                raise ClosedError("cannot fetch the blob: this node is closing") from None
            raise
        finally:
            fetch.waiting -= 1
            if on_progress is not None:
                fetch.progress_callbacks.remove(on_progress)
            if not fetch.waiting:
                fetch.task.cancel()
                if self._in_progress.get(key) is fetch:
                    del self._in_progress[key]

    async def close(self) -> None:
        """Cancel the transfers in progress."""
        self._closed = True
        tasks = [fetch.task for fetch in self._in_progress.values()]
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)


class _Fetch:
    """The fetch of one blob, shared by all callers that wait for it."""

    def __init__(
        self,
        cid: BlobCid,
        fetcher: BlobFetcher,
        slots: asyncio.Semaphore,
        viewer: Principal,
        *,
        private: bool,
    ) -> None:
        self._viewer = viewer
        self.cid = cid
        self._private = private
        self.waiting = 0
        self.senders = 0
        self.progress_callbacks: list[Callable[[int, int], None]] = []
        self._fetcher = fetcher
        self._slots = slots
        self._holders: dict[
            BlobProvider, bytes | None
        ] = {}  # holder -> bitmap of its pieces, or None for all
        self._failures: dict[str, str] = {}  # holder name -> why it failed
        self._holders_changed = asyncio.Event()
        self._search_finished = False
        self._transfer: Transfer | None = None
        self.task = asyncio.get_running_loop().create_task(self._run(), name=f"fetch {cid}")

    def add_peer(self, holder: BlobProvider, pieces: bytes | None = None) -> None:
        """Add a peer to download from, or update the bitmap of its pieces (None if it has all pieces)."""
        self._holders[holder] = pieces
        if self._transfer is not None:
            self._transfer.add_peer(holder, pieces)
        self._holders_changed.set()

    async def _run(self) -> None:
        async with self._slots:
            if (bucket := self._fetcher.bucket) is not None and not self.senders:
                try:
                    if await self._download_from(bucket):
                        return
                except (BrokenError, NoBlobError) as error:
                    self._failures["the bucket"] = f"failed ({error})"
            seeking = asyncio.create_task(self._find_holders())
            try:
                await self._store(await self._fetch_first_valid_manifest(), self._receive)
            finally:
                seeking.cancel()
                await asyncio.gather(seeking, return_exceptions=True)
                # Break the reference cycle with the transfer, which would keep the sender's files open.
                self._transfer = None
                self._holders.clear()

    async def _download_from(self, bucket: BlobBucket) -> bool:
        """Download the blob. Return False if the bucket does not have it for this viewer."""
        if (access := await bucket.access(self.cid)) is None or not self._viewer.can_fetch(access):
            return False
        if access.session and self._private:  # so that the copy goes with its sandbox, or with its account
            self._viewer = Principal(max(access.holders))
        self._keep_as_private_as(access)
        blob = await bucket.open(self.cid)
        await self._store(blob.manifest, lambda incoming: blob.download(incoming, self._report_progress))
        return True

    def _keep_as_private_as(self, access: BlobReadAccess) -> None:
        if access.private and self._viewer.account:
            self._viewer = self._viewer._replace(private=True)

    async def _store(self, manifest: Manifest, receive: Callable[[IncomingBlob], Awaitable[None]]) -> None:
        if (incoming := await self._create_incoming_blob(manifest)) is not None:
            with contextlib.closing(incoming):
                await receive(incoming)
                # Delay cancellation, or `close` would unlock the folder while its files are being moved.
                await uninterrupted(asyncio.to_thread(incoming.finish))

    async def _create_incoming_blob(self, manifest: Manifest) -> IncomingBlob | None:
        """Create the `IncomingBlob` through which the downloaded pieces are written to the store.

        Return None if another process has fetched the blob meanwhile.
        """
        store = self._fetcher.store
        while True:
            try:
                claiming = asyncio.to_thread(
                    IncomingBlob, store, self.cid, manifest, private=self._private, viewer=self._viewer
                )
                # Delay cancellation, or the thread could create an `IncomingBlob` that is never closed,
                # leaving its folder locked.
                return await uninterrupted(claiming, IncomingBlob.close)
            except BusyError:
                await asyncio.sleep(POLL_INTERVAL_SECONDS)
            if await asyncio.to_thread(self._fetcher.has_local_blob, self.cid, self._viewer, claim=True):
                return None

    async def _receive(self, incoming: IncomingBlob) -> None:
        transfer = self._transfer = Transfer(self.cid, incoming, on_progress=self._report_progress)
        transfer.search_finished = self._search_finished
        for holder, pieces in self._holders.items():
            transfer.add_peer(holder, pieces)
        if not await transfer.run():
            self._failures |= transfer.dropped_peers()
            raise self._not_found_error()

    def _report_progress(self, done: int, total: int) -> None:
        for on_progress in self.progress_callbacks:
            on_progress(done, total)

    # --- finding holders ---
    async def _find_holders(self) -> None:
        """Ask the cluster's nodes which pieces they have, and keep polling nodes with partial copies."""
        if self._fetcher.peers is not None:
            await query_nodes(self._fetcher.peers, self._query_pieces)
        self._search_finished = True
        self._holders_changed.set()
        while True:
            if self._transfer is not None:
                self._transfer.search_finished = True
                self._transfer.wakeup.set()  # let the transfer duplicate requests to slow holders
            await asyncio.sleep(POLL_INTERVAL_SECONDS)
            for holder in [holder for holder, pieces in self._holders.items() if pieces is not None]:
                await self._query_pieces(holder)

    async def _query_pieces(self, holder: BlobProvider) -> None:
        try:
            async with asyncio.timeout(QUERY_TIMEOUT_SECONDS):
                answer = await holder.ask(lambda source: source.held(cid=self.cid.binary))
        except TimeoutError:
            self._failures[holder.name] = f"did not answer within {QUERY_TIMEOUT_SECONDS:g} s"
        except WetwareError as error:
            self._failures[holder.name] = f"could not be asked ({error})"
        else:
            access = _parse_access(answer)
            if (answer.all or len(answer.pieces)) and self._viewer.can_fetch(access):
                self._keep_as_private_as(access)
                self.add_peer(holder, None if answer.all else bytes(answer.pieces))
            else:
                self._failures[holder.name] = "does not have it"

    async def _fetch_first_valid_manifest(self) -> Manifest:
        """Return the manifest from the first peer that sends a valid one."""
        asked: set[BlobProvider] = set()
        while True:
            self._holders_changed.clear()
            sought = self._search_finished
            for holder in [holder for holder in self._holders if holder not in asked]:
                asked.add(holder)
                try:
                    async with asyncio.timeout(REQUEST_TIMEOUT_SECONDS):
                        return await holder.ask(lambda source: fetch_manifest(source, self.cid))
                except TimeoutError:
                    self._failures[holder.name] = f"did not answer within {REQUEST_TIMEOUT_SECONDS:g} s"
                except WetwareError as error:
                    self._failures[holder.name] = str(error)
                del self._holders[holder]
            if sought and asked.issuperset(self._holders):
                raise self._not_found_error()
            await self._holders_changed.wait()

    def _not_found_error(self) -> NoBlobError:
        reasons = [f"{name} {why}" for name, why in self._failures.items()]
        more = (
            f"; and {len(reasons) - MAX_HOLDERS_IN_ERROR} more" if len(reasons) > MAX_HOLDERS_IN_ERROR else ""
        )
        asked = "; ".join(reasons[:MAX_HOLDERS_IN_ERROR]) or "there is no other node to ask"
        return NoBlobError(
            f"the blob {self.cid} is not on this node, and no holder supplied it: {asked}{more}"
        )


def _parse_access(answer: Any) -> BlobReadAccess:
    """Read a blob's access rights from a node's response to the `held` RPC call."""
    if answer.owner:
        return BlobReadAccess(frozenset((answer.owner,)), private=True, session=True)
    holders = frozenset(answer.holders)
    # Private without any holder: the saved session of a node.
    return BlobReadAccess(holders, answer.private, answer.private and not holders, answer.unclaimed)


async def query_nodes(peers: BlobPeers, ask: Callable[[BlobProvider], Awaitable[object]]) -> None:
    """Call `ask` for every other node of the cluster, `MAX_CONCURRENT_QUERIES` at a time."""
    rest = iter(
        [BlobProvider(f"node {peer}", connect=partial(peers.blobs, peer)) for peer in peers.peer_ids()]
    )

    async def worker() -> None:
        for holder in rest:  # the workers share this iterator
            await ask(holder)

    await asyncio.gather(*(worker() for _ in range(MAX_CONCURRENT_QUERIES)))


async def fetch_manifest(source: BlobSource, cid: BlobCid) -> Manifest:
    """Request and verify a blob's manifest from a source.

    Raises:
        NoBlobError: the source does not have the blob.
        WrongPieceError: the manifest does not match the CID.
        WetwareError: the source cannot be reached.
    """
    content = bytes((await source.manifest(cid=cid.binary)).manifest)

    def checked() -> Manifest:
        if not content:
            raise NoBlobError("does not have it")
        if BlobCid.of(content) != cid:
            raise WrongPieceError("sent a manifest that does not match the CID")
        return Manifest.parse(content)

    return await asyncio.to_thread(checked)
