"""The fetching of blobs into the store of a node, from the nodes and clients that have them.

Rules that hold here:

1. Callers that ask for a blob that is being fetched wait for the same transfer. When no caller waits any
   more, the transfer ends, and its pieces stay for the next one (test_fetched_once_for_all).
2. The named source and the nodes of the cluster are asked, several at once, including nodes that have only a
   part of the blob yet (`transfer.py`).
3. Memory stays flat, however large the blob is: an account has a few transfers at a time, each with a few
   pieces.
4. A manifest is accepted if its hash is the blob's CID, and a piece if its hash is in the manifest. So a
   holder that sends wrong bytes is detected at once, and costs only those (test_a_liar_costs_its_pieces).
5. Each account has transfers of its own, and gets pieces only from nodes at which it can read the blob. A
   blob that is hidden from it is fetched as if it were not here.

The named tests are in `tests/services/test_blob_fetch.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import ClosedError, WetwareError
from wetware.services.blobs.core.access import NODE, Access, Hold, Viewer
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.core.manifest import Manifest
from wetware.services.blobs.incoming import BusyError, Incoming, WrongPieceError
from wetware.services.blobs.store import NoBlobError
from wetware.services.blobs.transfer import PATIENCE, Holder, Transfer

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.blobs_capnp import BlobSource
    from wetware.services.blobs.store import BlobStore

__all__ = ["BlobFetcher", "BlobPeers", "ask_nodes", "received_manifest"]

ASKED: Final = 16
"""The number of nodes that are asked at the same time whether they have a blob."""
QUICK: Final = 15.0
"""Seconds that a node has to answer which pieces it holds."""
LOOK_AGAIN: Final = 0.5
"""Seconds between two looks at other nodes' new pieces, or at another process that fetches the blob."""
TOLD: Final = 8
"""The most holders that an error names."""


class BlobPeers(Protocol):
    """The methods of the cluster that fetching blobs needs."""

    def others(self) -> Iterable[PeerId]:
        """The other nodes."""

    async def blobs(self, peer: PeerId) -> BlobSource:
        """The blobs of another node. Raises a `WetwareError` where the node cannot be reached."""


class BlobFetcher:
    """The transfers of blobs to one node.

    Args:
        store: the store that gets the blobs.

    Attributes:
        peers: the other nodes of the cluster; None outside a cluster.
    """

    def __init__(self, store: BlobStore) -> None:
        self.store = store
        self.peers: BlobPeers | None = None
        self._under_way: dict[tuple[BlobCid, Viewer], _Fetch] = {}
        self._closed = False

    async def fetch(
        self,
        cid: BlobCid,
        source: BlobSource | None = None,
        told: Callable[[int, int], None] | None = None,
        *,
        slots: asyncio.Semaphore | None = None,
        pin: Callable[[BlobCid], None] | None = None,
        private: bool = False,
        viewer: Viewer = NODE,
    ) -> None:
        """Fetch a blob into the store, unless it is there already.

        Args:
            cid: the blob.
            source: a holder of the blob that the caller knows.
            told: progress callback: (bytes received, total bytes).
            slots: limits the caller's transfers; a transfer counts for the caller that began it.
            pin: called in a thread to pin the blob once it is here; raises `NoBlobError` if it was removed
                again.
            private: whether the node itself fetches an account's blob (`Incoming`).
            viewer: the account that fetches.

        Raises:
            NoBlobError: no holder gave the blob; the message says which ones were asked.
            LimitError: the store has no room for the blob.
        """
        while True:
            if self._closed:
                raise ClosedError("this node is closing and fetches nothing any more")
            if not await asyncio.to_thread(self.has, cid, viewer, claim=source is not None):
                await self._join(cid, source, told, slots, viewer, private=private)
            if pin is None:
                return
            try:
                await asyncio.to_thread(pin, cid)
            except NoBlobError:
                continue  # the blob was removed at once, to make room for another one
            return

    def has(self, cid: BlobCid, viewer: Viewer, *, claim: bool = False) -> bool:
        """Return True if a blob is here and not hidden from the viewer. With `claim`, give it a hold.

        Waits for the disk.
        """
        manifest = self.store.manifest(cid)
        if manifest is None or not viewer.account:
            return manifest is not None
        with self.store.locked():
            access = self.store.access(cid)
            if access is None or not viewer.can_fetch(access):
                return False
            if claim and not access.unclaimed:
                self.store.add_hold(cid, Hold(viewer.account, "cached", viewer.private), manifest.size)
            return True

    async def readable(self, cid: BlobCid, viewer: Viewer) -> bool | None:
        """Return True if the viewer can read a blob at some node; None if no reachable node has it."""
        here = await asyncio.to_thread(self.store.access, cid)
        found = [] if here is None else [viewer.can_read(here)]

        async def ask(holder: Holder) -> None:
            with contextlib.suppress(WetwareError, TimeoutError):
                async with asyncio.timeout(QUICK):
                    answer = await (await holder.source()).held(cid=cid.binary)
                if answer.all:
                    found.append(viewer.can_read(_access_in(answer)))

        if not any(found) and self.peers is not None:
            await ask_nodes(self.peers, ask)
        return any(found) if found else None

    async def _join(
        self,
        cid: BlobCid,
        source: BlobSource | None,
        told: Callable[[int, int], None] | None,
        slots: asyncio.Semaphore | None,
        viewer: Viewer,
        *,
        private: bool,
    ) -> None:
        key = cid, viewer
        fetch = self._under_way.get(key)
        if fetch is None or fetch.task.done():
            fetch = self._under_way[key] = _Fetch(
                cid, self, slots or asyncio.Semaphore(), viewer, private=private
            )
        if source is not None:
            fetch.offer(Holder("whoever sends it", source))
        if told is not None:
            fetch.told.append(told)
        fetch.waiting += 1
        try:
            await asyncio.shield(fetch.task)
        finally:
            fetch.waiting -= 1
            if told is not None:
                fetch.told.remove(told)
            if not fetch.waiting:
                fetch.task.cancel()
                if self._under_way.get(key) is fetch:
                    del self._under_way[key]

    async def close(self) -> None:
        """End the transfers that are under way."""
        self._closed = True
        tasks = [fetch.task for fetch in self._under_way.values()]
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)


class _Fetch:
    """The fetching of one blob, for all callers that wait for it."""

    def __init__(
        self, cid: BlobCid, fetcher: BlobFetcher, slots: asyncio.Semaphore, viewer: Viewer, *, private: bool
    ) -> None:
        self._viewer = viewer
        self.cid = cid
        self._private = private
        self.waiting = 0
        self.told: list[Callable[[int, int], None]] = []
        self._fetcher = fetcher
        self._slots = slots
        self._holders: dict[Holder, bytes | None] = {}  # with the pieces that each has; None for all
        self._missed: dict[str, str] = {}  # the name of a node or client -> why it gave no blob
        self._news = asyncio.Event()
        self._sought = False
        self._transfer: Transfer | None = None
        self.task = asyncio.get_running_loop().create_task(self._run(), name=f"fetch {cid}")

    def offer(self, holder: Holder, pieces: bytes | None = None) -> None:
        """Add a holder, or its new pieces: a bit for each piece that it has; None for all."""
        self._holders[holder] = pieces
        if self._transfer is not None:
            self._transfer.offer(holder, pieces)
        self._news.set()

    async def _run(self) -> None:
        async with self._slots:
            seeking = asyncio.create_task(self._seek())
            try:
                incoming = await self._claim(await self._manifest())
                if incoming is None:
                    return
                try:
                    await self._receive(incoming)
                    # a cancellation waits: else `close` would unlock the folder while its files are moved
                    await uninterrupted(asyncio.to_thread(incoming.finish))
                finally:
                    incoming.close()
            finally:
                seeking.cancel()
                await asyncio.gather(seeking, return_exceptions=True)
                # this object and the transfer hold each other, and whoever has sent the blob, with open files
                self._transfer = None
                self._holders.clear()

    async def _claim(self, manifest: Manifest) -> Incoming | None:
        """Begin the transfer into the store; None where another process has fetched the blob meanwhile."""
        store = self._fetcher.store
        while True:
            try:
                claiming = asyncio.to_thread(
                    Incoming, store, self.cid, manifest, private=self._private, viewer=self._viewer
                )
                # a cancellation waits: else an `Incoming` could be lost in the thread, with its folder locked
                return await uninterrupted(claiming, Incoming.close)
            except BusyError:
                await asyncio.sleep(LOOK_AGAIN)
            if await asyncio.to_thread(self._fetcher.has, self.cid, self._viewer, claim=True):
                return None

    async def _receive(self, incoming: Incoming) -> None:
        transfer = self._transfer = Transfer(self.cid, incoming, told=self._tell)
        transfer.sought = self._sought
        for holder, pieces in self._holders.items():
            transfer.offer(holder, pieces)
        if not await transfer.run():
            self._missed |= transfer.story()
            raise self._nobody()

    def _tell(self, done: int, total: int) -> None:
        for told in self.told:
            told(done, total)

    # --- who has it ---
    async def _seek(self) -> None:
        """Ask the nodes of the cluster which pieces they have; ask those with a part of the blob again."""
        if self._fetcher.peers is not None:
            await ask_nodes(self._fetcher.peers, self._ask_held)
        self._sought = True
        self._news.set()
        while True:
            if self._transfer is not None:
                self._transfer.sought = True
                self._transfer.news.set()  # a holder may be slow by now: its pieces are asked of others, too
            await asyncio.sleep(LOOK_AGAIN)
            for holder in [holder for holder, pieces in self._holders.items() if pieces is not None]:
                await self._ask_held(holder)

    async def _ask_held(self, holder: Holder) -> None:
        try:
            async with asyncio.timeout(QUICK):
                answer = await (await holder.source()).held(cid=self.cid.binary)
        except TimeoutError:
            self._missed[holder.name] = f"did not answer within {QUICK:g} s"
        except WetwareError as error:
            self._missed[holder.name] = f"could not be asked ({error})"
        else:
            access = _access_in(answer)
            if (answer.all or len(answer.pieces)) and self._viewer.can_fetch(access):
                if access.private and self._viewer.account:  # the copy must be as private as the original
                    self._viewer = self._viewer._replace(private=True)
                self.offer(holder, None if answer.all else bytes(answer.pieces))
            else:
                self._missed[holder.name] = "does not have it"

    async def _manifest(self) -> Manifest:
        """The manifest, from the first holder that sends the right one."""
        asked: set[Holder] = set()
        while True:
            self._news.clear()
            sought = self._sought
            for holder in [holder for holder in self._holders if holder not in asked]:
                asked.add(holder)
                try:
                    async with asyncio.timeout(PATIENCE):
                        return await received_manifest(await holder.source(), self.cid)
                except TimeoutError:
                    self._missed[holder.name] = f"did not answer within {PATIENCE:g} s"
                except WetwareError as error:
                    self._missed[holder.name] = str(error)
                del self._holders[holder]
            if sought and asked.issuperset(self._holders):
                raise self._nobody()
            await self._news.wait()

    def _nobody(self) -> NoBlobError:
        told = [f"{name} {why}" for name, why in self._missed.items()]
        more = f"; and {len(told) - TOLD} more" if len(told) > TOLD else ""
        asked = "; ".join(told[:TOLD]) or "there is nobody to ask"
        return NoBlobError(f"the blob {self.cid} is not here, and nobody gave it: {asked}{more}")


def _access_in(answer: Any) -> Access:
    """Read the access to a blob from a node's answer to `held`."""
    if answer.owner:
        return Access(frozenset((answer.owner,)), private=True, session=True)
    holders = frozenset(answer.holders)
    # Private without any holder: the saved session of a node.
    return Access(holders, answer.private, answer.private and not holders, answer.unclaimed)


async def ask_nodes(peers: BlobPeers, ask: Callable[[Holder], Awaitable[object]]) -> None:
    """Call `ask` for all other nodes of the cluster, for `ASKED` nodes at a time."""
    rest = iter([Holder(f"node {peer}", connect=partial(peers.blobs, peer)) for peer in peers.others()])

    async def some() -> None:
        for holder in rest:  # shared: each takes the next one
            await ask(holder)

    await asyncio.gather(*(some() for _ in range(ASKED)))


async def received_manifest(source: BlobSource, cid: BlobCid) -> Manifest:
    """The manifest of a blob, from a source that may have it.

    Raises:
        NoBlobError: the source does not have the blob.
        WrongPieceError: the source sends another manifest.
        WetwareError: the source cannot be reached.
    """
    content = bytes((await source.manifest(cid=cid.binary)).manifest)

    def checked() -> Manifest:
        if not content:
            raise NoBlobError("does not have it")
        if BlobCid.of(content) != cid:
            raise WrongPieceError("sent another manifest than was asked for")
        return Manifest.parse(content)

    return await asyncio.to_thread(checked)
