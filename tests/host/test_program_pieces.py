"""Fetching a program in chunks from several holders, when single chunks cannot be verified."""

import asyncio
import os

import pytest
from memory_cluster import EXIT_7, WAIT_SECONDS, Cluster

from wetware.capnp.rpc.vat import Vat
from wetware.errors import LimitError, RemoteError
from wetware.host.program_fetch import Fetcher, NotFoundAnywhereError
from wetware.schema.blobs_capnp import BlobSource
from wetware.schema.process_capnp import BytecodeCache
from wetware.services.blobs.program_source import ProgramSource
from wetware.wasm.binary.cid import Cid
from wetware.wasm.runtime.engine import wat_to_wasm

CONTENT = os.urandom(9_000_000)
NAME = Cid.of(CONTENT)


class Holder(ProgramSource):
    """A holder that counts the bytes it sends, and may serve other content under the program's CID."""

    def __init__(self, content=CONTENT, name=NAME):
        super().__init__(content)
        self.cid, self.bytes, self.parts = name, 0, 0

    async def pieces(self, *, cid, first, count, context):
        answer = await super().pieces(cid=cid, first=first, count=count, context=context)
        self.bytes += len(answer["content"])
        return answer

    async def part(self, *, cid, offset, limit, context):
        self.parts += 1
        return await super().part(cid=cid, offset=offset, limit=limit, context=context)


class Others:
    """A cluster of scripted holders."""

    def __init__(self, *holders):
        self.holders = holders

    def peer_ids(self):
        return range(len(self.holders))

    async def peering(self, peer):
        holder = self.holders[peer]
        if holder is None:
            raise RemoteError("it is asleep")

        class Answer:
            source, cache = client(holder, BlobSource), client(holder)

        class Peer:
            @staticmethod
            async def blobs():
                return Answer

            bytecode = blobs

        return Peer


vats = []


def client(server, kind=BytecodeCache):
    vat, other = Vat(), Vat(server)
    vats.extend((vat, other))
    return vat.connect_memory(other)[0].bootstrap(kind)


@pytest.fixture(autouse=True)
async def _closed():
    yield
    for vat in vats:
        await vat.close()
    vats.clear()


async def fetch(source=None, *others, **options):
    fetcher = Fetcher(**options)
    fetcher.cluster_peers = Others(*others)
    async with asyncio.timeout(WAIT_SECONDS):
        content = await fetcher.fetch(NAME, None if source is None else client(source))
    assert fetcher.budget.used == 0
    return content


async def test_chunks_are_fetched_from_several_holders():
    holders = [Holder() for _ in range(3)]
    assert await fetch(None, *holders, None) == CONTENT
    assert all(holder.bytes for holder in holders)
    assert sum(holder.bytes for holder in holders) == len(CONTENT)
    assert not any(holder.parts for holder in holders)


async def test_small_program_is_fetched_from_the_requester():
    class Small(Holder):
        def __init__(self):
            super().__init__(b"small", Cid.of(b"small"))

    source, other = Small(), Small()
    fetcher = Fetcher()
    fetcher.cluster_peers = Others(other)
    assert await fetcher.fetch(source.cid, client(source)) == b"small"
    assert (source.bytes, other.bytes) == (5, 0)


async def test_forged_manifest_is_detected_and_another_holder_is_used():
    """The chunks match their senders' manifest, but do not belong to the program."""
    liars, honest = [Holder(bytes(len(CONTENT))) for _ in range(2)], Holder()
    assert await fetch(liars[0], liars[1], honest) == CONTENT
    assert honest.bytes == len(CONTENT)
    with pytest.raises(NotFoundAnywhereError, match="does not match the CID"):
        await fetch(*liars)


async def test_oversized_program_is_refused():
    with pytest.raises(LimitError, match="larger than this node accepts"):
        await fetch(Holder(), max_bytes=len(CONTENT) - 1)


async def test_large_program_transfers_between_nodes_and_runs():
    async with asyncio.timeout(WAIT_SECONDS), Cluster(3) as cluster:
        big = wat_to_wasm(EXIT_7) + b"\0\xff\xff\xff\x01\x01x" + bytes((1 << 22) - 1 - 2)
        cid = cluster.nodes[0].bytecode.put(big)
        cluster.nodes[1].bytecode.put(big)
        asked = []
        for node in cluster.nodes[:2]:
            get = node.bytecode.get
            node.bytecode.get = lambda name, get=get: asked.append(name) or get(name)
        assert await (await (await cluster.client(2)).node.spawn(cid)).wait() == 7
        assert cluster.nodes[2].bytecode.has(cid)
        assert len(asked) == 2  # each node looked it up once for all of its chunks
