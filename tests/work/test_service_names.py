"""A service uses the capability store with its account's rights."""

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware.errors import LocalError
from wetware.spawn.options import Options
from wetware.work.stored_spec import stored_spec

PROVIDER = """
import asyncio, sys
from wetware.guest import connect

class Shop:
    def price(self):
        return 3

async def main():
    async with connect() as host:
        if sys.argv[1:]:
            await host.provide(Shop())
        else:
            child = await host.spawn(args=["child"])
            price = await (await child.capability()).price()
            await host.cap_store.set("cluster/price", lambda: price)
        await asyncio.Event().wait()

asyncio.run(main())
"""


def test_service_stores_only_whether_it_has_the_capability_store():
    assert stored_spec(Options(cap_store=False)) == {}
    assert stored_spec(Options(cap_store=True)) == {"cap_store": True}
    with pytest.raises(LocalError, match="cap_store=True"):
        stored_spec(Options(cap_store=object()))


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_service_registers_a_name_only_for_its_account(tmp_path):
    (program := tmp_path / "provider.py").write_text(PROVIDER)
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        node, ada, bob = cluster.nodes[0], await cluster.login("ada"), await cluster.login("bob")
        await bob.node.cap_store.set("cluster/price", lambda: 4)
        await (await ada.client.service("shop")).run(program, executor=True, cap_store=True)
        await anext(ada.node.cap_store.watch("cluster/price"))
        assert [await (await each.node.cap_store.get("cluster/price"))() for each in (ada, bob)] == [3, 4]
        async with await node.spawn(program, args=["child"]) as process:
            assert await (await process.capability()).price() == 3


async def test_service_waits_if_its_account_lacks_the_store(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = ["view", "exec", "jobs"]') as cluster:
        service = await (await cluster.login("ada")).client.service("shop")
        await service.run(SLEEPER, cap_store=True)
        async for state in service.states():
            assert not state.ready
            if state.waiting:
                break
        assert "capStore" in str(state.waiting)
