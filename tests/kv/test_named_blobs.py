"""Blobs that the store names are kept by several nodes, as long as it names them."""

import pytest
from store_nodes import Nodes

from wetware.errors import BrokenError
from wetware.kv import named_blobs, store_neighbours
from wetware.services.blobs.core.blob_cid import BlobCid

CONTENT = b"content " * 100


@pytest.fixture
async def nodes(tmp_path, monkeypatch):
    monkeypatch.setattr(store_neighbours, "ACQUAINTED", 0.2)
    monkeypatch.setattr(named_blobs, "LOOK", 0.1)
    monkeypatch.setattr(named_blobs, "PATIENCE", 0.5)
    nodes = Nodes(tmp_path)
    yield nodes
    for name in list(nodes.running):
        await nodes.stop(name)


def votes(status):
    """Whether a node is one of three voters, and knows it."""
    return status is not None and status.id in status.voters and len(status.voters) == 3


def holders(nodes, cid):
    """The nodes that keep a blob, whatever becomes of it elsewhere."""
    stores = {name: nodes.folder / name / "blobs" for name in nodes.running}
    return {name for name, store in stores.items() if (store / "pins" / cid.hex).exists()}


async def test_a_named_blob_is_kept_by_several_nodes(nodes, monkeypatch):
    await nodes.start("anna", "bert", "cleo")
    anna = nodes.running["anna"][0]
    cid = await anna.blobs.put(CONTENT, pin=False)
    await anna.store.put("latest", str(cid), blobs=[cid])
    assert holders(nodes, cid) == {"anna", "bert", "cleo"}
    assert await nodes.running["cleo"][0].blobs.read(cid) == CONTENT
    monkeypatch.setattr(named_blobs, "UNNAMED", 0.0)
    await anna.store.put("latest", "nothing")
    await nodes.until(lambda: not holders(nodes, cid))
    assert [item.key async for item in anna.store.items()] == ["latest"]


async def test_a_lost_copy_is_replaced(nodes):
    await nodes.start("anna", "bert", "cleo", "dora")
    store = nodes.running["anna"][0].store
    await store.put("a", "1")
    await nodes.until(lambda: sum(votes(nodes.status(name)) for name in nodes.running) == 3)
    cid = await nodes.running["anna"][0].blobs.put(CONTENT, pin=False)
    await store.put("latest", str(cid), blobs=[cid])
    before = holders(nodes, cid)
    assert len(before) == 3
    lost = next(name for name in before if name != "anna")
    await nodes.stop(lost)
    await nodes.until(lambda: len(holders(nodes, cid)) == 3)
    assert lost not in holders(nodes, cid)


async def test_what_an_account_has_pinned_stays_its_own(nodes, monkeypatch):
    await nodes.start("anna")
    anna = nodes.running["anna"][0]
    cid = await anna.blobs.put(CONTENT, name="mine")
    await anna.store.put("latest", str(cid), blobs=[cid])
    other = await anna.blobs.put(b"other", pin=False)
    await anna.store.put("other", str(other), blobs=[other])
    monkeypatch.setattr(named_blobs, "UNNAMED", 0.0)
    await anna.store.delete("latest", "other")
    await nodes.until(lambda: not holders(nodes, other))
    assert {(blob.name, blob.pinned) for blob in await anna.blobs.list()} == {("mine", True), ("", False)}


async def test_a_blob_that_nobody_has_is_refused(nodes):
    [store] = await nodes.start("anna")
    with pytest.raises(BrokenError, match="0 of 1 nodes"):
        await store.put("latest", "x", blobs=[BlobCid.of(b"nowhere")])
    assert await store.get("latest") is None
