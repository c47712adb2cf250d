"""Blobs are replicated on several nodes while a value names them."""

from unittest.mock import AsyncMock

import pytest
from store_nodes import Nodes
from waiting import until

from wetware.errors import BrokenError
from wetware.kv import named_blobs, store_neighbours
from wetware.kv.blob_references import RECORD_PREFIX, BlobReferences
from wetware.kv.core.transaction import Lease, Transaction
from wetware.services.blobs.core.blob_cid import BlobCid

CONTENT = b"content " * 100


@pytest.fixture
async def nodes(tmp_path, monkeypatch):
    monkeypatch.setattr(store_neighbours, "DISCOVERY_TIMEOUT_SECONDS", 0.2)
    monkeypatch.setattr(named_blobs, "SCAN_INTERVAL_SECONDS", 0.1)
    monkeypatch.setattr(named_blobs, "NODE_LOST_AFTER_SECONDS", 0.5)
    nodes = Nodes(tmp_path)
    yield nodes
    for name in list(nodes.running):
        await nodes.stop(name)


def votes(status):
    """Return whether a node knows that it is one of three voters."""
    return status is not None and status.id in status.voters and len(status.voters) == 3


def holders(nodes, cid):
    """Return the names of the nodes that have pinned a blob."""
    stores = {name: nodes.folder / name / "blobs" for name in nodes.running}
    return {name for name, store in stores.items() if (store / "pins" / cid.hex).exists()}


@pytest.mark.slow
async def test_blob_is_kept_on_every_replica_until_its_key_no_longer_references_it(nodes, monkeypatch):
    await nodes.start("anna", "bert", "cleo")
    anna = nodes.running["anna"][0]
    cid = await anna.blobs.put(CONTENT, pin=False)
    await anna.store.put("latest", str(cid), blobs=[cid])
    assert holders(nodes, cid) == {"anna", "bert", "cleo"}
    assert await nodes.running["cleo"][0].blobs.read(cid) == CONTENT
    monkeypatch.setattr(named_blobs, "UNREFERENCED_RETENTION_SECONDS", 0.0)
    await anna.store.put("latest", "nothing")
    await until(lambda: not holders(nodes, cid))
    assert [item.key async for item in anna.store.items()] == ["latest"]


@pytest.mark.slow
async def test_blob_is_replicated_again_when_a_node_is_lost(nodes):
    await nodes.start("anna", "bert", "cleo", "dora")
    store = nodes.running["anna"][0].store
    await store.put("a", "1")
    await until(lambda: sum(votes(nodes.status(name)) for name in nodes.running) == 3)
    cid = await nodes.running["anna"][0].blobs.put(CONTENT, pin=False)
    await store.put("latest", str(cid), blobs=[cid])
    before = holders(nodes, cid)
    assert len(before) == 3
    lost = next(name for name in before if name != "anna")
    await nodes.stop(lost)
    await until(lambda: len(holders(nodes, cid)) == 3)
    assert lost not in holders(nodes, cid)


async def test_pinned_blob_stays_after_the_key_that_references_it_is_deleted(nodes, monkeypatch):
    await nodes.start("anna")
    anna = nodes.running["anna"][0]
    cid = await anna.blobs.put(CONTENT, name="mine")
    await anna.store.put("latest", str(cid), blobs=[cid])
    other = await anna.blobs.put(b"other", pin=False)
    await anna.store.put("other", str(other), blobs=[other])
    monkeypatch.setattr(named_blobs, "UNREFERENCED_RETENTION_SECONDS", 0.0)
    await anna.store.delete("latest", "other")
    await until(lambda: not holders(nodes, other))
    assert {(blob.name, blob.pinned) for blob in await anna.blobs.list()} == {("mine", True), ("", False)}


async def test_write_that_names_a_missing_blob_fails(nodes):
    [store] = await nodes.start("anna")
    with pytest.raises(BrokenError, match="0 of 1 nodes"):
        await store.put("latest", "x", blobs=[BlobCid.of(b"nowhere")])
    assert await store.get("latest") is None


async def test_index_of_references_reads_only_what_has_changed(engine, monkeypatch):
    async def write(key, content):
        record = str(BlobCid.of(content.encode())).encode()
        await engine.commit(Transaction(puts={key: b"", RECORD_PREFIX + key: record}))

    for key in "abcdefgh":
        await write(key, key)
    references = BlobReferences(engine)
    await references.update()
    await write("a", "z")
    await engine.commit(Transaction(puts={"b": b"plain", "unrelated": b""}, deletes=("c",)))
    with monkeypatch.context() as patched:
        patched.setattr("wetware.kv.blob_references.EVENT_TIMEOUT_SECONDS", 60)
        patched.setattr(engine, "get", get := AsyncMock(wraps=engine.get))
        await references.update()
    assert {key.removeprefix(RECORD_PREFIX) for call in get.await_args_list for key in call.args[0]} == {
        *"abc"
    }
    assert set(references.by_blob()) == {BlobCid.of(each.encode()) for each in "zdefgh"}
    await write("b", "b")  # its record is valid again, and must stay
    await references.delete_outdated_records()
    assert [item.key[-1] for item in (await engine.page(RECORD_PREFIX, "", 100))[0]] == [*"abdefgh"]
    await engine.grant_lease(Lease(60))  # a revision without an event
    await references.update(exact=True)
    assert BlobCid.of(b"b") in references.by_blob()


async def test_blob_is_reported_as_lost_only_while_it_is_referenced(nodes, monkeypatch, caplog):
    monkeypatch.setattr(named_blobs, "SCAN_INTERVAL_SECONDS", 3600)
    await nodes.start("anna")
    store = nodes.running["anna"][0].features.kv.store
    cids = {key: str(BlobCid.of(key.encode())) for key in ("replaced", "lost")}
    for key, cid in cids.items():
        await store.commit(Transaction(puts={key: b"", RECORD_PREFIX + key: cid.encode()}))
    await store.blobs._reconcile_blob_replicas()
    await store.commit(Transaction(deletes=("replaced",)))
    await store.blobs._reconcile_blob_replicas()
    assert [key for key, cid in cids.items() if cid in caplog.text] == ["lost"]
    await store.commit(Transaction(puts={"unrelated": b""}))
    monkeypatch.setattr(store.blobs, "_compare", lambda *_: pytest.fail("no reference has changed"))
    await store.blobs._reconcile_blob_replicas()
