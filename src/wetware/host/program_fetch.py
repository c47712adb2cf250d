"""Fetches programs by CID from *holders*: the nodes and clients that have them.

A program's CID is a hash of the whole program, so its pieces cannot be verified until all have arrived.

Invariants:

1. Concurrent callers for one program share one transfer, which is cancelled when the last caller leaves.
2. Each holder sends a manifest of the program's pieces, which is only a *claim* until it is verified. Pieces
   are fetched from holders with the same claim, and checked against it. The whole program is checked against
   the CID before any caller gets it. If that fails, the next claim is tried.
3. Nodes and clients of the first version send no claim. They are asked for the whole program, one at a time.
4. A small program is taken from the caller that supplies it, without querying any node.
5. Everything has a timeout: `REQUEST_TIMEOUT_SECONDS` for a request, plus the time at `MIN_BYTES_PER_SECOND`
   for a transfer. A holder that hangs or is too slow has failed, and the next one is tried.
6. All transfers together buffer at most `MAX_BUFFERED_BYTES`, or one program if it is larger. Others wait.

Tested in `tests/host/test_program_fetch.py` and `test_program_pieces.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.base.uninterrupted import shield
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import ClosedError, LimitError, WetwareError
from wetware.host.blob_peers import PeeringBlobs
from wetware.schema.blobs_capnp import BlobSource
from wetware.schema.process_capnp import BytecodeCache
from wetware.services.blobs.core.manifest import MAX_BATCH_BYTES, PIECE_BYTES, Manifest
from wetware.services.blobs.fetch import query_nodes
from wetware.services.blobs.incoming import checked_pieces
from wetware.services.blobs.transfer import BlobProvider, Transfer
from wetware.wasm.binary.cid import Cid
from wetware.wasm.binary.module import DEFAULT_MAX_MODULE_BYTES
from wetware.wasm.runtime.bytecode import NotCachedError

if TYPE_CHECKING:
    from wetware.host.cluster_peers import ClusterPeers

__all__ = ["Fetcher", "NotFoundAnywhereError"]

REQUEST_TIMEOUT_SECONDS: Final = 15.0
MIN_BYTES_PER_SECOND: Final = 1 << 20
MAX_BUFFERED_BYTES: Final = 256 << 20
MAX_HOLDERS_IN_ERROR: Final = 8
"""The maximum number of holders that an error message lists."""


class NotFoundAnywhereError(NotCachedError):
    """The program is not cached on this node, and could not be fetched.

    The message lists the nodes and clients that were tried.
    """


class Fetcher:
    """Manages one node's downloads of programs from other nodes and clients.

    Attributes:
        cluster_peers: the other nodes; None outside a cluster.
        max_bytes: the maximum size of a program.
        budget: the memory that all transfers together may use.
        patience: the timeout of a request, in seconds.
    """

    def __init__(
        self,
        *,
        max_bytes: int = DEFAULT_MAX_MODULE_BYTES,
        max_kept: int = MAX_BUFFERED_BYTES,
        patience: float = REQUEST_TIMEOUT_SECONDS,
    ) -> None:
        self.cluster_peers: ClusterPeers | None = None
        self.patience = patience
        self.max_bytes = max_bytes
        self.budget = BufferBudget(max_kept)
        self._in_progress: dict[Cid, _SharedProgramFetch] = {}
        self._closed = False

    async def fetch(self, cid: Cid, source: BytecodeCache | None = None) -> bytes:
        """Fetch a program and return its bytes.

        Args:
            cid: the program's CID.
            source: a node or client that has the program, if the caller knows one.

        Raises:
            NotFoundAnywhereError: no node or client supplied the program.
            LimitError: the program is larger than this node accepts.
        """
        if self._closed:
            raise ClosedError("cannot fetch the program: this node is closing")
        fetch = self._in_progress.get(cid)
        if fetch is None:
            fetch = self._in_progress[cid] = _SharedProgramFetch(cid, self)
        if source is not None:
            fetch.sources.append(source)
        fetch.waiting += 1
        try:
            return await shield(fetch.task)
        finally:
            fetch.waiting -= 1
            if not fetch.waiting:
                fetch.task.cancel()
                if self._in_progress.get(cid) is fetch:
                    del self._in_progress[cid]

    async def close(self) -> None:
        """Cancel the transfers in progress."""
        self._closed = True
        tasks = [fetch.task for fetch in self._in_progress.values()]
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)


class BufferBudget:
    """Limits the bytes that transfers buffer at one time.

    If no other transfer is running, a transfer of any size is admitted. An oversized transfer would otherwise
    wait forever.
    """

    def __init__(self, max_bytes: int) -> None:
        self._max_bytes = max_bytes
        self._freed = asyncio.Condition()
        self.used = 0

    async def acquire(self, size: int) -> None:
        """Wait until `size` bytes are available, and reserve them."""
        async with self._freed:
            await self._freed.wait_for(lambda: not self.used or self.used + size <= self._max_bytes)
            self.used += size

    async def release(self, size: int) -> None:
        """Release `size` bytes to other transfers."""
        async with self._freed:
            self.used -= size
            self._freed.notify_all()


class _SharedProgramFetch:
    """The transfer of one program, shared by all callers that wait for it.

    Attributes:
        waiting: the number of such callers.
        sources: the nodes or clients that callers have suggested, and that have not been tried yet.
    """

    def __init__(self, cid: Cid, fetcher: Fetcher) -> None:
        self.waiting = 0
        self.sources: list[BytecodeCache] = []
        self._cid = cid
        self._fetcher = fetcher
        self.task = asyncio.get_running_loop().create_task(self._run(), name=f"fetch {cid}")

    async def _run(self) -> bytes:
        while True:
            sources, self.sources = self.sources, []
            try:
                return await _ProgramSearch(self._cid, self._fetcher).run(sources)
            except NotFoundAnywhereError:
                if not self.sources:  # a caller that joined during the search may have named another holder
                    raise


class _ProgramSearch:
    """The state of one search for a program: the candidate sources, their manifests, and their errors."""

    def __init__(self, cid: Cid, fetcher: Fetcher) -> None:
        self._cid = cid
        self._fetcher = fetcher
        self._claims: dict[bytes, list[BlobProvider]] = {}  # manifest -> the holders that claim it
        self._legacy_holders: list[BlobProvider] = []  # clients and guests of format 1
        self._failures: dict[str, str] = {}  # holder name -> why it failed
        self._size_error: LimitError | None = None

    async def run(self, sources: list[BytecodeCache]) -> bytes:
        """Return the program, verified against its CID. Raises the same errors as `Fetcher.fetch`."""
        for source in sources:
            held = source._as(BlobSource)  # noqa: SLF001 - clients are cast with `_as`
            size = await self._request_manifest(BlobProvider("the caller", held))
            if 0 < size <= MAX_BATCH_BYTES and (content := await self._fetch_in_one_response(held, size)):
                return content
        content = await self._fetch_whole_from_any()
        if not content and self._fetcher.cluster_peers is not None:
            await query_nodes(PeeringBlobs(self._fetcher.cluster_peers), self._request_manifest)
        content = content or await self._fetch_pieces() or await self._fetch_whole_from_any()
        if not content:
            raise self._size_error or NotFoundAnywhereError(self._failure_message())
        return content

    async def _request_manifest(self, holder: BlobProvider) -> int:
        """Request the program's manifest from a node or client that may have the program.

        Return the program's size, or 0 if the request fails.
        """
        patience = self._fetcher.patience
        try:
            async with asyncio.timeout(patience):
                claim = bytes((await holder.ask(lambda held: held.manifest(cid=self._cid.binary))).manifest)
            size = self._check_size(Manifest.parse(claim).size if claim else 0)
        except UnimplementedError:
            self._legacy_holders.append(holder)
        except TimeoutError:
            self._failures[holder.name] = f"did not answer within {patience:g} s"
        except (NotCachedError, LimitError) as error:
            self._failures[holder.name] = str(error)
        except WetwareError as error:
            self._failures[holder.name] = f"could not be asked ({error})"
        else:
            self._claims.setdefault(claim, []).append(holder)
            return size
        return 0

    def _check_size(self, size: int) -> int:
        """Validate the program size that a peer reports. Raises an error if it is zero or too large."""
        max_bytes = self._fetcher.max_bytes
        if not size:
            raise NotCachedError("does not have it")
        if size > max_bytes:
            self._size_error = LimitError(
                f"a program of {size} bytes is larger than this node accepts ({max_bytes})",
                limit="module-bytes",
                used=size,
                allowed=max_bytes,
            )
            raise self._size_error
        return size

    async def _fetch_in_one_response(self, held: BlobSource, size: int) -> bytes:
        """Fetch a program that fits in one response. Return empty bytes on failure or a CID mismatch."""
        try:
            async with asyncio.timeout(self._fetcher.patience):
                answer = await held.pieces(cid=self._cid.binary, first=0, count=-(-size // PIECE_BYTES))
        except TimeoutError, WetwareError:
            return b""
        content = bytes(answer.content)
        return content if Cid.of(content) == self._cid else b""

    async def _fetch_pieces(self) -> bytes:
        """Fetch the program from several peers in parallel, trying each distinct manifest in turn.

        Return empty bytes if all attempts fail.
        """
        fetcher = self._fetcher
        for claim, holders in self._claims.items():
            place = _MemoryDestination(Manifest.parse(claim))
            size = place.manifest.size
            transfer = Transfer(self._cid, place)
            transfer.search_finished = True
            for holder in holders:
                transfer.add_peer(holder)
            await fetcher.budget.acquire(size)
            try:
                async with asyncio.timeout(fetcher.patience + size / MIN_BYTES_PER_SECOND):
                    complete = await transfer.run()
                if complete and await self._matches_cid(memoryview(place.content)):
                    return bytes(place.content)
                why = "sent content that does not match the CID" if complete else "did not send all of it"
            except TimeoutError:
                why = "sent it too slowly"
            finally:
                await fetcher.budget.release(size)
            self._failures |= (
                dict.fromkeys((holder.name for holder in holders), why) | transfer.dropped_peers()
            )
        return b""

    async def _fetch_whole_from_any(self) -> bytes:
        """Try to download the program from each source that supports only the original, unchunked protocol.

        Return empty bytes if all of them fail.
        """
        while self._legacy_holders:
            holder = self._legacy_holders.pop(0)
            try:
                content = await self._fetch_sequentially((await holder.source())._as(BytecodeCache))  # noqa: SLF001 - as above
                if await self._matches_cid(content):
                    return content
                self._failures[holder.name] = "sent content that does not match the CID"
            except TimeoutError:
                self._failures[holder.name] = "did not answer in time"
            except (NotCachedError, LimitError) as error:
                self._failures[holder.name] = str(error)
            except WetwareError as error:
                self._failures[holder.name] = f"failed ({error})"
        return b""

    async def _fetch_sequentially(self, cache: BytecodeCache) -> bytes:
        """Download the program sequentially from a source that supports only the original protocol."""
        fetcher, loop = self._fetcher, asyncio.get_running_loop()
        async with asyncio.timeout(fetcher.patience) as limit:
            part = await cache.part(cid=self._cid.binary, offset=0, limit=PIECE_BYTES)
            size = self._check_size(part.size)
            content = bytearray(part.chunk)
            limit.reschedule(None)  # time spent waiting for the budget is not the holder's fault
            await fetcher.budget.acquire(size)
            try:
                limit.reschedule(loop.time() + fetcher.patience + size / MIN_BYTES_PER_SECOND)
                while part.chunk and len(content) < size:
                    part = await cache.part(cid=self._cid.binary, offset=len(content), limit=PIECE_BYTES)
                    content += part.chunk
            finally:
                await fetcher.budget.release(size)
        return bytes(content)

    async def _matches_cid(self, content: bytes | memoryview) -> bool:
        # Hashing a large program would block the event loop.
        cid = Cid.of(content) if len(content) <= MAX_BATCH_BYTES else await asyncio.to_thread(Cid.of, content)
        return cid == self._cid

    def _failure_message(self) -> str:
        start = f"bytecode for cid {self._cid} not found: it is not on this node, and "
        if not self._failures:
            return start + "there is no other node to ask; upload it first"
        reasons = [f"{name} {why}" for name, why in self._failures.items()]
        more = (
            f"; and {len(reasons) - MAX_HOLDERS_IN_ERROR} more" if len(reasons) > MAX_HOLDERS_IN_ERROR else ""
        )
        return f"{start}no holder supplied it: {'; '.join(reasons[:MAX_HOLDERS_IN_ERROR])}{more}"


class _MemoryDestination:
    """An in-memory destination for a program's pieces."""

    def __init__(self, manifest: Manifest) -> None:
        self.manifest = manifest
        self.present_pieces = bytearray(manifest.count)
        self.content = bytearray(manifest.size)

    def write(self, first: int, count: int, content: bytes | memoryview) -> None:
        """Verify and write pieces. Raises `WrongPieceError`."""
        for _, piece, part in checked_pieces(self.manifest, first, count, content):
            self.content[piece.offset : piece.offset + piece.size] = part
