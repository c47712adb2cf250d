"""Only the holder of a sandbox's lease answers for it or saves it."""

import asyncio
import contextlib

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import expire_leases, kept_cluster, new_sandbox, sandboxes_of
from waiting import until

from wetware.agents.async_session import AsyncSession
from wetware.errors import BrokenError, ClosedError, RemoteError
from wetware.kept.client import KeptSandboxes
from wetware.kept.node.keeper import Keeper
from wetware.kept.node.ledger import FencedError, Ledger
from wetware.kept.records import NoSandboxError
from wetware.sandbox.files import Files

pytestmark = PYTHON_GUESTS


@pytest.fixture
def _unaware_holder(monkeypatch):
    """The holder does not see its lease end, as if it were cut off."""
    monkeypatch.setattr(Keeper, "_check_claims", lambda *_: None)
    monkeypatch.setattr(Keeper, "_freeze_all", lambda _: None)
    monkeypatch.setattr(Ledger, "_regain", lambda ledger, claim: ledger.get(claim.address))


@pytest.mark.slow
async def test_two_nodes_share_one_process_and_either_wakes_it(tmp_path):
    async with kept_cluster(tmp_path, 2) as cluster:
        first = await new_sandbox(await sandboxes_of(cluster), "import time; n = 0")
        second, seen = (await sandboxes_of(cluster, number=1))[first.id], []
        await second.run("print('far'); time.sleep(0.05)", on_output=lambda _, data: seen.append(data))
        await second.files.write("f", "content")
        assert (b"".join(seen), await second.pause()) == (b"far\n", True)
        assert await second.files.read("f") == b"content"
        assert [len(node.ps()) for node in cluster.nodes] == [0, 1]
        await first.pause()
        results = await asyncio.gather(*(box.run("n += 1; n") for box in [first, second] * 3))
        assert sorted(each.value for each in results) == [1, 2, 3, 4, 5, 6]
        await (first if cluster.nodes[1].ps() else second).kill()
        await until(lambda: not any(node.ps() for node in cluster.nodes))


@pytest.mark.guarantee("kept-sandboxes")
@pytest.mark.usefixtures("_unaware_holder")
async def test_save_that_outlasts_its_lease_changes_nothing(tmp_path, monkeypatch):
    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), "x = 'saved'")
        await box.save()
        await box.run("x = 'stale'")
        keeper = cluster.kept[0].keeper()
        (awake,), write = keeper.awake.values(), keeper.ledger.write

        async def write_too_late(*given, **named):  # after all checks, so that only the store can refuse
            await expire_leases(cluster)
            return await write(*given, **named)

        with monkeypatch.context() as patch:
            patch.setattr(keeper.ledger, "write", write_too_late)
            with pytest.raises(FencedError):
                await awake.save()
        assert "its node was lost" in (await box.info()).notice
        assert (await box.run("x")).value == "saved"
        assert "last saved state" in box.notice


@pytest.mark.slow
@pytest.mark.usefixtures("_unaware_holder")
async def test_node_that_has_lost_its_lease_gives_no_answer(tmp_path):
    async with kept_cluster(tmp_path, 2) as cluster:
        old, seen = await new_sandbox(await sandboxes_of(cluster)), []
        source = "import os, time\nprint()\nwhile not os.path.exists('go'): time.sleep(0.01)"
        running = asyncio.create_task(old.run(source, on_output=lambda *each: seen.append(each)))
        await until(lambda: seen)
        (stale,) = cluster.kept[0].keeper().awake.values()
        await expire_leases(cluster)
        new = (await sandboxes_of(cluster, number=1))[old.id]
        with pytest.raises(BrokenError, match="changes were lost"):
            await new.save()
        await new.run("x = 'new'")
        with contextlib.suppress(ClosedError):  # the node may end the process before this call returns
            await Files(stale.owner.running.connect).write("go", "")
        with pytest.raises(BrokenError, match="lease"):
            await running
        assert (await old.run("x")).value == "new"
        assert not cluster.nodes[0].ps()


@pytest.mark.slow
@pytest.mark.usefixtures("_unaware_holder")
async def test_named_session_moves_between_nodes_and_has_one_user(tmp_path):
    async with kept_cluster(tmp_path, 2) as cluster:
        first, second = [(await cluster.login("ada", number)).node for number in range(2)]
        async with first.interpreter(keep="s", idle=0.05, values={"x": 1}) as python:
            await until(lambda: not cluster.nodes[0].ps())
            assert (await python.run("x += 1")).ok
            with pytest.raises(RemoteError, match="in use"):
                await second.interpreter(keep="s").__aenter__()
        python = await second.interpreter(keep="s", capabilities={"twice": lambda n: 2 * n}).__aenter__()
        assert ((await python.run("x = await twice(x); x")).value, python.notice) == (4, "")
        await expire_leases(cluster)
        with pytest.raises(BrokenError, match="lease"):
            await python.close()
        async with AsyncSession(first, keep="s") as session:
            step = await session.run("x")
        assert (step.result.value, "last saved state" in step.notice) == (2, True)

        (info,) = await first.sandboxes.list()
        by_token = KeptSandboxes(cluster.kept[0].for_token(cluster.keys["ada"].peer))
        assert (info.name, await by_token.list()) == ("s", [])
        with pytest.raises(NoSandboxError):
            await by_token[info.id].kill()
        async with first.interpreter(keep="s", expires=0):
            pass
        await until(lambda: not cluster.kept[0].keeper().index.counts.total())
