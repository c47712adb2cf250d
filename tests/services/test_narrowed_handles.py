"""A narrowed capability has no right that the original lacks, and costs the node a bounded amount."""

import pytest

from wetware import Node, Tcp, exported
from wetware.base.values import plain_data
from wetware.errors import WetwareError
from wetware.kv.client import Store
from wetware.kv.server import StoreService


async def test_object_keeps_its_call_limit_when_it_is_exported_again():
    calls = []
    limited = exported(lambda: calls.append("called"), max_calls=1)
    for held in (exported(limited, max_calls=5), exported(limited), limited):
        await held.invoke("", plain_data.encode(([], {})), "")
    assert calls == ["called"]


async def test_handle_for_one_blob_cannot_test_for_the_content_of_another(tmp_path):
    async with Node(runners=1, features=False, blob_dir=tmp_path) as node:
        cids = [await node.blobs.put(content) for content in (b"granted", b"other")]
        granted, other = [(await node.blobs.capability.manifest(cid=cid.binary)).manifest for cid in cids]
        held = (await node.blobs.only(cids[0])).capability
        assert (await held.missing(manifest=granted)).size == 0
        with pytest.raises(WetwareError, match="restricted to the blob"):
            await held.missing(manifest=other)


async def test_copies_of_a_store_prefix_are_bounded():
    held = Store(StoreService(lambda: None).handle()).narrowed("p" * 1000).capability
    with pytest.raises(WetwareError, match="is too long"):
        await held.narrow(prefix="p" * 25)
    with pytest.raises(WetwareError, match="request fewer keys"):
        await held.get(keys=["k"] * 34_000)
    with pytest.raises(WetwareError, match="lists 17000 keys"):
        await held.commit(transaction={"deletes": ["k"] * 17_000})


def test_network_capability_is_revoked_without_a_reason():
    tcp = Tcp("site.test:7")
    tcp.revoke("")
    with pytest.raises(WetwareError, match="was revoked"):
        tcp.scope.find_route("site.test", 7)
