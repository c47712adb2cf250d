"""Guests that manage work through capabilities, and work that calls objects by name."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from waiting import until

from wetware import Cluster, Node, exported
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError
from wetware.kv.client import Store

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

QUEUE = """
assert await jobs.add({"good": 1, "bad": 0}) == 2
last, found = 0, {}
while done := await jobs.next_result(last):
    last, found[done["key"]] = done["version"], done["value"]
states = [(state["key"], state["state"], state["reason"]) for state in await jobs.states()]
logs = (await jobs.result("bad"))["stderr"].splitlines()[-1]
again = await jobs.retry()
await jobs.remove("good", "bad")
found, states, logs, again, await jobs.states()
"""
FUNCTION = """
import asyncio
while not (asks := (await functions.states())[0]["asks"]):
    await asyncio.sleep(0.05)
await functions.answer(*asks, 21)
await web.scale(2)
(await functions.wait("f"))["value"], (await web.state())["wished"]
"""


@pytest.fixture
async def node(tmp_path):
    where = {"ns": "guests", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with asyncio.timeout(120), Node(data=tmp_path / "data") as node, Cluster(node, **where):
        yield node


async def test_guest_manages_jobs_functions_and_services(node):
    jobs = await node.jobs("q")
    await jobs.use("1 // item")
    result = await node.run(QUEUE, capabilities={"jobs": jobs})
    assert result.value == (
        {"good": 1, "bad": None},
        [("bad", "failed", "exited with code 1"), ("good", "done", "exited with code 0")],
        "ZeroDivisionError: division by zero",
        1,
        [],
    ), result.stderr

    await node.functions.start("async def f(): return 2 * await expect('half')", name="f")
    web = await node.service("web")
    await web.run("examples/spin.wat", replicas=0, where=["never=1"])
    result = await node.run(FUNCTION, capabilities={"functions": node.functions, "web": web})
    assert result.value == (42, 2), result.stderr


DURABLE = """
await state.put("seen", item)
await later.add({item: bytes(5_000_000)})
refused = []
for call in (lambda: config.put("x", "y"), lambda: later.clear()):
    try:
        await call()
    except Exception as error:
        refused.append(type(error).__name__)
await functions.start("double", 21, name=item), refused
"""


async def test_job_can_use_only_the_durable_capabilities_it_was_granted(node):
    first, later = await node.jobs("first"), await node.jobs("later")
    state, config = node.store.narrowed("app/").narrowed("a/"), node.store.narrowed(read_only=True)
    source = "async def double(n): return 2 * n, (await state.get('seen'))['value']"
    await node.functions.register(source, capabilities={"state": state})
    given = {"later": later, "functions": node.functions, "state": state, "config": config}
    await first.use(DURABLE, capabilities=given)
    await first.add(["tea"])
    [done] = [done async for done in first.results()]
    assert done.value == ("tea", ["ValueError", "AttributeError"]), done.stderr
    assert [item.key async for item in node.store.items()] == ["app/a/seen"]
    assert [job.key async for job in later.states()] == ["tea"]
    assert (await node.functions.wait("tea")).value == (42, b"tea")
    assert "clear" not in exported(later).functions
    with pytest.raises(LocalError, match="prefix is unknown"):
        await first.use("1", capabilities={"state": Store(state.capability)})


BOTH_INTERFACES = """
import asyncio
from wetware.guest import connect, granted

async def main():
    async with connect() as host:
        await granted("store").put("old", "1")
        async with host.store.lock("lock"):
            await host.store.narrowed("a/").put("new", (await host.store.get("old")).value)
        assert (await granted("store").get("a/new"))["value"] == b"1"
        for call in host.store.capability.recover, host.store.narrowed().capability.status:
            try:
                await call()
            except Exception as error:
                await host.store.put("refused/" + call.__name__, str(error))
        await host.store.put("done", "")
        await asyncio.Event().wait()

asyncio.run(main())
"""


@pytest.mark.guarantee("granted-stores")
async def test_service_uses_its_store_through_both_interfaces_but_cannot_administer_it(node, tmp_path):
    (program := tmp_path / "program.py").write_text(BOTH_INTERFACES)
    service = await node.service("writer")
    await service.run(program, capabilities={"store": node.store})
    await until(lambda: node.store.get("done"))
    items = {item.key: item.value async for item in node.store.items()}
    assert items["old"] == items["a/new"] == b"1"
    assert b"has no method" in items["refused/recover"]
    assert b"does not permit" in items["refused/status"]


async def test_job_uses_host_store_within_its_prefix_and_a_function_is_sent_to_its_journaled_variable(node):
    source = """
async def write(key):
    from wetware.guest import connect
    async with connect() as host:
        await host.store.put(key, "1")
    return (await store.get(key))["value"]
"""
    given = {"store": node.store.narrowed("app/")}
    jobs = await node.jobs("writes")
    await jobs.use(source + "await write(item)", capabilities=given)
    await jobs.add(["job"])
    await node.functions.start(source, "function", name="write", capabilities=given)
    assert [done.value async for done in jobs.results()] == [b"1"]
    assert "as in `await store.put(key, value)`" in (await node.functions.wait("write")).stderr
    assert [item.key async for item in node.store.items()] == ["app/job"]


async def test_guest_cannot_submit_new_code_through_a_capability_for_jobs_services_or_functions(node):
    given = {"jobs": await node.jobs("q"), "functions": node.functions, "web": await node.service("web")}
    for call in ("jobs.use('1', network=True)", "web.update(b'')"):
        assert (
            "AttributeError: there is no method"
            in (await node.run(f"await {call}", capabilities=given)).stderr
        )
    refused = await node.run("await functions.start('def f(): pass')", capabilities=given)
    assert "ValueError: no function is registered" in refused.stderr
    missing = await node.run("await web.scale(1)", capabilities=given)
    assert "ValueError: there is no service 'web'" in missing.stderr


async def test_job_waits_until_its_capability_has_a_provider(node):
    async def order(item):
        return await price(item)  # noqa: F821 - a granted capability

    jobs = await node.jobs("q")
    await jobs.use(order, capabilities={"price": "cluster/price"}, call_timeout=0)
    await jobs.add(["milk"])
    (impatient,) = [done async for done in jobs.results()]
    assert "'cluster/price' has no provider" in impatient.stderr
    await jobs.use(order, capabilities={"price": "cluster/price"}, call_timeout=None)
    await jobs.add(["tea"])
    while not node.ps():  # noqa: ASYNC110 - there is no event for it
        await asyncio.sleep(0.01)
    await node.cap_store.set("cluster/price", exported(lambda item: f"{item}: 3"))
    assert [done.value async for done in jobs.results(impatient.version)] == ["tea: 3"]
