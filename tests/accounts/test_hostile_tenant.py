"""One tenant runs greedy programs in a loop, on a node with little memory, while another one runs jobs.

The first tenant also starts a node of its own, which must get none of the other tenant's work.
"""

import asyncio
import contextlib
import itertools
import os
import stat
import statistics
import time
from collections import defaultdict
from pathlib import Path

import greedy_programs
import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS

from wetware import WetwareError, connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory

pytestmark = [pytest.mark.usefixtures("real_processes"), pytest.mark.search]

SECONDS = float(os.environ.get("WW_TEST_SOAK", "120"))
MAX_NODE_MEMORY = 384 << 20
QUIET_JOBS = 300
LIMITS = {"memory": "64MiB", "deadline": "20s", "output": "1MiB"}
POLICY = """
[login]
policy = "allow"
grant = ["tenant", "tcp", "volume:work"]
isolation = "{isolation}"

[accounts."{hostile}"]
limits = {{ processes = 500, memory = "64MiB", cpu = "1s", deadline = "20s" }}
"""


def short_inputs():
    """Return snippets and programs that reach their limits soon."""
    names = "heap", "output", "spin", "hard links", "pipes", "threads", "special mode bits"
    snippets = {name: greedy_programs.SNIPPETS[name] for name in names}
    snippets["call"] = "await save([{'a': 1}] * 1000)"
    return snippets, {"instances": greedy_programs._many_instances()}


def memory_of(node, field):
    lines = Path(f"/proc/{node.process.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) << 10 for line in lines if line.startswith(field))


async def job_latency(jobs, number):
    started = time.monotonic()
    await jobs.add({str(number): number})
    [result] = [each async for each in jobs.results()]
    latency = time.monotonic() - started
    assert (result.value, result.begun) == (number + 1, 1), result
    await jobs.remove(str(number))
    return latency


async def repeat(start, inputs, outcomes, is_soak):
    """Try all inputs in turn: once, or in a soak at least twice and until the time is over."""
    rounds, end = (2, time.monotonic() + SECONDS) if is_soak else (1, 0)
    for attempt, name in enumerate(itertools.cycle(inputs)):
        if attempt >= rounds * len(inputs) and time.monotonic() > end:
            return
        try:
            outcomes[name].append(str(await start(inputs[name])))
        except WetwareError as error:
            outcomes[name].append(f"refused: {error}")


async def use_pool(pool, loops):
    """Run several snippets at a time, which a pool spreads over all its nodes, until the loops end."""
    while not all(loop.done() for loop in loops):
        results = await asyncio.gather(*(pool.run("1 + 1", limits={"deadline": "120s"}) for _ in range(2)))
        assert [result.value for result in results] == [2, 2], results
        await asyncio.wait(loops, timeout=5)


async def check_nested_volume_is_refused(target):
    inner = (await target.volume("work").directory(name="many").volume.read_only()).volume
    with pytest.raises(WetwareError, match="cannot be shared"):
        await target.run("open('/work/./many/0', 'w')", dirs={"/work": "work", "/work/many": inner})


@pytest.mark.slow
@pytest.mark.timeout(SECONDS + 900)
@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize("isolation", ["shared", "process"])
@pytest.mark.parametrize(
    "is_soak", [False, pytest.param(True, marks=pytest.mark.soak)], ids=["short", "soak"]
)
async def test_jobs_finish_and_the_node_stays_small_beside_a_hostile_tenant(
    fleet, isolation, is_soak, capsys
):
    hostile, ordinary, policy = ephemeral_key(), ephemeral_key(), fleet.folder / "policy.toml"
    policy.write_text(POLICY.format(isolation=isolation, hostile=hostile.peer))
    snippets, programs = (greedy_programs.SNIPPETS, greedy_programs.programs()) if is_soak else short_inputs()
    fleet.patch(f"import wetware.host.executor as e; e.default_node_memory_limit = lambda: {MAX_NODE_MEMORY}")
    options = ["--compile-time", "5s", "--compile-memory", "512MiB", "--connect", "unused.test:1=127.0.0.1:1"]
    greedy_programs.fill_volume(volume := fleet.folder / "volume")
    options += ["--volume", f"work={volume}"]
    node = fleet.start("--data", str(fleet.folder / "node"), "--policy", str(policy), *options)
    fleet.meet([node, stranger := fleet.start()])
    saved = []

    def save(rows: list[dict[str, int]]) -> None:
        saved.append(len(rows))

    def login(key, at=node):
        return connect(
            key=key, runtime=RuntimeDirectory(fleet.folder / "run"), trusted_nodes=at.peer, timeout=60
        )

    async with login(hostile) as attacker, login(ordinary) as customer:
        target, jobs, numbers = await attacker.at(node.peer), await customer.jobs("add"), itertools.count()

        async def run(source):
            result = await target.run(
                source,
                capabilities={**target.network, "save": save},
                dirs={"/work": "work"},
                executor=True,
                limits=LIMITS,
            )
            return f"{result.reason} {str(result.value)[:20]} {result.stderr[-80:]!r}"

        async def spawn(program):
            return await (await target.spawn(program, executor=True)).monitor()

        await check_nested_volume_is_refused(target)
        await jobs.use("item + 1")
        await job_latency(jobs, next(numbers))  # loads the interpreter
        quiet = [await job_latency(jobs, next(numbers)) for _ in range(QUIET_JOBS if is_soak else 2)]
        before, busy, outcomes = memory_of(node, "VmRSS"), [], defaultdict(list)
        Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # noqa: ASYNC240 - resets the peak
        async with asyncio.TaskGroup() as tasks:
            loops = [
                tasks.create_task(repeat(run, snippets, outcomes, is_soak)),
                tasks.create_task(repeat(spawn, programs, outcomes, is_soak)),
            ]
            tasks.create_task(use_pool(customer.pool(), loops))
            while len(busy) < 2 or not all(loop.done() for loop in loops):  # quantiles need two
                busy.append(await job_latency(jobs, next(numbers)))
                await asyncio.sleep(0.05)
        growth, left = memory_of(node, "VmHWM") - before, await target.ps()
    async with login(hostile, stranger) as spy:
        assert not await (await spy.reached()).ended()

    with capsys.disabled() if is_soak else contextlib.nullcontext():
        print(f"\n{isolation}: the node's peak grew by {growth >> 20} MiB; calls had {saved[:6]} rows")
        for name, times in (("quiet", quiet), ("beside the hostile tenant", busy)):
            p50, p99 = (1000 * statistics.quantiles(times, n=100)[index] for index in (49, 98))
            print(f"  {name}: {len(times)} jobs, median {p50:.0f} ms, p99 {p99:.0f} ms")
        for name, seen in outcomes.items():
            print(f"  {name}, {len(seen)} times: {seen[-1][:160]}")
    assert growth < MAX_NODE_MEMORY
    assert not left
    assert saved
    assert (volume / "many").stat().st_mode & stat.S_ISVTX
    assert not (volume / "setuid").stat().st_mode & (stat.S_ISUID | stat.S_ISGID)
    # A snippet that was refused would have tested nothing.
    assert not [seen for name in snippets for seen in outcomes[name] if "refused:" in seen]
    for name in "heap", "output", "spin", "instances":
        assert any("limit" in seen for seen in outcomes[name]), outcomes[name]
    assert node.stop() == 0
    node.event("stopped")
    node.close()
    for sign in ("internal error", "Traceback (most", "SIGABRT"):
        assert sign not in f"{outcomes}{node.events}{node.errors}"
