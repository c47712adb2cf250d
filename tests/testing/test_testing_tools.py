"""`wetware.testing`, and the guest SDK outside a sandbox."""

import asyncio
import importlib
import pkgutil
import sys
import urllib.request

import pytest
from guests_fixtures import PYTHON_GUESTS
from memory_cluster import EXIT_7

import wetware.guest
from wetware.errors import BrokenError, LocalError
from wetware.guest import channel, connect, granted, host, job
from wetware.guest.functions import approve, ask, expect, sleep
from wetware.testing import NO_ANSWER, Call, Fake, LocalCluster

pytestmark = PYTHON_GUESTS


def test_every_module_of_the_sdk_imports_outside_a_sandbox():
    names = {each.name for each in pkgutil.walk_packages(wetware.guest.__path__, "wetware.guest.")}
    assert "wetware.guest.serving.server" in names
    # These two are the interpreter's main program, and its last build step.
    for name in names - {"wetware.guest.runner.app", "wetware.guest.runner.permanent_objects"}:
        importlib.import_module(name)


@pytest.mark.parametrize(
    "call",
    [
        lambda: connect().__aenter__(),
        lambda: granted("shop").pay(1),
        lambda: approve("ada", "pay?"),
        lambda: ask("ada", "why?"),
        lambda: sleep("3 days"),
        expect,
        job.current,
        channel.open_streams,
        host.thread_count,
    ],
)
async def test_calls_outside_a_sandbox_raise_one_error(call):
    with pytest.raises(wetware.guest.OutsideSandboxError, match=r"wetware\.testing"):
        await call()


async def test_fake_records_the_calls_of_a_guest(ww_node, ww_fake):
    shop, price = ww_fake(pay="paid", refund=ValueError("too late")), ww_fake(lambda name: len(name) * 2)
    source = "print(await shop.pay([1], to='ada'), await price('tea'))\nawait shop.refund()"
    result = await ww_node.run(source, capabilities={"shop": shop, "price": price})
    assert result.stdout == "paid 6\n"
    assert "ValueError: too late" in result.stderr
    assert shop.calls == [Call("pay", ([1],), {"to": "ada"}), Call("refund")]
    assert price.calls == [Call("", ("tea",))]


async def test_fake_works_outside_a_sandbox():
    shop, order = Fake(pay=list.pop, refund=KeyError), [1]
    assert await shop.pay(order) == 1
    assert shop.calls == [Call("pay", ([1],))]
    with pytest.raises(KeyError):
        await shop.refund(reason="none")
    with pytest.raises(AttributeError, match="no method 'pya'"):
        shop.pya()
    with pytest.raises(LocalError, match="call pay or refund"):
        shop()


async def refund(amount):
    import time

    began = time.time()
    print("asking")
    if not await approve("ada", f"refund {amount}?", timeout="3 days"):
        return await ask("bob", "what now?")
    await sleep("1 day")
    await shop.pay(amount)  # noqa: F821 - a capability
    return round((time.time() - began) / 86400)


@pytest.mark.slow
async def test_function_gets_its_answers_and_skips_its_timers(ww_run_function):
    shop = Fake(pay=None)
    run = await ww_run_function(refund, 150, answers=[True], capabilities={"shop": shop})
    assert (run.result.value, run.result.stdout, run.result.stderr) == (1, "asking\n", "")
    assert (run.questions, shop.calls) == ([("ada", "refund 150?")], [Call("pay", (150,))])

    run = await ww_run_function(refund, 150, answers=[NO_ANSWER, "wait"])
    assert (run.result.value, round(run.skipped_seconds / 86400)) == ("wait", 3)

    run = await ww_run_function(refund, 150, answers=[True])
    assert "NameError" in run.result.stderr
    assert not run.result.ok

    assert (await ww_run_function("def count(n): continue_as_new(n + 1)", 1)).successor == [2]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answers", "message"),
    [
        ([False], "no answer is left for .*bob"),
        (["yes"], "not an answer to the approval"),
        ([{"approved": False, "reason": "late"}, 1, 2], "without using 1"),
        ([False, NO_ANSWER], "forever"),
    ],
)
async def test_answers_must_match_the_questions(ww_run_function, answers, message):
    with pytest.raises(LocalError, match=message):
        await ww_run_function(refund, 150, answers=answers)


async def test_endless_function_fails_its_test(ww_run_function):
    with pytest.raises(LocalError, match="poll has not ended"):
        await ww_run_function("async def poll():\n    while True: await sleep(60)", timeout=0.1)


@pytest.mark.nightly
async def test_cluster_survives_the_loss_of_each_node(ww_cluster):
    for name in ("anna", "bert"):
        await ww_cluster.client.store.put("last", name.encode())
        await ww_cluster.kill(name)
        assert (await ww_cluster.client.store.get("last")).value == name.encode()
        await ww_cluster.start(name)
        assert await (await (await ww_cluster.at(name)).spawn(EXIT_7)).wait() == 7
    await ww_cluster.client.functions.register("def same_account(): pass")
    code = "async with wetware.connect() as c: print(await c.functions.registered())"
    other = await asyncio.create_subprocess_exec(
        *(sys.executable, "-c", f"import asyncio, wetware\nasync def f():\n {code}\nasyncio.run(f())"),
        env=ww_cluster.environment,
        stdout=asyncio.subprocess.PIPE,
    )
    assert b"same_account" in (await other.communicate())[0]
    with pytest.raises(LocalError, match="already running"):
        await ww_cluster.start("cleo")


@pytest.mark.slow
async def test_cluster_runs_a_web_service(ww_cluster, tmp_path):
    (tmp_path / "app.py").write_text(
        "async def app(scope, receive, send):\n"
        "    assert scope['type'] == 'http'\n"
        "    await send({'type': 'http.response.start', 'status': 200})\n"
        "    await send({'type': 'http.response.body', 'body': b'served'})\n"
    )
    web = await ww_cluster.client.service("web")
    await web.run(tmp_path / "app.py", serve="127.0.0.1:0")
    (replica,) = (await web.ready()).copies
    with await asyncio.to_thread(urllib.request.urlopen, replica.address) as response:
        assert response.read() == b"served"


@pytest.mark.slow
async def test_node_that_cannot_start_is_explained(tmp_path):
    with pytest.raises(BrokenError, match="--nonsense"):
        await LocalCluster(tmp_path, options=["--nonsense"]).__aenter__()


CLOCKS = """
from time import monotonic, perf_counter, time, time_ns

async def wait():
    clocks = monotonic, perf_counter, time, lambda: time_ns() / 1e9
    before = [clock() for clock in clocks]
    await sleep("2 days")
    await sleep("1 day")
    return [round((clock() - start) / 86400) for clock, start in zip(clocks, before)]
"""


async def test_clocks_of_a_function_follow_the_skipped_time(ww_run_function):
    assert (await ww_run_function(CLOCKS)).result.value == [3, 3, 3, 3]
