"""`ww whoami`, `ww account` and the check of `ww cluster key rotate --drop`, against in-process nodes."""

import asyncio
import contextlib
import json

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, all_see_all
from tenant_cluster import SLEEPER, TENANT, TenantCluster
from waiting import until

from wetware import Cluster, Node
from wetware.cli.app import run_command_line
from wetware.cli.node_options import node_key
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.keys.key_paths import account_key, cluster_key_path, load_ring


@pytest.fixture
def ww(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("WW_DATA", str(tmp_path / "operator"))
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path / "run"))
    monkeypatch.delenv("WW_CLUSTER_KEY", raising=False)

    async def run(*words):
        code = await asyncio.to_thread(run_command_line, list(words))
        return code, "".join(capsys.readouterr())

    return run


@pytest.mark.slow
async def test_purge_needs_confirmation_and_reaches_every_node(tmp_path, ww):
    cluster = TenantCluster(tmp_path, 2, {"root": 'grant = "all"', "ada": f"{TENANT}\nlimits.blobs = 100"})
    cluster.keys["root"] = account_key()
    async with cluster.stack:
        await cluster.start()
        assert json.loads((await ww("whoami", "--json"))[1])["name"] == "root"
        for number in range(2):
            await (await cluster.login("ada", number)).blobs.put(b"%d" % number)
        listed = json.loads((await ww("account", "ls", "--json", "--on", str(cluster.clusters[1].me)))[1])
        [entry] = [entry for entry in listed["accounts"] if entry["name"] == "ada"]
        assert entry["usage"]["blobs"] == {"used": 1, "limit": 100}
        stores = [await cluster.blob_store(number) for number in range(2)]
        assert "--yes" in (await ww("account", "purge", "ada"))[1]
        assert (await ww("account", "purge", "nobody", "--yes"))[0] == 127
        assert all(store.cids() for store in stores)
        assert await ww("account", "purge", "ada", "--yes") == (
            0,
            (
                f"purged {entry['id']} on 2 nodes\n"
                "nodes that are stopped now finish the purge when they return\n"
            ),
        )
        assert not any(store.cids() for store in stores)


@pytest.mark.slow
async def test_purge_fails_and_names_a_member_of_the_store_that_is_down(tmp_path, ww):
    async with contextlib.AsyncExitStack() as stack:
        stacks, nodes, clusters = (
            [await stack.enter_async_context(contextlib.AsyncExitStack()) for _ in "abc"],
            [],
            [],
        )
        for name, own in zip("abc", stacks, strict=True):
            nodes.append(await own.enter_async_context(Node(runners=1, data=tmp_path / name)))
            clusters.append(await own.enter_async_context(Cluster(nodes[-1], multicast=False)))
        await all_see_all(clusters)
        await nodes[0].secrets.set("mail", "token")  # which creates the store
        async with asyncio.timeout(TIMEOUT_SECONDS):
            while (await ww("kv", "status"))[1].count("voter ") < 2:  # noqa: ASYNC110 - no event reports it
                await asyncio.sleep(0.1)
        await stacks[2].aclose()
        await until(lambda: all(len(each.members()) == 2 for each in clusters[:2]))
        code, output = await ww("account", "purge", str(ephemeral_key().peer), "--yes", "--json")
        assert (code, json.loads(output)["failed"]) == (1, {str(clusters[2].me): "the node is down"})


async def test_purge_warns_that_it_could_not_look_for_members_that_are_down(tmp_path, ww):
    cluster = TenantCluster(tmp_path, 1, {"root": 'grant = ["accounts", "view", "exec"]', "ada": TENANT})
    cluster.keys["root"] = account_key()
    async with cluster.stack:
        await cluster.start()
        stopped, members = json.loads((await ww("account", "purge", "ada", "--yes", "--json"))[1])["warnings"]
        assert ("are stopped" in stopped, "could not check" in members) == (True, True)


async def test_old_cluster_key_cannot_be_dropped_while_a_secret_still_needs_it(tmp_path, ww):
    for words in (["create"], ["rotate"]):
        await ww("cluster", "key", *words)
    ring = load_ring(cluster_key_path())
    async with (
        Node(data=tmp_path / "node") as node,
        Cluster(node, ring=ring, listen="127.0.0.1:0", multicast=False) as cluster,
    ):
        await node.secrets.set("mail", "token")
        await ww("cluster", "key", "rotate", "--use")
        code, output = await ww("cluster", "key", "rotate", "--drop")
        assert (code, len(load_ring(cluster_key_path()).keys)) == (1, 2)
        assert "still needed by 1 secret" in output
        store = (await node.guests.blobs.ensure_open()).store
        [old] = store.cids()
        cluster.use_ring(load_ring(cluster_key_path()))
        await until(lambda: old not in store.cids())
        assert (await ww("cluster", "key", "rotate", "--drop"))[0] == 0


@pytest.mark.slow
async def test_operator_lists_the_work_and_processes_of_other_accounts(tmp_path, ww):
    cluster = TenantCluster(tmp_path, 2, {"root": 'grant = "all"', "ada": TENANT, "bob": TENANT})
    cluster.keys["root"] = account_key()

    async def rows(*words):
        code, text = await ww(*words)
        assert code == 0, text
        return [line.split() for line in text.splitlines()[2:]]

    async with cluster.stack:
        await cluster.start()
        ada, bob = await cluster.login("ada"), await cluster.login("bob", 1)
        for user in (ada, bob):
            await (await user.client.jobs("q")).add([f"for-{user.name}"])
            await user.node.spawn(SLEEPER, args=[user.name], detached=True)
        await (await ada.client.service("web")).run(SLEEPER, replicas=0)

        assert json.loads((await ww("job", "ls", "--json"))[1])["queues"] == {}
        assert [row[:2] for row in await rows("job", "ls", "q", "--all-accounts")] == [
            ["ada", "for-ada"],
            ["bob", "for-bob"],
        ]
        assert [row[0] for row in await rows("job", "ls", "q", "--account", bob.id)] == ["for-bob"]
        assert [row[0] for row in await rows("service", "ls", "--account", "ada")] == ["web"]
        [entry] = json.loads((await ww("service", "ls", "web", "--all-accounts", "--json"))[1])["accounts"]
        assert (entry["account"], entry["services"][0]["name"]) == (ada.id, "web")
        assert sorted((row[0], row[-1]) for row in await rows("ps", "--all-accounts")) == [
            ("ada", "[ada]"),
            ("bob", "[bob]"),
        ]
        assert [row[-1] for row in await rows("ps", "--account", "bob")] == ["[bob]"]
        assert (await ww("function", "ls", "--account", "nobody"))[0] == 127
        assert "not both" in (await ww("ps", "--account", "ada", "--all-accounts"))[1]

        await bob.node.work.put("web/service", b"damaged")
        code, text = await ww("service", "ls", "web", "--all-accounts")
        assert (code, "cannot list the work of the account bob" in text) == (1, True)


@pytest.mark.slow
async def test_nodes_refuse_the_account_options_to_a_tenant(tmp_path, ww):
    cluster = TenantCluster(tmp_path, 1, {"ada": TENANT, "bob": TENANT})
    cluster.keys["ada"] = account_key()
    async with cluster.stack:
        await cluster.start()
        for command in ("job ls", "service ls", "function ls", "ps"):
            for option in ("--all-accounts", "--account=bob"):
                code, text = await ww(*command.split(), option)
                assert code != 0
                assert "needs the grant 'all'" in text


async def test_id_of_a_node_is_known_before_its_first_start(tmp_path, ww):
    printed = await ww("whoami", "--data", str(tmp_path / "new"))
    with node_key(tmp_path / "new") as key:
        assert printed == (0, f"{key.peer}\n") == await ww("whoami", "--data", str(tmp_path / "new"))
