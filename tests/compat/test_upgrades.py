"""Both ways to upgrade a cluster of three nodes: one node at a time, and with all nodes stopped."""

import asyncio
import contextlib
import itertools
import json
import math

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from memory_cluster import SLEEP
from store_voters import until_three_vote
from versions import (
    LOOPBACK,
    PREVIOUS_RELEASE,
    PROGRAMS,
    ROOT,
    TIMEOUT_SECONDS,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    run_program,
    ww,
)
from waiting import block_until, until

from wetware.errors import BrokenError, OutcomeUnknownError

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]

TALLY = """
class Tally:
    def __init__(self):
        self.added, self.received = [], []

    def add(self, number):
        from wetware.guest import keyed

        self.added.append(number)
        keyed.send(self.receive, number)

    def receive(self, number):
        self.received.append(number)

    def contents(self):
        return self.added, self.received
"""
RESPONDER = """
import asyncio
from wetware.guest import granted

async def main():
    state = granted("state")
    while True:
        if ping := await state.get("ping"):
            await state.put("pong", ping["value"])
        await asyncio.sleep(0.2)

asyncio.run(main())
"""


@pytest.fixture
def start(tmp_path):
    """Provide a function that starts the node with a number from a source tree."""
    with contextlib.ExitStack() as stack:
        yield lambda tree, number: stack.enter_context(
            NodeProcess(environment(tree, tmp_path), *LOOPBACK, "--data", tmp_path / str(number))
        )


def start_old_cluster(version, start, folder):
    """Return three voters with suspended functions, sandboxes, a service and a job, and what they hold."""
    tree = checkout_or_skip(version)
    env = environment(tree, folder)
    (program := folder / "job.py").write_text("print('done')\n")
    for each in tree, ROOT:  # a node that builds its interpreter can stall until it is declared dead
        ww(environment(each, folder), "run", program)
    nodes = [start(tree, number) for number in range(3)]
    ww(env, "template", "set", "small", PROGRAMS / "small.toml")
    block_until(
        lambda: ww(env, "kv", "status", "--json"),
        lambda status: status.count('"voter"') == 2,
        seconds=10 * TIMEOUT_SECONDS,
    )
    (sleeper := folder / "sleep.wat").write_bytes(SLEEP)
    ww(env, "service", "run", "sleeper", sleeper)
    written = [json.loads(run_program(env, name)) for name in ("write_waiting.py", "write_sandboxes.py")]
    ww(env, "job", "pause", "mails")
    ww(env, "job", "add", "mails", "waiting")
    return nodes, written


async def check_old_work(client, addresses, sandboxes):
    functions, mails = client.functions, await client.jobs("mails")
    await functions.answer(addresses["answer"], 12)
    answered = await functions.wait("answer")
    assert (answered.value, answered.stdout) == (["tea", 12], "ordered\n"), answered
    await functions.answer(addresses["capabilities"], "paid")
    assert (await functions.wait("capabilities")).value == "before"
    assert (await functions.wait("doubled")).value == 42
    assert (await functions.state("timer")).state == "waiting"
    await mails.resume()
    assert {done.value async for done in mails.results()} == {"PAID", "WAITING"}
    await (await client.service("sleeper")).ready()
    for name, info in sandboxes.items():
        sandbox = (await client.reached()).sandboxes[info["id"]]
        assert (await sandbox.run("[next(visits), open('link').read()]")).value == [1, name]
        assert not sandbox.notice


@pytest.mark.nightly
@pytest.mark.parametrize("version", [13, 12, 11, 6])
async def test_stopped_outdated_cluster_starts_with_all_its_work_and_sandboxes(version, start, tmp_path):
    _, written = start_old_cluster(version, start, tmp_path)
    ww(environment(ROOT, tmp_path), "stop", "--all")
    nodes = [start(ROOT, number) for number in range(3)]
    async with client_of(nodes[0], tmp_path) as client:
        await until_three_vote(client.store)
        await check_old_work(client, *written)


async def test_rolling_upgrade_under_load_loses_nothing(start, tmp_path):
    nodes, written = start_old_cluster(PREVIOUS_RELEASE, start, tmp_path)
    (tmp_path / "tally.py").write_text(TALLY)
    (tmp_path / "responder.py").write_text(RESPONDER)
    old_env = environment(checkout_or_skip(PREVIOUS_RELEASE), tmp_path)
    ww(old_env, "actor", "register", f"{tmp_path / 'tally.py'}:Tally")
    async with client_of(nodes[0], tmp_path) as client:
        jobs, box = await client.jobs("load"), (await (await client.reached()).sandboxes.create("small")).id
        await jobs.use("2 * item", max_attempts=10)
        await client.functions.register("async def echo(n): return [n, await expect()]")
        tally, state = client.actors["Tally"]["load"], {"state": client.store.narrowed("responder/")}
        await (await client.service("responder")).run(tmp_path / "responder.py", capabilities=state)

        async def run_in_sandbox(source):
            sandbox = (await client.reached()).sandboxes[box]
            result = await sandbox.run(source)
            assert not sandbox.notice
            return result.value if result.ok else None

        async def remember(number):
            if await run_in_sandbox(f"seen.add({number}); True") is None:
                raise BrokenError("the stop has interrupted the snippet")

        async def ping_service(number):
            await client.store.put("responder/ping", str(number))
            await until(
                lambda: client.store.get("responder/pong"),
                lambda pong: pong is not None and int(pong.value) == number,
                seconds=10 * TIMEOUT_SECONDS,
            )

        requests = {
            "keys": lambda number: client.store.put(f"load/{number}", str(number)),
            "jobs": lambda number: jobs.add({str(number): number}),
            "functions": lambda number: client.functions.start("double", number, name=f"double{number}"),
            "actor": tally.add,
            "service": ping_service,
            "variables": remember,
        }
        acknowledged = {kind: set() for kind in requests}

        async def submit(kind):
            for number in itertools.count():
                if is_upgraded.is_set():
                    return
                with contextlib.suppress(BrokenError, OutcomeUnknownError):  # not acknowledged
                    await requests[kind](number)
                    acknowledged[kind].add(number)
                await asyncio.sleep(0.5)

        async def progress():
            for numbers in acknowledged.values():
                goal = len(numbers) + 3
                while len(numbers) < goal:  # noqa: ASYNC110
                    await asyncio.sleep(0.1)

        await run_in_sandbox("seen = set()")
        is_upgraded = asyncio.Event()
        async with asyncio.TaskGroup() as load:
            for kind in requests:
                load.create_task(submit(kind))
            await progress()
            for number, node in enumerate(nodes):
                await client.functions.start("echo", number, name=f"echo{number}")
                assert await asyncio.to_thread(node.stop) == 0, node.errors()
                await asyncio.to_thread(start, ROOT, number)
                # Under this load, a slow machine never shows all three without a lag.
                await until_three_vote(client.store, await client.store.revision(), max_lag=math.inf)
                await progress()
            is_upgraded.set()

        assert {int(item.value) async for item in client.store.items("load/")} >= acknowledged["keys"]
        assert {done.value async for done in jobs.results()} >= {2 * each for each in acknowledged["jobs"]}
        assert set(await run_in_sandbox("list(seen)")) >= acknowledged["variables"]
        for number in acknowledged["functions"]:
            assert (await client.functions.wait(f"double{number}")).value == 2 * number
        added, _ = await until(tally.contents, lambda both: both[0] == both[1], seconds=10 * TIMEOUT_SECONDS)
        assert len(added) == len(set(added))
        assert set(added) >= acknowledged["actor"]
        for number in range(3):
            await client.functions.answer(f"echo{number}/1", "go")
            assert (await client.functions.wait(f"echo{number}")).value == [number, "go"]
        await check_old_work(client, *written)
