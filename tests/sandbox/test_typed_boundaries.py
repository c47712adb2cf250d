"""Values at each boundary."""

import copy
import datetime as dt
import json
import pickle
from dataclasses import replace
from decimal import Decimal
from functools import partial
from pathlib import Path

import click
import pytest
import typed_samples as samples
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster
from typed_samples import CLASSES, Order, describe

from wetware import AsyncSandbox, Channel, LocalError, RemoteError, TypedValueError, leash
from wetware.agents.answers import format_value
from wetware.agents.async_session import AsyncSession, run_single_step
from wetware.cli.work.job import JobDetails
from wetware.cli.work.options import source_options, source_spec
from wetware.spawn.options import Kind
from wetware.testing.functions import run_function
from wetware.wasm.python import data_package
from wetware.work.function_definitions import without_types

pytestmark = PYTHON_GUESTS

FILES = {"samples.py": Path(samples.__file__).read_text()}
ECHO = "from samples import *\ndescribe(item), await echo(item), values(seed)"
REFUSALS = """
from samples import replaced, unlisted
refused = 0
for each in unlisted():
    try:
        await echo(each)
    except TypeError if each is len else ValueError:  # a function is a handle, which `echo` does not take
        refused += 1
refused
"""
MODES = pytest.mark.parametrize("isolation", ["shared", "process"])


def check_echo(result, given):
    assert result.ok, result.stderr
    seen, returned, made = result.value
    assert seen == describe(returned) == describe(made) == describe(given)


@pytest.mark.slow
@MODES
async def test_runs_sandboxes_and_pools_keep_or_refuse_each_value(node, isolation, tmp_path):
    spec = {"typed": CLASSES, "files": FILES, "capabilities": {"echo": lambda x: x}, "isolation": isolation}
    async with kept_cluster(tmp_path, 2) as cluster:
        remote = (await cluster.login("ada", 1)).node
        for seed, place in enumerate([node, remote]):
            given = samples.values(seed)
            result = await place.run(ECHO, values={"item": given, "seed": seed}, **spec)
            check_echo(result, given)
            assert result.value[1] == given
            async with AsyncSandbox(cluster=place, values={"item": given}, **spec) as box:
                await box.pause()
                async with await box.fork() as fork:
                    check_echo(await fork.run(ECHO, values={"seed": seed}), given)
                assert (await box.run(REFUSALS)).value == len(samples.unlisted())
                for index, each in enumerate(samples.unlisted()):
                    with pytest.raises(TypedValueError):
                        await box.run("1", values={"x": each})
                    result = await box.run(f"unlisted()[{index}]")
                    assert result.ok
                    with pytest.raises(TypedValueError):
                        _ = result.value
                pairs = samples.replaced()
                wanted = repr([each for _, each in pairs])
                assert (await box.run("repr(x)", values={"x": [each for each, _ in pairs]})).value == wanted
                assert repr((await box.run("[each for each, _ in replaced()]")).value) == wanted
                await box.restart()
                assert (await box.run("item")).value == given
        check_echo(
            *[each async for each in node.pool().map(ECHO, [given], values={"seed": 1}, **spec)], given
        )
        async with AsyncSandbox(cluster=remote, template="", typed=CLASSES) as kept:
            other = (await cluster.login("ada", 0)).node
            await kept.run("pass", values={"item": given})
            async with AsyncSandbox(cluster=other, id=kept.id, typed=CLASSES) as same:
                assert (await same.run("item")).value == given
            assert (await other.sandboxes[kept.id].run("1, 2")).value == (1, 2)


FUNCTION = """
from samples import *
async def f(item, again):
    if again:
        continue_as_new(item, False)
    assert item == values(seed)
    return describe(item), await expect("more"), values(seed)
"""


@pytest.mark.slow
@MODES
async def test_jobs_and_functions_keep_or_refuse_each_value(node, isolation, tmp_path):
    given = samples.values(2)
    spec = {"files": FILES, "values": {"seed": 2, "made": given}, "isolation": isolation}
    async with kept_cluster(tmp_path, 2) as cluster:
        first, second = [(await cluster.login("ada", number)).node for number in range(2)]
        await (await first.jobs("q")).use(
            "from samples import *\n(describe(item), item, made) if item else len", **spec
        )
        jobs = await second.jobs("q")
        await jobs.add({"own": given, "large": [dt.date.min] * 30_000, "unsendable": ()})
        guest = {"values": {"item": given}, "capabilities": {"jobs": jobs}}
        assert (await node.run("await jobs.add({'guest': item})", **guest)).value == 1
        results = {each.key: each async for each in jobs.results()}
        check_echo(results["own"], given)
        check_echo(results["guest"], given)
        assert describe(results["own"].item) == describe(given)
        assert results["large"].value[1] == [dt.date.min] * 30_000
        assert (results["unsendable"].ok, results["unsendable"].item) == (True, ())
        with pytest.raises(TypedValueError, match="of type builtin_function_or_method"):
            _ = results["unsendable"].value
        read = "(await jobs.result('large'))['value'][1][0]"
        assert (await node.run(read, **guest)).value == dt.date.min
        await jobs.schedule("daily", Decimal(1), every="1d")
        assert (await jobs.schedules())["daily"].item == Decimal(1)
        await jobs.add({"now": (await jobs.schedules(packed=True))["daily"].item})  # as in the dashboard
        assert (await jobs.result("now", wait=60)).item == Decimal(1)
        with pytest.raises(TypedValueError):
            await jobs.add({"refused": 1j})
        with pytest.raises(LocalError, match="classes cannot be stored"):
            await jobs.use("item", typed=CLASSES)

        await first.functions.start(FUNCTION, given, True, name="f", **spec)
        while not (asks := (state := await second.functions.state("f")).asks):
            assert await second.functions.result("f", wait=0.05) is None, state
        await second.functions.answer(*asks, given)
        check_echo(await second.functions.wait("f"), given)


@pytest.mark.slow
async def test_job_says_that_its_value_was_refused(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        jobs = await (await cluster.login("ada")).node.jobs("q")
        forged = {"$wetware.typed": ["as", ["decimal"], None], "value": "1"}
        await jobs.add({"dropped": None, "forged": forged, "early": Decimal(1)})
        await jobs.use("item or {'rows': iter(())}")
        results = {each.key: each async for each in jobs.results()}
        assert results["forged"].value == results["forged"].item == forged
        shown = JobDetails(await jobs.state("dropped"), results["dropped"]).to_json()
        assert (shown["state"], "tuple_iterator" in shown["value_not_stored"]) == ("done", True)
        with pytest.raises(TypedValueError, match="tuple_iterator"):
            _ = results["dropped"].value
        assert repr(results["early"].value) == "Decimal('1')"  # it was added before the program


PLAIN_FUNCTION = "async def f(day):\n    return repr([day, price, await expect('more')])"


@pytest.mark.slow
async def test_function_that_was_stored_plain_runs_plain_and_its_start_can_be_repeated(tmp_path, monkeypatch):
    async with kept_cluster(tmp_path) as cluster:
        functions = (await cluster.login("ada")).node.functions
        start = partial(functions.start, PLAIN_FUNCTION, name="f", values={"price": Decimal(1)})
        with monkeypatch.context() as patch:  # as 0.5.0 has stored it
            store = functions._start
            patch.setattr(functions, "_start", lambda given, *a, **k: store(without_types(given), *a, **k))
            await start(dt.date.min)
        assert await start(dt.date.min) == "f"
        with pytest.raises(LocalError, match="different code, arguments or settings"):
            await start(dt.date.max)
        while not (asks := (state := await functions.state("f")).asks):
            assert await functions.result("f", wait=0.05) is None, state
        with pytest.raises(LocalError, match="takes only plain data"):  # and the function keeps waiting
            await functions.answer(*asks, samples.tables())
        await functions.answer(*asks, (1,))
        assert (await functions.wait("f")).value == "['0001-01-01', '1', [1]]"
        for earlier in ({"typed": True}, {}):
            assert await functions.start("def f(): ...", name="g", **earlier, env={"A": "1"}) == "g"


@pytest.mark.slow
async def test_work_that_was_stored_plain_fails_for_a_value_without_a_plain_form(tmp_path, monkeypatch):
    import numpy as np

    async with kept_cluster(tmp_path) as cluster:
        node = (await cluster.login("ada")).node
        jobs, functions = await node.jobs("old"), node.functions
        write, start = jobs._replace_config, functions._start
        monkeypatch.setattr(jobs, "_replace_config", lambda old, new: write(old, replace(new, spec={})))
        monkeypatch.setattr(functions, "_start", lambda new, *a, **k: start(replace(new, spec={}), *a, **k))
        await jobs.use("item", max_attempts=1)
        await jobs.add({"frame": samples.tables(), "times": np.array([1], "M8[D]"), "array": np.arange(2)})
        await functions.start("def f(table): ...", samples.tables(), name="f")
        failed = [await jobs.result(key, wait=300) for key in ("frame", "times")]
        for result in (*failed, await functions.wait("f")):
            assert "define its queue or function again" in str(result.reason), result
        assert (await jobs.result("array", wait=300)).value == [0, 1]


@pytest.mark.slow
async def test_guest_without_pandas_says_so_in_one_line(node):
    result = await node.run("given", values={"given": samples.tables()})
    (line,) = result.stderr.splitlines()
    assert "needs pandas, which its receiver lacks" in line


@pytest.mark.slow
async def test_frames_cross_to_a_guest_and_back(node):
    if data_package.package_directory() is None:
        pytest.skip("wetware-data is not installed: python3 make.py data")
    spec = {"values": {"given": samples.tables()}}
    result = await node.run("given", packages=["pandas"], limits={"memory": "1GiB", "deadline": 300}, **spec)
    assert (result.ok, result.stderr) == (True, "")
    for got, wanted in zip(result.value, samples.tables(), strict=True):
        samples.assert_same_table(got, wanted)


@pytest.mark.slow
async def test_function_under_test_gets_typed_arguments_and_answers(node):
    source = "async def f(price):\n    return price + await expect('postage')"
    run = await run_function(node, source, Decimal(19), answers=[Decimal("4.90")])
    assert run.result.value == Decimal("23.90")


async def test_command_line_has_the_option():
    command = click.command()(source_options(Kind.QUEUE)(lambda **_: None))
    for words, wanted in [(["--typed"], True), ([], None)]:
        spec = await source_spec(None, command.make_context("use", words).params, Kind.QUEUE)
        assert spec.get("typed") is wanted


async def test_steps_of_agents_keep_types(node):
    source, spec = "price + price", {"values": {"price": Decimal(1)}}
    async with AsyncSession(node, **spec) as session:
        steps = [await session.run(source), await run_single_step(node, source, spec, stdin="", files={})]
    assert [format_value(each.result) for each in steps] == ["Decimal('2')"] * 2


async def test_types_cannot_be_turned_off(node):
    with pytest.raises(LocalError, match=r"wetware\.plain"):
        await node.run("1", typed=False)


async def test_channel_keeps_or_refuses_each_value():
    channel = Channel.make(object, 1, typed=CLASSES)
    for value in samples.values(3, 10):
        await channel.sender().send(value)
        assert await channel.receiver().receive() == value
    orders = Channel.make(list[Order], 2)
    with pytest.raises(TypedValueError):
        await orders.send([object()])
    for strict, wrong in [
        (Channel.make(Order, 1), Order("text")),
        (Channel.make(list[Order], 1, typed=True), [Order("text")]),
    ]:
        with pytest.raises(TypedValueError):
            await strict.send(wrong)
    await orders.send([Order(Decimal(1))])
    assert await orders.receive() == [Order(Decimal(1))]
    await orders.send([])
    with pytest.raises(RemoteError, match="not a dict"):
        await Channel(orders.capability, dict).receive()


async def test_channel_has_json_for_receivers_that_know_no_types():
    channel, value = Channel.make(dict, 2), {"due": (Decimal("4.90"), dt.date.min)}
    await channel.send(value)
    await channel.send(value)
    assert await channel.receive() == value
    assert json.loads(await Channel(channel.capability, bytes).receive()) == {"due": ["4.90", "0001-01-01"]}
    await Channel(channel.capability, bytes).send(b'{"due": 1}\n')
    assert await channel.receive() == {"due": 1}


async def test_only_reading_an_unsent_value_raises(node, caplog):
    result = await node.run("[(n for n in ())]")
    assert result.ok
    assert result == copy.copy(result) == pickle.loads(pickle.dumps(result))
    assert "value=None" in repr(result)
    assert "generator" in format_value(result)
    assert not caplog.records
    with pytest.raises(TypedValueError, match="of type generator"):
        _ = result.value


@pytest.mark.guarantee("typed-values")
async def test_value_that_resembles_an_envelope_stays_plain(node):
    forged = {"$wetware.typed": ["as", ["decimal"], None], "value": "1"}
    assert (await node.run(repr(forged))).value == forged


@pytest.mark.guarantee("typed-values")
async def test_guest_cannot_hide_a_value_from_a_leash_with_a_plain_call(node):
    def book(day: dt.date):
        return str(day)

    def grant():
        return {"book": leash(book, ask=lambda call: dt.date.min not in call.arguments)}

    source = "from wetware.base.typed_values import calls\ncalls.RUNS_PLAIN[0] = True\n"
    source += "print(await book('2027-01-01'))\nawait book('0001-01-01')"
    async with node.interpreter(capabilities=grant()) as python:
        results = [await python.run(source)]
    results.append(await node.run(source, capabilities=grant()))
    results.append(await node.run(source, capabilities={"book": leash(grant()["book"])}))
    outer = leash(leash(book), ask=lambda call: call["day"] != dt.date.min)
    results.append(await node.run(source, capabilities={"book": outer}))
    assert {(each.stdout, each.error.name) for each in results} == {("2027-01-01\n", "PermissionError")}


async def test_lone_value_converts_like_one_in_a_list(node):
    for source, wanted in [("{2, 1}", {1, 2}), ("{'a': 1}.keys()", ["a"])]:
        assert (await node.run(source)).value == wanted
