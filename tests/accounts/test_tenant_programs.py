"""What a tenant's programs can access, and how their saved states count against its limits."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import SLEEPER, TENANT, tenant_cluster
from waiting import until

from wetware.errors import LimitError

pytestmark = [pytest.mark.slow, *PYTHON_GUESTS]

FAMILY = """
import asyncio, sys
from wetware.guest import connect

async def main():
    async with connect() as host:
        print(sys.argv[1], len((await host.executor.ps()).procs), flush=True)
        if sys.argv[1] == "parent":
            for name, reach in (("subtree", True), ("whole", "all")):
                await (await host.spawn(args=[name], executor=reach, stdout="inherit")).wait()

asyncio.run(main())
"""
WAITER = "async def f():\n    await sleep(3)\n    await sleep(3)\n    return 'done'"


async def test_tenant_guest_can_let_its_child_see_either_a_subtree_or_all_processes_of_the_tenant(
    tmp_path,
):
    (tmp_path / "family.py").write_text(FAMILY)
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        ada, bob = [await cluster.login(name) for name in cluster.keys]
        await ada.node.spawn(SLEEPER, detached=True)
        await bob.node.spawn(SLEEPER, detached=True)
        parent = await bob.node.spawn(
            tmp_path / "family.py", args=["parent"], executor="all", stdout="capture"
        )
        await parent.wait()
        assert (await parent.stdout.read()).split(b"\n") == [b"parent 2", b"subtree 1", b"whole 3", b""]


async def test_suspended_function_resumes_even_if_its_account_is_over_the_blob_quota(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        ada, store = await cluster.login("ada"), await cluster.blob_store()
        await ada.client.functions.start(WAITER, name="f")
        await until(lambda: store.usage().get(ada.id))
        cluster.clusters[0].use_policy(cluster.policy(ada=f"{TENANT}\nlimits.blobs = 1000"))
        with pytest.raises(LimitError):
            await (await cluster.login("ada")).blobs.put(b"more")
        assert (await ada.client.functions.wait("f")).value == "done"
