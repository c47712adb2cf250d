"""Fetching programs by CID: choosing holders, sharing transfers, and failing waiters."""

import asyncio
import random
from unittest.mock import AsyncMock, Mock

import pytest
from memory_cluster import EXIT_7, WAIT_SECONDS, Cluster, until

from wetware.capnp.rpc.exceptions import CallError
from wetware.capnp.rpc.vat import Vat
from wetware.errors import ClosedError, LimitError, RemoteError
from wetware.host.program_fetch import Fetcher, NotFoundAnywhereError
from wetware.schema.blobs_capnp import BlobSource
from wetware.schema.core_capnp import Session
from wetware.schema.process_capnp import BytecodeCache, BytecodeCache_Server
from wetware.services.blobs.core.manifest import PIECE_BYTES
from wetware.services.blobs.fetch import MAX_CONCURRENT_QUERIES
from wetware.wasm.binary.cid import Cid
from wetware.wasm.runtime.engine import wat_to_wasm

CONTENT = random.Random(2).randbytes(20 * PIECE_BYTES + 1)
NAME = Cid.of(CONTENT)


class Kept(BytecodeCache_Server):
    """A version 1 holder, which does not serve chunks. It counts the bytes that it sends.

    Args:
        content: the program.
        parts: the number of parts that it sends before it fails.
        gate: an event that each part waits for.
    """

    def __init__(self, content=CONTENT, parts=1 << 30, gate=None):
        self.content, self.left, self.gate = content, parts, gate
        self.bytes = 0

    async def put(self, *, bytecode, context):
        raise NotImplementedError

    async def get(self, *, cid, context):
        raise NotImplementedError

    async def has(self, *, cid, context):
        raise NotImplementedError

    async def part(self, *, cid, offset, limit, context):
        if self.gate is not None:
            await self.gate.wait()
        if not self.left:
            raise RemoteError("the disk is gone")
        self.left -= 1
        chunk = self.content[offset : offset + limit]
        self.bytes += len(chunk)
        return {"chunk": chunk, "size": len(self.content)}


class Others:
    """A cluster of scripted holders."""

    def __init__(self, *caches):
        self.caches = caches
        self.at_once = self.most = 0

    def peer_ids(self):
        return range(len(self.caches))

    async def peering(self, peer):
        self.at_once += 1
        self.most = max(self.most, self.at_once)
        await asyncio.sleep(0)
        self.at_once -= 1
        cache = self.caches[peer]
        if cache is None:
            raise RemoteError("it is asleep")

        return Mock(blobs=AsyncMock(return_value=Mock(source=client(cache)._as(BlobSource))))


def client(server):
    vat, other = Vat(), Vat(server)
    vats.extend((vat, other))
    return vat.connect_memory(other)[0].bootstrap(BytecodeCache)


vats = []


@pytest.fixture(autouse=True)
async def _bounded():
    async with asyncio.timeout(WAIT_SECONDS):
        yield
        for vat in vats:
            await vat.close()
        vats.clear()


async def test_program_is_fetched_from_a_client_with_protocol_version_1():
    kept = Kept()
    assert await Fetcher().fetch(NAME, client(kept)) == CONTENT
    assert kept.bytes == len(CONTENT)


async def test_concurrent_fetches_share_one_transfer():
    kept, gate = Kept(), asyncio.Event()
    kept.gate = gate
    fetcher, holder = Fetcher(), client(kept)
    waiting = [asyncio.ensure_future(fetcher.fetch(NAME, holder)) for _ in range(20)]
    await asyncio.sleep(0)
    waiting[0].cancel()  # one cancellation does not affect the others
    gate.set()
    assert await asyncio.gather(*waiting[1:]) == [CONTENT] * 19
    assert kept.bytes == len(CONTENT)
    assert not fetcher._in_progress
    assert fetcher.budget.used == 0


async def test_fetch_is_cancelled_when_no_waiter_is_left():
    kept = Kept(gate=asyncio.Event())
    fetcher = Fetcher()
    waiting = [asyncio.ensure_future(fetcher.fetch(NAME, client(kept))) for _ in range(3)]
    await asyncio.sleep(0)
    [fetch] = fetcher._in_progress.values()
    for one in waiting:
        one.cancel()
    await asyncio.wait([fetch.task])
    assert fetch.task.cancelled()
    assert not fetcher._in_progress


async def test_next_holder_is_tried_when_one_fails():
    fetcher = Fetcher()
    fetcher.cluster_peers = Others(None, Kept(parts=8), Kept())
    assert await fetcher.fetch(NAME, client(Kept(parts=8))) == CONTENT


async def test_fetch_in_progress_uses_a_source_that_a_later_caller_supplies():
    """The first caller names a holder without the program, and the second caller one that has it."""
    fetcher, others = Fetcher(), []

    class Empty(Kept):
        async def part(self, *, cid, offset, limit, context):
            others.append(asyncio.ensure_future(fetcher.fetch(NAME, client(Kept()))))
            await asyncio.sleep(0)
            return {"size": 0}

    assert await fetcher.fetch(NAME, client(Empty())) == CONTENT
    assert await asyncio.gather(*others) == [CONTENT]


async def test_bytes_with_the_wrong_cid_are_rejected():
    fetcher = Fetcher()
    liar = Kept(bytes(len(CONTENT)))
    with pytest.raises(NotFoundAnywhereError, match="does not match the CID"):
        await fetcher.fetch(NAME, client(liar))
    fetcher.cluster_peers = Others(Kept(bytes(len(CONTENT))), Kept(b"short"), Kept())
    assert await fetcher.fetch(NAME, client(liar)) == CONTENT


async def test_not_found_error_lists_the_nodes_asked():
    fetcher = Fetcher()
    with pytest.raises(NotFoundAnywhereError, match="no other node to ask"):
        await fetcher.fetch(NAME)
    fetcher.cluster_peers = Others(None, Kept(b""))
    with pytest.raises(NotFoundAnywhereError) as caught:
        await fetcher.fetch(NAME)
    assert "node 0 could not be asked (it is asleep)" in str(caught.value)
    assert "node 1 does not have it" in str(caught.value)


async def test_oversized_program_is_refused():
    with pytest.raises(LimitError, match="larger than this node accepts"):
        await Fetcher(max_bytes=len(CONTENT) - 1).fetch(NAME, client(Kept()))


async def test_number_of_concurrent_program_lookups_is_limited():
    fetcher = Fetcher()
    fetcher.cluster_peers = others = Others(*[None] * 100)
    with pytest.raises(NotFoundAnywhereError, match="and 92 more"):
        await fetcher.fetch(NAME)
    assert others.most == MAX_CONCURRENT_QUERIES


async def test_concurrent_program_downloads_together_stay_within_the_memory_budget():
    programs = [random.Random(seed).randbytes(8 * PIECE_BYTES) for seed in range(6)]
    fetcher = Fetcher(max_kept=17 * PIECE_BYTES)
    most = 0

    class Watching(Kept):
        async def part(self, *, cid, offset, limit, context):
            nonlocal most
            most = max(most, fetcher.budget.used)
            return await super().part(cid=cid, offset=offset, limit=limit, context=context)

    got = await asyncio.gather(
        *(fetcher.fetch(Cid.of(program), client(Watching(program))) for program in programs)
    )
    assert got == programs
    assert most == 2 * 8 * PIECE_BYTES  # two whole programs
    assert fetcher.budget.used == 0


async def test_program_can_be_fetched_even_if_it_is_larger_than_the_memory_budget():
    assert await Fetcher(max_kept=1).fetch(NAME, client(Kept())) == CONTENT


async def test_fetch_times_out_if_the_peers_that_have_the_program_never_answer():
    fetcher = Fetcher(patience=0.05)
    fetcher.cluster_peers = Others(Kept(gate=asyncio.Event()))
    with pytest.raises(NotFoundAnywhereError, match="did not answer in time"):
        await fetcher.fetch(NAME, client(Kept(gate=asyncio.Event())))


async def test_holder_that_sends_too_slowly_times_out(monkeypatch):
    """The holder answers each request in time, but the transfer would never finish."""
    monkeypatch.setattr("wetware.host.program_fetch.MIN_BYTES_PER_SECOND", 1 << 60)

    class Dawdler(Kept):
        async def part(self, *, cid, offset, limit, context):
            await asyncio.sleep(0.1)
            return await super().part(cid=cid, offset=offset, limit=limit, context=context)

    fetcher = Fetcher(patience=0.45)
    with pytest.raises(NotFoundAnywhereError, match="did not answer in time"):
        await fetcher.fetch(NAME, client(Dawdler()))
    assert fetcher.budget.used == 0
    assert not fetcher._in_progress


async def test_close_cancels_fetches_and_refuses_new_ones():
    fetcher = Fetcher()
    waiting = asyncio.ensure_future(fetcher.fetch(NAME, client(Kept(gate=asyncio.Event()))))
    await asyncio.sleep(0)
    await fetcher.close()
    with pytest.raises(asyncio.CancelledError):
        await waiting
    with pytest.raises(ClosedError):
        await fetcher.fetch(NAME)


# --- through nodes ---
async def test_spawn_fetches_the_program_from_another_node():
    async with Cluster(3) as cluster:
        one, two = (await cluster.client(0)).node, (await cluster.client(1)).node
        cid = (await one.spawn(EXIT_7)).cid
        assert not cluster.nodes[1].bytecode.has(cid)
        assert await (await two.spawn(cid)).wait() == 7
        assert cluster.nodes[1].bytecode.has(cid)
        answer = await (await cluster.client(2)).node.executor.exec_cached(
            session=Session.new(), cid=cid.binary, ppid=0, args=[]
        )
        assert (await answer.process.wait()).exit_code == 7


async def test_error_for_an_unknown_cid_says_why_each_node_could_not_supply_the_program():
    async with Cluster(3) as cluster:
        node = (await cluster.client(0)).node
        cluster.members[0].unreachable.add(cluster.members[2].me)
        with pytest.raises(CallError) as caught:
            await node.spawn(Cid.of(b"no such thing"))
        text = str(caught.value)
        assert f"{cluster.members[1].me} does not have it" in text
        assert f"{cluster.members[2].me} could not be asked (cannot reach" in text


async def test_program_is_fetched_only_once_when_it_is_spawned_many_times_concurrently():
    async with Cluster(2) as cluster:
        big = wat_to_wasm(EXIT_7) + b"\0\xff\xff\xff\x01\x01x" + bytes((1 << 22) - 1 - 2)
        cid = cluster.nodes[0].bytecode.put(big)
        given = 0
        cache = cluster.nodes[0].bytecode
        get = cache.get

        def counted(name):
            nonlocal given
            given += 1
            return get(name)

        cache.get = counted
        clients = [(await cluster.client(1, f"c{number}")).node for number in range(5)]
        processes = await asyncio.gather(*(node.spawn(cid) for node in clients for _ in range(4)))
        assert await asyncio.gather(*(process.wait() for process in processes)) == [7] * 20
        assert given == 1  # looked up once for all of its chunks
        await until(lambda: not cluster.nodes[1].ps())
