"""No broken release counts as healthy: each kind of part with each kind of breakage, on one node."""

import asyncio
from itertools import product

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import WAIT_SECONDS

import wetware
from wetware.admin.command_error import CommandError
from wetware.cli.apply.application_file import ApplicationFile
from wetware.cli.apply.deployment import Deployment
from wetware.cli.apply.verdict import process_age
from wetware.cluster.net.runtime_directory import RuntimeDirectory

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(8 * WAIT_SECONDS)]

WEB = """
async def app(scope, receive, send):
    if scope["type"] == "lifespan":
        await receive()
        asyncio.get_running_loop().call_later(DELAY, lambda: DELAY and os._exit(3))
        await send({"type": "lifespan.startup.complete"})
        await receive()
start()
"""
TREE = """
async def main():
    from wetware import Child, FailoverSpawner, Supervisor
    from wetware.guest import connect
    async with connect() as host:
        child = Child("worker", FailoverSpawner(host.cluster, None, args=["worker"]))
        async with Supervisor([child], intensity=100) as supervisor:
            await supervisor.wait()
(work(), time.sleep(3600)) if sys.argv[1:] else asyncio.run(main())
"""
PROLOGUE = """import asyncio, os, sys, time
DELAY = {delay}
def start():
    {statement}
def work():
    start()
    time.sleep(DELAY)
    assert not DELAY, "late"
    return "old"
"""
KINDS = {  # the kind of table, its settings, and the program
    "web": ("service", "serve = '127.0.0.1:0'", WEB),
    "plain": ("service", "", "work(), time.sleep(3600)"),
    "tree": ("service", "grant = 'cluster'", TREE),
    "queue": ("queue", "", "work()"),
    "function": ("function", "", "def run(): return work()"),
}
BREAKAGES = {  # the fault, and what an error says about it
    "syntax": ({"statement": "print("}, "line 4: '(' was never closed"),
    "import": ({"statement": "import absent"}, "No module named 'absent'"),
    "crash": ({"statement": "raise KeyError('early')"}, "KeyError: 'early'"),
    "late": ({"delay": 3}, "exited with code"),
    "unproven": ({"delay": 3, "extra": "ready_after = 600"}, "exited with code"),
    "secret": ({"extra": "network = true\nhttp_secret = 'key=absent@a.test'"}, "no secret 'absent'"),
}
CELLS = [cell for cell in product(KINDS, BREAKAGES) if cell[1] != "unproven" or cell[0] in ("web", "plain")]


async def deploy(client, folder, kind, name, statement="pass", delay=0, extra=""):
    """Apply an application with one part, and return the error, if any."""
    table, settings, program = KINDS[kind]
    (folder / f"{name}.py").write_text(PROLOGUE.format(statement=statement, delay=delay) + program)
    file = folder / f"{name}.toml"
    file.write_text(f"name = '{name}'\n[{table}.{name}]\nprogram = '{name}.py'\n{settings}\n{extra}")
    deployment = Deployment(client, ApplicationFile(str(file)))
    try:
        await deployment.plan()
    except CommandError as error:
        return str(error)
    await deployment.write()
    await deployment.wait_for_services()
    return "".join(each.error for each in deployment.changes.values())


async def result_of_work(client, kind, name):
    if kind == "function":
        await client.functions.start(name, name=name)
        return await client.functions.wait(name)
    await (jobs := await client.jobs(name)).add(["item"])
    return await anext(jobs.results())


async def check_cell(client, folder, kind, breakage):
    """Break a working part. Return what `ww doctor` must report, or "" if the old release still runs."""
    name, (fault, cause) = f"{kind}_{breakage}", BREAKAGES[breakage]
    assert await deploy(client, folder, kind, name) == "", name
    error = await deploy(client, folder, kind, name, **fault)
    if KINDS[kind][0] != "service":
        result = await result_of_work(client, kind, name)
        if breakage not in ("syntax", "secret"):
            assert not result.ok, name
            return f"1 job failed in {name}" if kind == "queue" else "3 functions failed"
        assert result.value == "old", name
    elif breakage == "late" and not error:  # on a busy machine, it may crash before it counts as ready
        return f"Service {name} is "
    else:
        service = await client.service(name)
        assert (await service.ready()).version == 1, name
        await service.remove()
    assert cause in error, name
    return ""


async def check_repeated_release(client, folder):
    """A web application that crashes after it is ready fails the next deployment of the same file."""
    await deploy(client, folder, "web", "again", delay=0.2)
    async for state in (await client.service("again")).states():
        if state.replicas[0].health:
            break
    assert 0.2 < await process_age(client, state.replicas[0].process) < 3600
    assert "has ended" in await deploy(client, folder, "web", "again", delay=0.2)


async def check_wrong_secret(client, folder):
    for value in ("1", "wrong", "1"):
        await client.secrets.set("number", value)
        error = await deploy(client, folder, "web", "key", "int(os.environ['N'])", 0, "secrets.N = 'number'")
        assert "does not restore secrets" in error if value == "wrong" else not error, error


@pytest.mark.nightly
async def test_broken_release_fails_and_leaves_the_old_one_or_is_reported(fleet, tmp_path, monkeypatch):
    node = fleet.start("--data", str(fleet.folder / "node"), "--serve", "127.0.0.1:*")
    monkeypatch.setenv("WW_DATA", fleet.env["WW_DATA"])
    monkeypatch.chdir(tmp_path)  # concurrent plans would otherwise restore each other's directory
    runtime = RuntimeDirectory(fleet.folder / "run")
    async with wetware.connect([node.address], runtime=runtime, timeout=60) as client:
        cells = (check_cell(client, tmp_path, *cell) for cell in CELLS)
        others = check_repeated_release(client, tmp_path), check_wrong_secret(client, tmp_path)
        unreported = set(filter(None, await asyncio.gather(*cells, *others)))
    for _ in range(30):
        report = (await asyncio.to_thread(fleet.ww, "doctor", "--json")).stdout.decode()
        if not (unreported := {each for each in unreported if each not in report}):
            return
        await asyncio.sleep(3)
    pytest.fail(f"{unreported} not in {report}")
