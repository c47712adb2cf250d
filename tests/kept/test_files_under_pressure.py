"""A session's files survive a lost client, a full node and an overlong path, and their copies are charged."""

import contextlib
import gc

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from tenant_cluster import TENANT
from waiting import until

import wetware
from wetware.agents.async_session import AsyncSession
from wetware.errors import LimitError
from wetware.sandbox.snapshots.session_store import SessionStore

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
ISOLATIONS = pytest.mark.parametrize("isolation", ["process", "shared"])
MIB = 1 << 20
LIMITED = f'{TENANT}\nlimits = {{ total_memory = "1GiB" }}'
FILL = "import os\nwith open('/tmp/f', 'wb') as f:\n for _ in range(16): f.write(os.urandom(1 << 20))\n"


@pytest.mark.parametrize(("isolation", "is_full"), [("process", False), ("shared", False), ("shared", True)])
async def test_lost_client_leaves_its_files_or_a_notice(tmp_path, monkeypatch, isolation, is_full):
    async def refuse(*_arguments, **_options):
        raise LimitError("the store is full", limit="blobs")

    async with kept_cluster(tmp_path) as cluster:
        connection = await cluster.stack.enter_async_context(contextlib.AsyncExitStack())
        with monkeypatch.context() as patch:
            patch.setattr(cluster, "stack", connection)
            lost = await cluster.login("ada")
        other = await cluster.login("ada")
        async with lost.node.interpreter(keep="s", values={"x": 1}, files={"f": "old"}):
            pass
        python = await lost.node.interpreter(keep="s", isolation=isolation).__aenter__()
        assert (await python.run("x = 2; open('f', 'w').write('new')")).ok
        if is_full:
            monkeypatch.setattr(SessionStore, "_store_and_pin_blob", refuse)
        await connection.aclose()
        await until(lambda: not cluster.nodes[0].ps())
        async with AsyncSession(other.node, keep="s") as session:
            monkeypatch.undo()
            step = await session.run("[x, open('f').read()]")
        assert step.result.value == [1, "old" if is_full else "new"]
        assert ("from its last saved state" if is_full else "with its files") in step.notice
        await python.close()


async def test_overlong_path_ends_only_the_interpreter_that_creates_it():
    nest = "for _ in range(22): os.mkdir('b'); os.rename('a', 'b/' + 'n' * 200); os.rename('b', 'a')"
    async with wetware.Node() as node, AsyncSession(node) as session:
        step = await session.run(f"import os; os.mkdir('a'); open('a/f', 'w').write('deep')\n{nest}")
        assert "4096 characters" in step.notice
        for name in "xy":
            step = await session.run(f"open('{name}', 'w').write('1')")
            assert (step.notice, step.result.files) == ("", {name: b"1"})
        step = await session.run("import os; os.rename('a' + ('/' + 'n' * 200) * 10, 'c')")
        assert step.result.stderr == ""
        assert (await session.run("open('c' + ('/' + 'n' * 200) * 12 + '/f').read()")).result.value == "deep"


@ISOLATIONS
async def test_full_node_holds_the_files_of_an_ended_process_at_its_accounts_expense(tmp_path, isolation):
    async with kept_cluster(tmp_path, ada=LIMITED) as cluster:
        executor = cluster.nodes[0].guests.executor
        async with AsyncSession((await cluster.login("ada")).node, isolation=isolation) as session:
            assert (await session.run(FILL)).result.ok
            budget = executor.find(cluster.nodes[0].ps()[0].pid).fiber.budgets[0]
            allowed, executor.memory.allowed = executor.memory.allowed, executor.memory.committed + MIB
            assert "with its files" in (await session.run("os._exit(3)")).notice
            assert min(budget.held, executor.memory.committed) >= 16 * MIB
            executor.memory.allowed = allowed
            assert (await session.run("import os; os.stat('/tmp/f').st_size")).result.value == 16 * MIB
        await until(lambda: gc.collect() >= 0 and budget.held < MIB)


@ISOLATIONS
async def test_last_save_of_a_kept_sandbox_is_charged_or_dropped(tmp_path, isolation):
    async with kept_cluster(tmp_path, ada=LIMITED) as cluster:
        cluster.templates[""] = {"isolation": isolation, "idle": "1h"}
        box = await new_sandbox(await sandboxes_of(cluster), f"{FILL}x = bytes(range(256)) * (64 << 10)")
        (awake,) = cluster.kept[0].keeper().awake.values()
        memory, fiber = cluster.nodes[0].guests.executor.memory, awake.place.process.fiber
        budget = fiber.budgets[0]
        for _ in range(3):
            await box.save()
            assert 64 * MIB < min(memory.committed, budget.held) <= memory.committed < 100 * MIB
            assert (await box.run(FILL)).ok
        budget.memory = fiber.reserved + 8 * MIB
        await box.save()
        await until(lambda: budget.held < MIB)
        budget.memory = None
        assert ((await box.run("len(x)")).value, box.notice) == (16 * MIB, "")
