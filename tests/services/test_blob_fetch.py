"""Fetching blobs from several nodes, some of which lie, fail or lack the blob."""

import asyncio
import random

import pytest
from blob_files import write_files
from memory_cluster import WAIT_SECONDS, until

from wetware.capnp.rpc.vat import Vat
from wetware.cluster.net.dialer import UnreachableError
from wetware.errors import ClosedError, RemoteError
from wetware.schema.blobs_capnp import BlobSource, BlobSource_Server
from wetware.services.blobs.core.download import Download
from wetware.services.blobs.core.manifest import MAX_BATCH_BYTES, PIECE_BYTES
from wetware.services.blobs.fetch import BlobFetcher
from wetware.services.blobs.local_files import scan
from wetware.services.blobs.store import BlobStore, NoBlobError
from wetware.services.blobs.transfer import MAX_REQUESTS_PER_HOLDER

FILES = {
    "large": random.Random(4).randbytes(80 * PIECE_BYTES + 5),
    **{f"small/{number}": b"%d" % number for number in range(50)},
}


class Kept(BlobSource_Server):
    """A holder of a blob that counts the requested bytes.

    Args:
        blob: the blob.
        change: a function that alters chunks before they are sent.
        gate: an event that each chunk waits for.
        part: the only chunks that it has.
    """

    def __init__(self, blob, change=None, gate=None, part=None):
        self.blob, self.change, self.gate, self.part = blob, change, gate, part
        self.bytes = 0

    async def manifest(self, *, cid, context):
        return {"manifest": self.blob.manifest.encode()}

    async def held(self, *, cid, context):
        if self.part is None:
            return {"all": True}
        bits = sum(1 << number for number in self.part)
        return {"pieces": bits.to_bytes(self.blob.manifest.count // 8 + 1, "little")}

    async def pieces(self, *, cid, first, count, context):
        if self.gate is not None:
            await self.gate.wait()
        assert self.part is None or self.part.issuperset(range(first, first + count))
        content = self.blob.read_pieces(first, count)
        self.bytes += len(content)
        return {"content": content if self.change is None else self.change(content)}


class Nothing(Kept):
    async def manifest(self, *, cid, context):
        return {}

    async def held(self, *, cid, context):
        return {}


class Others:
    """A cluster of scripted holders."""

    def __init__(self, *sources):
        self.sources = [source and client(source) for source in sources]

    def peer_ids(self):
        return range(len(self.sources))

    async def blobs(self, peer):
        if self.sources[peer] is None:
            raise RemoteError("it is asleep")
        return self.sources[peer]


def client(server):
    vat, other = Vat(), Vat(server)
    vats.extend((vat, other))
    return vat.connect_memory(other)[0].bootstrap(BlobSource)


vats = []


@pytest.fixture(autouse=True)
async def _bounded():
    async with asyncio.timeout(WAIT_SECONDS):
        yield
        for vat in vats:
            await vat.close()
        vats.clear()


@pytest.fixture
def blob(tmp_path):
    return scan(write_files(tmp_path / "data", FILES))


@pytest.fixture
def fetcher(tmp_path):
    return BlobFetcher(BlobStore(tmp_path / "store"))


def content(fetcher, blob):
    return {path: fetcher.store.read(blob.cid, path, 0, 1 << 30) for path in FILES}


async def test_blob_is_fetched_from_several_holders(blob, fetcher, monkeypatch):
    # A chunk that is written slowly would be requested from a second holder.
    monkeypatch.setattr("wetware.services.blobs.core.download.HEDGE_DELAY_SECONDS", WAIT_SECONDS)
    holders, told = [Kept(blob) for _ in range(3)], []
    fetcher.peers = Others(*holders, None, Nothing(blob))
    await fetcher.fetch(blob.cid, on_progress=lambda *how: told.append(how), pin=fetcher.store.pin)
    assert content(fetcher, blob) == FILES
    assert all(holder.bytes for holder in holders)
    assert sum(holder.bytes for holder in holders) == blob.manifest.size
    assert told == sorted(told)
    assert told[-1] == (blob.manifest.size, blob.manifest.size)
    assert fetcher.store.blob_info(blob.cid).pinned


async def test_concurrent_fetches_share_one_transfer(blob, fetcher):
    gate = asyncio.Event()
    holder = Kept(blob, gate=gate)
    source = client(holder)
    waiting = [asyncio.ensure_future(fetcher.fetch(blob.cid, source)) for _ in range(9)]
    await asyncio.sleep(0)
    waiting[0].cancel()  # one cancellation does not affect the others
    gate.set()
    await asyncio.gather(*waiting[1:])
    assert holder.bytes == blob.manifest.size
    await fetcher.fetch(blob.cid)  # a local blob causes no request


@pytest.mark.search
@pytest.mark.slow
@pytest.mark.parametrize(
    "change",
    [lambda piece: piece[:-1], lambda piece: b"", lambda piece: b"x" + piece[1:], lambda piece: piece + b"x"],
)
async def test_holder_that_sends_corrupt_chunks_is_dropped(blob, fetcher, change):
    liar, honest = Kept(blob, change), Kept(blob)
    fetcher.peers = Others(liar, honest)
    await fetcher.fetch(blob.cid)
    assert content(fetcher, blob) == FILES
    assert (
        liar.bytes <= MAX_REQUESTS_PER_HOLDER * MAX_BATCH_BYTES
    )  # only the requests made before it was detected
    assert honest.bytes <= blob.manifest.size


@pytest.mark.search
async def test_fetch_fails_when_all_holders_send_corrupt_chunks(blob, fetcher, tmp_path):
    fetcher.peers = Others(Kept(blob, lambda piece: piece[:-1]), None, Nothing(blob))
    with pytest.raises(NoBlobError, match="sent corrupt data") as raised:
        await fetcher.fetch(blob.cid)
    assert "it is asleep" in str(raised.value)
    assert "does not have it" in str(raised.value)
    other = scan(write_files(tmp_path / "other", {"x": b"x"}))
    with pytest.raises(NoBlobError, match="manifest that does not match"):
        await fetcher.fetch(other.cid, client(Kept(blob)))
    assert not fetcher.store.cids()


async def test_retrying_a_failed_fetch_downloads_only_the_missing_chunks(blob, fetcher):
    seen = []

    def fail(piece):
        seen.append(piece)
        if len(seen) > 10:
            raise RemoteError("the disk is gone")
        return piece

    with pytest.raises(NoBlobError, match="the disk is gone"):
        await fetcher.fetch(blob.cid, client(Kept(blob, fail)))
    holder = Kept(blob)
    again = BlobFetcher(BlobStore(fetcher.store.root))
    await again.fetch(blob.cid, client(holder))
    assert holder.bytes == blob.manifest.size - sum(map(len, seen[:10]))


class Moving(Kept):
    """The only holder. Its connection breaks at one request, after which `failing_dials` fail."""

    def __init__(self, blob, method, count, failing_dials):
        super().__init__(blob)
        self.method, self.count, self.failing_dials = method, count, failing_dials

    def peer_ids(self):
        return [0]

    async def blobs(self, peer):
        if self.count <= 0 < self.failing_dials:
            self.failing_dials -= 1
            raise UnreachableError("it has no address")
        return client(self)

    async def _serve(self, method, **arguments):
        self.count -= method == self.method
        if method == self.method and self.count == 0:
            for connection in list(vats[-2].connections):
                connection.kill("it has moved")
        return await getattr(super(), method)(**arguments)

    async def held(self, **arguments):
        return await self._serve("held", **arguments)

    async def manifest(self, **arguments):
        return await self._serve("manifest", **arguments)

    async def pieces(self, **arguments):
        return await self._serve("pieces", **arguments)


@pytest.mark.slow
@pytest.mark.parametrize("move", [("held", 1, 0), ("manifest", 1, 0), ("pieces", 4, 3)], ids=str)
async def test_fetch_continues_if_the_only_holder_changes_its_address(blob, fetcher, move):
    fetcher.peers = holder = Moving(blob, *move)
    await fetcher.fetch(blob.cid)
    assert holder.count <= 0
    assert content(fetcher, blob) == FILES


async def test_fetch_fails_if_the_only_holder_does_not_return(blob, fetcher, monkeypatch):
    monkeypatch.setattr("wetware.services.blobs.transfer.RECONNECT_TIMEOUT_SECONDS", 0.01)
    fetcher.peers = Moving(blob, "pieces", 4, float("inf"))
    with pytest.raises(NoBlobError, match="it has moved"):
        await fetcher.fetch(blob.cid)


async def test_cancelled_fetch_can_be_resumed(blob, fetcher):
    gate = asyncio.Event()
    waiting = asyncio.ensure_future(fetcher.fetch(blob.cid, client(Kept(blob, gate=gate))))
    await until(lambda: fetcher.store.incoming)
    waiting.cancel()
    with pytest.raises(asyncio.CancelledError):
        await waiting
    await fetcher.fetch(blob.cid, client(Kept(blob)))
    assert content(fetcher, blob) == FILES


async def test_blob_is_assembled_from_nodes_that_each_hold_only_part_of_it(blob, fetcher):
    count = blob.manifest.count
    parts = [set(range(0, count, 2)), set(range(1, count, 2))]
    fetcher.peers = Others(*(Kept(blob, part=part) for part in parts))
    await fetcher.fetch(blob.cid)
    assert content(fetcher, blob) == FILES


async def test_fetch_fails_when_chunks_are_missing_everywhere(blob, fetcher, monkeypatch):
    monkeypatch.setattr("wetware.services.blobs.transfer.STALL_TIMEOUT_SECONDS", 0.0)
    fetcher.peers = Others(Kept(blob, part={1, 2, 3}))
    with pytest.raises(NoBlobError):
        await fetcher.fetch(blob.cid)


async def test_blob_is_downloaded_only_once_if_two_fetchers_share_a_store(blob, fetcher, monkeypatch):
    monkeypatch.setattr("wetware.services.blobs.fetch.POLL_INTERVAL_SECONDS", 0.01)
    gate = asyncio.Event()
    one, two = Kept(blob, gate=gate), Kept(blob)
    other = BlobFetcher(BlobStore(fetcher.store.root))
    first = asyncio.ensure_future(fetcher.fetch(blob.cid, client(one)))
    await until(lambda: fetcher.store.incoming)
    second = asyncio.ensure_future(other.fetch(blob.cid, client(two)))
    gate.set()
    await asyncio.gather(first, second)
    assert (one.bytes, two.bytes) == (blob.manifest.size, 0)


async def test_close_cancels_fetches_and_refuses_new_ones(blob, fetcher):
    waiting = asyncio.ensure_future(fetcher.fetch(blob.cid, client(Kept(blob, gate=asyncio.Event()))))
    await asyncio.sleep(0.01)
    await fetcher.close()
    with pytest.raises(ClosedError):
        await waiting
    with pytest.raises(ClosedError):
        await fetcher.fetch(blob.cid)


async def test_close_stops_fetch_that_is_still_checking_the_store(blob, fetcher):
    waiting = asyncio.ensure_future(fetcher.fetch(blob.cid, client(Kept(blob))))
    await asyncio.sleep(0)
    await fetcher.close()
    with pytest.raises(ClosedError):
        await waiting


async def test_empty_file_is_fetched(fetcher, tmp_path):
    (tmp_path / "empty").touch()
    empty = scan(tmp_path / "empty")
    await fetcher.fetch(empty.cid, client(Kept(empty)))
    assert fetcher.store.read(empty.cid, "", 0, 9) == b""


@pytest.mark.slow
async def test_slow_holder_is_asked_for_one_chunk_at_a_time(blob, fetcher, monkeypatch):
    monkeypatch.setattr("wetware.services.blobs.core.download.MAX_QUEUE_SECONDS", 0)
    received, in_flight = [0], []
    holder = Kept(blob, lambda content: in_flight.append(holder.bytes - sum(received)) or content)
    on_received = Download.on_received

    def count(download, request):
        received.append(download.size_of(request))
        on_received(download, request)

    monkeypatch.setattr(Download, "on_received", count)
    await fetcher.fetch(blob.cid, client(holder))
    assert max(in_flight) == PIECE_BYTES
