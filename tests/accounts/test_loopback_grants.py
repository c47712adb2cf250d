"""An account can learn only the loopback ports of its own HTTP grant, and the query stays a valid ping."""

import pytest
from tenant_cluster import TenantCluster

from wetware.capnp.client import hook_of
from wetware.errors import WetwareError
from wetware.schema.http_capnp import LoopbackGrants, Requester
from wetware.services.capstore.liveness import is_alive

LEASHED = 'grant = ["exec", "http", "capStore"]\nleash = { http = { max_calls = 1 } }'


async def granted(capability):
    ask = LoopbackGrants(hook_of(capability)).grants_loopback
    targets = ("localhost", 1), ("localhost", 2), ("localhost", 3), ("site.test", 80), ("x" * 100_000, 1)
    return [port for host, port in targets if (await ask(host=host, port=port)).granted]


async def test_second_account_learns_only_the_ports_of_the_capability_that_it_holds(tmp_path):
    entries = {"ada": LEASHED, "bob": 'grant = ["exec", "capStore"]', "eve": 'grant = ["exec", "http"]'}
    cluster = TenantCluster(tmp_path, 1, entries)
    async with cluster.stack:
        await cluster.start(http=["localhost:1", "localhost:2", "site.test"])
        ada, bob, eve = [await cluster.login(name) for name in entries]
        leashed, others = (user.node.capability("http", Requester) for user in (ada, eve))
        assert await granted(leashed) == [1, 2]
        part = await leashed.narrowed(hosts=["localhost:2"])  # the queries have left its one call
        await ada.node.cap_store.set("lent", part.requester)

        session = bob.session
        for own in (session.exec, session.cap_store, *(each.client for each in session.extra)):
            assert await is_alive(own)
            with pytest.raises(WetwareError, match="implement"):
                await granted(own)
        lent = await bob.node.cap_store.get("lent", Requester)
        assert await is_alive(lent)
        assert await granted(lent) == [2]
        with pytest.raises(WetwareError, match="used up"):
            await lent.narrowed()

        cluster.clusters[0].use_policy(cluster.policy(ada="deny = true"))
        assert await granted(lent) == []
        assert await granted(others) == [1, 2]
