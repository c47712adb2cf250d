"""A service is only as healthy as its supervised children, on whichever node they run."""

from types import SimpleNamespace

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware.cli.ps import ProcessListing
from wetware.errors import RemoteError

pytestmark = [NEEDS_PYTHON_GUESTS, pytest.mark.slow]

TREE = """
import asyncio, sys
from wetware import Backoff, Child, Supervisor
from wetware.guest import connect

async def main(role, *rest):
    if role == "crash":
        raise KeyError("planted")
    if role == "done":
        return
    if role == "sleep":
        await asyncio.Event().wait()
    if role == "slow":
        await asyncio.sleep(2)
    async with connect() as host:
        (other,) = {node.peer for node in await host.cluster.nodes()} - {(await host.process.info()).node}
        where = ["gpu=yes" if role in ("gpu", "slow") else f"peer={other}"]
        leaf = Child(rest[0], lambda: host.spawn(args=rest, where=where, executor="cluster"))
        async def nested():
            return Supervisor([leaf], intensity=1000, backoff=Backoff(steady=600))
        async with Supervisor([Child("nested", nested)]) as supervisor:
            await supervisor.wait()

asyncio.run(main(*sys.argv[1:]))
"""
HOSTILE = """
import asyncio
from wetware.guest import connect

async def main():
    async with connect() as host:
        text = "\\x1b" + "x" * 2000
        waiting = [{"name": text, "last_exit": text}] * 100
        await host._init.report_tree(status={"problem": text, "uptime": float("nan"), "waiting": waiting})
        print("reported", flush=True)
        await asyncio.Event().wait()

asyncio.run(main())
"""


async def test_failing_descendant_fails_a_deployment_and_an_update(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.work.core.health.CHILD_GRACE_SECONDS", 0.1)
    (program := tmp_path / "tree.py").write_text(TREE)
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        service = await cluster.nodes[0].service("tree")
        await service.run(program, args=["gpu", "sleep"], executor="cluster", ready_after=0.1)
        async for state in service.states():
            if state.settled and state.replicas[0].health:
                break
        with pytest.raises(RemoteError, match=r"unhealthy: its child sleep has failed .*gpu=yes"):
            await service.ready()
        assert state.replicas[0].ends == 0  # the rest of the tree keeps running
        found = {"a": [info for node in cluster.nodes for info in node.ps()]}
        listing = ProcessListing([SimpleNamespace(peer="a")], {"a": "a"}, found, [], tree=True)
        row = listing.output_blocks()[0].rows[-1]
        assert (row[3:6], "gpu=yes" in row[-1]) == (("sleep", "0", "restarting"), True)

        await service.update(program, args=["root", "sleep"], executor="cluster", ready_after=0.1)
        await service.ready()
        await service.update(program, args=["root", "branch", "crash"], executor="cluster", ready_after=600)
        with pytest.raises(RemoteError, match=r"rolled back: its child crash has .*KeyError: 'planted'"):
            await service.ready()
        assert (await service.ready()).version == 2

        await service.update(
            program, args=["slow", "sleep"], executor="cluster", ready_after=0.1, start_timeout=600
        )
        with pytest.raises(RemoteError, match="rolled back: its child sleep has failed"):
            await service.ready()


async def test_warning_is_not_stored_as_a_problem(tmp_path):
    (program := tmp_path / "tree.py").write_text(TREE)
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        node = (await cluster.login("ada")).node
        service = await node.service("tree")
        await service.run(program, args=["root", "done"], executor="cluster", ready_after=0.1)
        async for state in service.states():
            if state.settled and "warning: its child done keeps exiting" in str(state):
                break
        assert not state.replicas[0].health
        assert [item.key async for item in node.work.items("tree/worker_health/")] == []


async def test_readiness_setting_is_stored_only_if_set(tmp_path):
    async with tenant_cluster(tmp_path, 1, ada=TENANT) as cluster:
        node = (await cluster.login("ada")).node
        for name, value in (("plain", None), ("patient", 9)):
            await (await node.service(name)).run(SLEEPER, replicas=0, ready_after=value)
            assert (b"ready_after" in (await node.work.get(f"{name}/version/1")).value) == bool(value)


async def test_report_of_a_guest_is_bounded_and_affects_only_its_own_tree(tmp_path):
    (program := tmp_path / "hostile.py").write_text(HOSTILE)
    (tmp_path / "tree.py").write_text(TREE)
    async with tenant_cluster(tmp_path, 1, ada=TENANT) as cluster:
        node = (await cluster.login("ada")).node
        other = await node.spawn(tmp_path / "tree.py", args=["sleep"])
        guest = await node.spawn(program, stdout="capture")
        assert await guest.stdout.read(1) == b"r"
        status, unaffected = [(await each.client.tree_status()).status for each in (guest, other)]
        assert (status.problem, status.uptime, unaffected.problem) == (" " + "x" * 279, 0, "")
        waiting = (await guest.client.info()).info.waiting
        assert [(len(each.name), len(each.last_exit)) for each in waiting] == [(100, 280)] * 32
