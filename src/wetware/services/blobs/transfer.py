"""Downloads a blob's chunks (pieces) from several peers (holders) in parallel.

    transfer = Transfer(cid, destination)
    transfer.add_peer(holder)
    await transfer.run()

`core/download.py` decides which pieces to request from which holder. The destination verifies each piece
before writing it.
"""

from __future__ import annotations

import asyncio
import contextlib
import random
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol, TypeVar

from wetware.base.backoff import ExponentialBackoff
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.errors import BrokenError, WetwareError
from wetware.services.blobs.batched_thread import BatchedThreadRunner
from wetware.services.blobs.core.download import Download, RequestWindow
from wetware.services.blobs.incoming import WrongPieceError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.schema.blobs_capnp import BlobSource
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.core.download import PieceRequest
    from wetware.services.blobs.core.manifest import Manifest
    from wetware.wasm.binary.cid import Cid

__all__ = ["REQUEST_TIMEOUT_SECONDS", "BlobProvider", "Destination", "Transfer"]

T = TypeVar("T")

MAX_REQUESTS_PER_HOLDER: Final = 8
"""The maximum number of in-flight requests per holder."""
MAX_REQUESTS_PER_BLOB: Final = 32
"""The maximum number of in-flight requests per blob."""
REQUEST_TIMEOUT_SECONDS: Final = 60.0
"""The timeout for one request to a holder. A request covers at most one megabyte."""
STALL_TIMEOUT_SECONDS: Final = 5.0
"""How long to wait for a holder to obtain the missing pieces when no holder has them yet."""
RECONNECT_TIMEOUT_SECONDS: Final = 10.0
"""How long a transfer waits for a holder after a lost connection. One end may be changing its address."""


class Destination(Protocol):
    """The destination of a blob's pieces."""

    @property
    def manifest(self) -> Manifest:
        """The blob's manifest."""

    @property
    def present_pieces(self) -> bytearray:
        """A flag for each chunk of the blob: 1 if the chunk is already present, else 0."""

    def write(self, first: int, count: int, content: bytes | memoryview) -> None:
        """Verify and write pieces. Raises `WrongPieceError` if one is corrupt."""


class BlobProvider:
    """A node or client that may have a blob.

    Args:
        name: the holder's name in error messages.
        source: the holder's blob source; None if it must be connected first.
        connect: connects to the holder, and reconnects after a failure.
    """

    __slots__ = ("_connect", "_source", "name")

    def __init__(
        self,
        name: str,
        source: BlobSource | None = None,
        connect: Callable[[], Awaitable[BlobSource]] | None = None,
    ) -> None:
        self.name = name
        self._source = source
        self._connect = connect

    async def source(self) -> BlobSource:
        """Return this peer's blob source. Raises a `WetwareError` if the peer cannot be reached."""
        if self._source is None:
            assert self._connect is not None
            self._source = await self._connect()
        return self._source

    async def ask(self, question: Callable[[BlobSource], Awaitable[T]]) -> T:
        """Send a query, and repeat it once on a new connection if the old one turns out to be broken."""
        try:
            return await question(await self.source())
        except DisconnectedError:  # unlike a failed dial, which would only fail again
            if not self.can_reconnect:
                raise
        self.reset_connection()
        return await question(await self.source())

    @property
    def can_reconnect(self) -> bool:
        """Whether a lost connection can be replaced, which a client's cannot."""
        return self._connect is not None

    async def reconnect(self) -> bool:
        """Replace a lost connection. Return False if that takes more than `RECONNECT_TIMEOUT_SECONDS`."""
        backoff = ExponentialBackoff(0.1, 1.0)
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(RECONNECT_TIMEOUT_SECONDS):
                while True:
                    await asyncio.sleep(backoff.wait())
                    self.reset_connection()
                    with contextlib.suppress(BrokenError):
                        await self.source()
                        return True
        return False

    def reset_connection(self) -> None:
        """Forget the connection after a failure, so that the next request reconnects."""
        if self._connect is not None:
            self._source = None


class Transfer:
    """The transfer of one blob.

    Args:
        cid: the blob's CID.
        destination: the destination of the pieces.
        on_progress: a progress callback, called with (bytes received, total bytes).

    Attributes:
        wakeup: an event that wakes the transfer. Set it when a peer has been added or some time has passed.
        search_finished: whether the search for peers that have the blob has finished.
    """

    def __init__(
        self,
        cid: BlobCid | Cid,
        destination: Destination,
        *,
        on_progress: Callable[[int, int], None] | None = None,
    ) -> None:
        self._cid = cid
        self._destination = destination
        self._on_progress = on_progress
        manifest = destination.manifest
        sizes = list(manifest.sizes())
        start = random.randrange(manifest.count) if manifest.count else 0  # noqa: S311 - no secret
        self._download = Download(sizes, destination.present_pieces, start)
        missing = sum(size for size, here in zip(sizes, destination.present_pieces, strict=True) if not here)
        self._initial_bytes, self._size = manifest.size - missing, manifest.size
        self._holders: dict[BlobProvider, RequestWindow] = {}
        self._requests: set[asyncio.Task[None]] = set()
        self._reconnecting: set[BlobProvider] = set()
        self._writes = BatchedThreadRunner()
        self.wakeup = asyncio.Event()
        self.search_finished = False

    def add_peer(self, holder: BlobProvider, pieces: bytes | None = None) -> None:
        """Add a peer to download from, or update the bitmap of its pieces (None if it has all pieces)."""
        self._holders.setdefault(holder, RequestWindow())
        self._download.add_peer(holder, pieces)
        self.wakeup.set()

    def dropped_peers(self) -> dict[str, str]:
        """Return the peers that were dropped from the transfer, as a mapping from name to reason."""
        return {
            str(getattr(holder, "name", holder)): why
            for holder, why in self._download.dropped_peers().items()
        }

    async def run(self) -> bool:
        """Fetch all missing pieces. Return False if no remaining peer has them.

        Raises:
            LimitError: there is no space for the pieces.
            OSError: the pieces cannot be written.
        """
        loop = asyncio.get_running_loop()
        moved = loop.time()
        try:
            while self._download.left:
                self.wakeup.clear()
                self._send_requests()
                if self.search_finished and not self._requests and self._download.is_stalled:
                    if not self._download.partial_holders() or loop.time() - moved > STALL_TIMEOUT_SECONDS:
                        return False
                elif self._requests:
                    moved = loop.time()
                self._report_progress()
                await self.wakeup.wait()
                for task in [task for task in self._requests if task.done()]:
                    self._requests.discard(task)
                    task.result()
            self._report_progress()
            return True
        finally:
            for task in self._requests:
                task.cancel()
            await asyncio.gather(*self._requests, return_exceptions=True)

    def _report_progress(self) -> None:
        if self._on_progress is not None:
            self._on_progress(self._initial_bytes + self._download.received, self._size)

    def _send_requests(self) -> None:
        """Send requests to the peers round-robin, until the window of each is full."""
        loop = asyncio.get_running_loop()
        asked = True
        while asked:
            asked = False
            for holder, window in self._holders.items():
                is_full = window.requests >= MAX_REQUESTS_PER_HOLDER or not window.free_bytes
                if is_full or holder in self._reconnecting or len(self._requests) >= MAX_REQUESTS_PER_BLOB:
                    continue
                ask = self._download.next_request(holder, loop.time(), max_bytes=window.free_bytes)
                if ask is not None:
                    window.requests += 1
                    window.used_bytes += self._download.size_of(ask)
                    task = loop.create_task(self._request(holder, ask, window.used_bytes))
                    task.add_done_callback(lambda _: self.wakeup.set())
                    self._requests.add(task)
                    asked = True

    async def _request(self, holder: BlobProvider, ask: PieceRequest, queued_bytes: int) -> None:
        download, window = self._download, self._holders[holder]
        try:
            async with asyncio.timeout(REQUEST_TIMEOUT_SECONDS):
                source = await holder.source()
                answer = await source.pieces(cid=self._cid.binary, first=ask.first, count=ask.count)
        except TimeoutError:
            window.record_response(0, REQUEST_TIMEOUT_SECONDS)
            download.on_request_failed(ask, f"did not send a chunk within {REQUEST_TIMEOUT_SECONDS:g} s")
        except WetwareError as error:
            if isinstance(error, BrokenError) and holder.can_reconnect:
                await self._on_connection_lost(holder, ask, f"failed ({error})")
            else:
                holder.reset_connection()
                download.on_request_failed(ask, f"failed ({error})")
        else:
            window.record_response(queued_bytes, asyncio.get_running_loop().time() - ask.at)
            try:
                if download.is_request_needed(ask):
                    await self._writes.run(
                        partial(self._destination.write, ask.first, ask.count, answer.content)
                    )
            except WrongPieceError as error:
                download.on_corrupt_data(ask, str(error))
            else:
                download.on_received(ask)
        finally:
            window.requests -= 1
            window.used_bytes -= download.size_of(ask)

    async def _on_connection_lost(self, holder: BlobProvider, ask: PieceRequest, why: str) -> None:
        if holder in self._reconnecting:
            self._download.requeue_request(ask)
            return
        self._download.on_request_failed(ask, why)
        if holder not in self._download.dropped_peers():
            self._reconnecting.add(holder)
            self.wakeup.set()  # other holders take over meanwhile
            if not await holder.reconnect():
                self._download.drop_peer(holder, why)
            self._reconnecting.remove(holder)
