"""Which work an account sees through `Monitor`."""

import json

import pytest
from tenant_cluster import TENANT, tenant_cluster

from wetware.errors import RemoteError
from wetware.kv.client import Store


async def queues(monitor, **query):
    rows = json.loads((await monitor.list(kind="queues", **query)).json)["rows"]
    return [(row["owner"], row["name"]) for row in rows]


@pytest.mark.slow
async def test_monitoring_shows_all_queues_to_an_operator_and_only_their_own_queues_to_other_accounts(
    tmp_path,
):
    entries = {"root": 'grant = "all"', "ada": TENANT, "clerk": 'grant = ["jobs", "accounts"]'}
    async with tenant_cluster(tmp_path, 2, **entries, viewer='grant = ["view"]') as cluster:
        root, ada, clerk, viewer = [await cluster.login(name) for name in (*entries, "viewer")]
        for user in (ada, clerk):
            await (await user.client.jobs("q")).add(["a"])
        for user, expected in ((ada, ["ada"]), (clerk, ["clerk"]), (root, ["ada", "clerk"])):
            assert sorted(await queues(user.accounts.monitor().monitor)) == [(name, "q") for name in expected]
        records = Store((await root.accounts.monitor().monitor.work(account=ada.id)).records)
        assert [item.key async for item in records.items()] == ["q/job/a"]
        with pytest.raises(RemoteError, match="needs the grant 'all'"):
            await clerk.accounts.monitor().monitor.work(account=ada.id)
        with pytest.raises(RemoteError, match="needs the grant 'jobs'"):
            await viewer.accounts.monitor().monitor.overview()

        # A program can request such a session, so it must not have the operator's view.
        introduced = await root.node.dial(cluster.clusters[1].me)
        with pytest.raises(RemoteError, match="needs the grant 'all'"):
            await queues(
                introduced.session.accounts._as(type(root.accounts)).monitor().monitor, account=ada.id
            )


async def test_account_cannot_use_the_monitoring_api_if_a_leash_restricts_its_access_to_jobs(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = "all"\nleash.jobs.only = ["commit"]') as cluster:
        with pytest.raises(RemoteError, match="with no leash"):
            await (await cluster.login("ada")).accounts.monitor().monitor.overview()


@pytest.mark.guarantee("account-reports")
async def test_only_operators_get_reports_on_all_accounts(tmp_path):
    entries = {"root": 'grant = "all"', "ada": TENANT, "clerk": 'grant = ["jobs", "accounts"]'}
    entries["leashed"] = 'grant = "all"\nleash.blobs.only = ["list"]'
    async with tenant_cluster(tmp_path, **entries) as cluster:
        root, ada, *others = [await cluster.login(name) for name in entries]
        await ada.blobs.put(b"private", name="notes")
        report = json.loads((await root.accounts.monitor().monitor.list(kind="blobs")).json)
        assert report["rows"] == [{"account": ada.id, "owner": "ada", "count": 1, "size": 7}]
        for user in (ada, *others):
            for kind in ("named accounts", "accounts with work", "processes", "blobs", "account"):
                with pytest.raises(RemoteError, match="needs the grant 'all'"):
                    await user.accounts.monitor().monitor.list(kind=kind, account=root.id)
