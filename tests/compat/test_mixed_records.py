"""A node of the previous release continues what a current node has written while both were in the cluster."""

import contextlib
import enum
import json
from functools import partial

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from memory_cluster import SLEEP
from versions import (
    LOOPBACK,
    PREVIOUS_RELEASE,
    ROOT,
    TIMEOUT_SECONDS,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    run_source,
    ww,
)
from waiting import until

from wetware.base.versions import OutdatedNodesError
from wetware.errors import LocalError, RemoteError
from wetware.kept.client import RelayedSandbox

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]

ORDER = "async def order(item):\n    print('ordered')\n    return [item, await expect()]"
REGISTER = """
import ast, asyncio, sys, wetware
async def main():
    async with wetware.connect() as client:
        await client.functions.register(sys.argv[1], **ast.literal_eval(sys.argv[2]))
        await client.functions.start("order", "tea", name=sys.argv[3])
asyncio.run(main())
"""


@pytest.fixture
def envs(tmp_path):
    """Provide the environments of the previous release and of the current code."""
    old, new = (environment(tree, tmp_path) for tree in (checkout_or_skip(PREVIOUS_RELEASE), ROOT))
    ww(new, "whoami", "--id")
    for env in old, new:  # a node that builds its interpreter can stall until it is declared dead
        ww(env, "run", "-", stdin=b"pass")
    return old, new


@contextlib.asynccontextmanager
async def current_node_that_writes(envs, folder):
    """Yield a client of a current node, which runs all work. An old node holds the store."""
    with (
        NodeProcess(envs[0], *LOOPBACK, "--data", folder / "data", "--no-work") as old,
        NodeProcess(envs[1], *LOOPBACK, "--blobs", folder / "blobs") as new,
    ):
        old.event("joined", peer=new.peer)
        new.event("joined", peer=old.peer)
        async with client_of(new, folder) as client:
            yield client
        assert (new.stop(), old.stop()) == (0, 0)


@contextlib.asynccontextmanager
async def old_node_alone(envs, folder):
    """Yield a client of that old node, which now runs work."""
    with NodeProcess(envs[0], *LOOPBACK, "--data", folder / "data") as old:
        async with client_of(old, folder) as client:
            yield client


async def suspended(functions, name, number=1):
    return await until(
        partial(functions.state, name),
        lambda state: state.state == "waiting" and any(each.endswith(f"/{number}") for each in state.asks),
        seconds=10 * TIMEOUT_SECONDS,
    )


async def test_old_node_leaves_a_current_interpreter_alone_while_an_old_client_controls_it(envs, tmp_path):
    source = ORDER.replace("    return", "    try: return") + "\n    finally: print('cleaned')"
    names = "answered", "cancelled"
    with NodeProcess(envs[1], *LOOPBACK, "--data", tmp_path / "data") as new:
        async with client_of(new, tmp_path) as client:
            for name in names:
                await client.functions.start(source, "tea", name=name, execution_timeout="1d")
            written = [await suspended(client.functions, name) for name in names]
        assert new.stop() == 0
    async with old_node_alone(envs, tmp_path) as client:
        listed = json.loads(ww(envs[0], "function", "ls", "--json"))["functions"]
        assert [(each["name"], each["state"], each["asks"]) for each in listed] == [
            (each.name, "waiting", json.loads(json.dumps(each.asks))) for each in written
        ]
        records = (await client.reached()).work
        before = [await records.get(f"functions/function/{name}") for name in names]
        ww(envs[0], "function", "answer", "answered/1", "7")
        ww(envs[0], "function", "cancel", "cancelled")
        for name in names:
            await until(
                partial(client.functions.state, name), lambda state: "needs wetware 0.6" in str(state.stays)
            )
        assert [await records.get(f"functions/function/{name}") for name in names] == before
    with NodeProcess(envs[1], *LOOPBACK, "--data", tmp_path / "data") as new:
        async with client_of(new, tmp_path) as client:
            results = [await client.functions.wait(name) for name in names]
    assert [each.value for each in results] == [["tea", 7], None], results
    assert [each.stdout for each in results] == ["ordered\ncleaned\n"] * 2


async def test_old_node_finishes_its_function_after_a_turn_on_a_current_node(envs, tmp_path):
    source = """
async def f():
    item = await expect()
    await functions.start("order", item, name="child")
    return [item, await expect()]"""
    with NodeProcess(envs[0], *LOOPBACK, "--data", tmp_path / "data") as old:
        async with client_of(old, tmp_path) as client:
            await client.functions.register(ORDER)
            options = {"capabilities": {"functions": client.functions}, "call_timeout": "1m"}
            await client.functions.start(source, name="f", execution_timeout="1d", **options)
            await suspended(client.functions, "f")
        assert old.stop() == 0
    async with current_node_that_writes(envs, tmp_path) as client:
        await client.functions.answer("f/1", "tea")
        await suspended(client.functions, "f", 2)
    async with old_node_alone(envs, tmp_path) as client:
        ww(envs[0], "function", "answer", "f/2", "7")
        result = await client.functions.wait("f")
        assert result.value == ["tea", 7], result


async def test_old_node_applies_the_call_timeout_of_work_that_a_current_client_has_stored(envs, tmp_path):
    options = {"capabilities": {"absent": "cluster/absent"}, "call_timeout": "1s"}
    async with current_node_that_writes(envs, tmp_path) as client:
        await (jobs := await client.jobs("calls")).use("await absent()", **options)
        await jobs.pause()
        await jobs.add(["a"])
    async with old_node_alone(envs, tmp_path) as client:
        await (jobs := await client.jobs("calls")).resume()
        result = await jobs.result("a", wait="8m")  # the default timeout is longer
        assert "'cluster/absent' has no provider" in result.stderr, result


class Tally:
    def __init__(self):
        self.count = 0

    def add(self, amount):
        self.count += amount
        return self.count


@pytest.mark.nightly
async def test_old_node_continues_a_job_whose_changes_a_current_node_has_listed(envs, tmp_path):
    source = "assert [await tally[item].add(n) for n in (0, 1)] == [0, 1]\nassert await state.get('is open')"
    async with current_node_that_writes(envs, tmp_path) as client:
        tally = await client.actors.register(Tally)
        held = {"tally": tally, "state": client.store.narrowed("state/")}
        jobs = await client.jobs("sums")
        with pytest.raises(OutdatedNodesError):
            await jobs.use(source, capabilities=held, fresh_attempts=True)
        await jobs.use(source, capabilities=held)
        await jobs.add(["during"])
        assert "is open" in (await jobs.result("during", wait="8m")).stderr
    with NodeProcess(envs[1], *LOOPBACK, "--data", tmp_path / "data") as new:
        async with client_of(new, tmp_path) as client:
            await (jobs := await client.jobs("sums")).add(["after"])
            assert "is open" in (await jobs.result("after", wait="8m")).stderr
        assert new.stop() == 0
    async with old_node_alone(envs, tmp_path) as client:
        await client.store.put("state/is open", "yes")
        await (jobs := await client.jobs("sums")).retry()
        for key in "during", "after":
            result = await jobs.result(key, wait="8m")
            assert result.ok, result
            assert await client.actors["Tally"][key].add(0) == 1


class Status(enum.Enum):
    NEW = enum.auto()
    PAID = enum.auto()


class Order:
    def pay(self):
        self.status = Status.PAID

    def read(self):
        return self.status.name


async def test_old_node_reads_a_state_from_the_upgrade_and_refuses_a_later_one(envs, tmp_path):
    async with current_node_that_writes(envs, tmp_path) as client:
        await (await client.actors.register(Order))["during"].pay()
        with pytest.raises(LocalError, match=r"the key 'a\\xa0b' needs wetware 0\.6 on all nodes"):
            await client.actors[Order]["a\xa0b"].pay()
    with NodeProcess(envs[1], *LOOPBACK, "--data", tmp_path / "data") as new:
        async with client_of(new, tmp_path) as client:
            await client.actors[Order]["after"].pay()
        assert new.stop() == 0
    async with old_node_alone(envs, tmp_path) as client:
        orders = await client.actors.register(Order)
        assert await orders["during"].read() == "PAID"
        with pytest.raises(ValueError, match="a later version of wetware has saved this state"):
            await orders["after"].pay()


async def test_old_node_refuses_a_current_sandbox_and_leaves_it_intact(envs, tmp_path):
    async with current_node_that_writes(envs, tmp_path) as client:
        sandboxes = (await client.reached()).sandboxes
        box = RelayedSandbox(sandboxes[(await sandboxes.create()).id])  # it acknowledges no loss
        await box.run("import os; os._exit(1)")
        await box.run(
            "import threading; x = 42; open('f', 'w').write('kept')\n"
            "threading.Thread(target=threading.Event().wait).start()"
        )
        await box.pause(force=True)
        losses = (await box.info()).losses
        assert [each.kind for each in losses] == ["restart", "ended-work"]
    async with old_node_alone(envs, tmp_path) as client:
        box = (await client.reached()).sandboxes[box.id]
        assert (await box.info()).losses == losses
        with pytest.raises(RemoteError, match="a later version of wetware saved this session"):
            await box.run("x")
    async with current_node_that_writes(envs, tmp_path) as client:
        box = (await client.reached()).sandboxes[box.id]
        assert (await box.run("[x, open('f').read()]")).value == [42, "kept"]
        assert list(box.losses) == list(losses)


@pytest.mark.parametrize(
    "options",
    [{}, {"call_timeout": "1m", "execution_timeout": "1d", "typed": True}],
    ids=["plain", "options"],
)
def test_function_has_the_same_code_version_in_both_releases(envs, options, tmp_path):
    with NodeProcess(envs[0], *LOOPBACK, "--data", tmp_path / "data", "--no-work"):
        for env, name in zip(envs, ("old", "new"), strict=True):
            # Without `typed`, 0.5.0 defines a function that gets plain data, which is other code.
            run_source(env, REGISTER, ORDER, options | {"typed": True} if name == "old" else options, name)
        shown = [
            json.loads(ww(env, "function", "show", name, "--json")) for env in envs for name in ("old", "new")
        ]
    assert len({each["code"] for each in shown}) == 1, shown
    assert [each["old_code"] for each in shown] == [False] * 4


@pytest.mark.parametrize("granted", ["shop=cluster/shop", "state=store:app/"])
def test_old_client_that_repeats_a_current_deployment_updates_only_python(envs, granted, tmp_path):
    (tmp_path / "module.wat").write_bytes(SLEEP)
    (tmp_path / "script.py").write_text("import time; time.sleep(600)")  # whose calls become plain
    with NodeProcess(envs[1], *LOOPBACK, "--data", tmp_path / "data"):
        for program in tmp_path / "module.wat", tmp_path / "script.py":
            for env in reversed(envs):
                ww(env, "service", "run", program.stem, "--isolated", "--capability", granted, program)
        listed = json.loads(ww(envs[1], "service", "ls", "--json"))["services"]
    assert {each["name"]: each["version"] for each in listed} == {"module": 1, "script": 2}
