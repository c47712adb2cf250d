"""What a model can rely on through every adapter."""

import asyncio
import threading
from unittest import mock

import pytest
from agent_adapters import ADAPTERS, ASYNC_ADAPTERS
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel

from wetware.wasm.python.wheels import read_wheel

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]
every_adapter = pytest.mark.parametrize("adapter", ADAPTERS)
every_async_adapter = pytest.mark.parametrize("adapter", ASYNC_ADAPTERS)


def price(item: str) -> float:
    """Look up a price."""
    return {"tea": 2.5}[item]


@pytest.mark.slow
@every_adapter
@pytest.mark.parametrize(
    ("limit", "source", "named"),
    [({"cpu": 0.5}, "while True: pass", "cpu"), ({"deadline": 1}, "import time; time.sleep(20)", "deadline")],
)
async def test_session_survives_a_step_that_exceeds_its_limit(adapter, limit, source, named):
    no_deadline = mock.patch(
        "wetware.sandbox.step_meter.StepMeter.time_limit",
        side_effect=lambda *_: asyncio.timeout(None),
    )
    async with adapter(step_limits=limit) as agent:
        with no_deadline:  # a busy machine could exceed it in any step
            await agent.ask("x = 41000")
        assert named in (await agent.ask(source)).text.lower()
        with no_deadline:
            assert "41001" in (await agent.ask("x + 1")).text


@pytest.mark.slow
@every_adapter
async def test_session_that_has_used_its_budget_restarts_with_its_tools(adapter):
    async with adapter({"price": price}, limits={"cpu": 1}) as agent:
        assert "ended with this call" in (await agent.ask("x = 1\nwhile True: pass")).text
        assert "(2.5, False)" in (await agent.ask(f"{agent.before_tool}price('tea'), 'x' in dir()")).text


@pytest.mark.slow
@every_adapter
async def test_no_value_breaks_the_host(adapter):
    odd = "type('Odd', (), {'__repr__': lambda _: chr(0xd83d), '_repr_svg_': lambda _: chr(0xd83d)})()"
    async with adapter() as agent:
        for source, expected in (
            ("-3 * 10**5000", b"-3.000000e+5000"),
            ("{2 * 10**5000: [7 * 10**6000]}", b"7.000000e+6000"),
            ("1, 2 * 10**5000", b"2.000000e+5000"),
            ("{'a': [divmod(7, 2)]}", b"{'a': [(3, 1)]}"),
            ("[(n,) for n in range(2000)]", b"(999,), (1000,)"),
            ("chr(0xd83d)", b"ud83d"),
            (odd, b"ud83d"),
            ("raise ValueError(chr(0xd83d))", b"ValueError"),
            ("x = []\nfor _ in range(300): x = [x]\nx", b"[[["),
        ):
            text = (await agent.ask(f"print(6 * 7)\n{source}")).text.encode()
            assert b"42" in text
            assert expected in text


@every_adapter
async def test_long_text_is_cut_in_the_middle(adapter):
    async with adapter() as agent:
        text = (await agent.ask("print('first', 'x' * 200_000, 'last')\nraise OSError('y' * 200_000)")).text
    assert len(text) < 51_000
    assert text.count("characters omitted") == 2
    assert all(part in text for part in ("first x", "x last", "OSError: y"))


@every_adapter
async def test_every_picture_and_new_file_is_returned_but_no_cache(adapter):
    source = """import os
os.mkdir('.pytest_cache'); os.mkdir('.git'); open('.git/index', 'w').close()
for name, content in {'a.csv': b'a,b', 'b.bin': bytes([255]) * 99_000, '.pytest_cache/c': b'c'}.items():
    with open(name, 'wb') as file: file.write(content)
display({'image/png': b'picture'}, {'text/html': '<chart>'}, raw=True)"""
    async with adapter() as agent:
        text, contents = await agent.ask(source)
    assert sorted(contents) == [b"<chart>", b"a,b", b"picture", b"\xff" * 99_000]
    assert all(name in text for name in ("a.csv", "b.bin", "display-2.html"))
    assert len(text) < 1000


@every_adapter
async def test_many_files_do_not_flood_the_model(adapter):
    source = "for n in range(300):\n    with open(f'{n:0200}', 'w') as file: file.write(str(n))"
    async with adapter() as agent:
        text, contents = await agent.ask(source)
    assert sorted(map(int, contents)) == list(range(300))
    assert len(text) < 51_000


@every_adapter
async def test_model_is_told_what_it_has(adapter, tmp_path):
    grants = {"dirs": {"/data": tmp_path}, "http": ["shop.test=127.0.0.1"], "installable": ["tabulate"]}
    async with adapter({"price": price}, step_limits={"cpu": 7}, limits={"cpu": 50}, **grants) as agent:
        for part in (
            "price(item: str) -> float",
            "Look up a price",
            "the directory /data, to read",
            "connections to shop.test\n",
            "can add only tabulate",
            "7.0 s of CPU time, 5 m 7 s of elapsed time",
            "A whole session has 50.0 s of CPU time",
        ):
            assert part in agent.description


@every_adapter
async def test_tool_works_after_await_and_explains_only_wrong_arguments(adapter):
    def broken():
        raise RuntimeError("a password")

    async with adapter({"price": price, "broken": broken}) as agent:
        start = f"import asyncio\nawait asyncio.sleep(0)\n{agent.before_tool}"
        assert "2.5" in (await agent.ask(f"{start}price('tea')")).text
        assert "item" in (await agent.ask(f"{start}price()")).text
        assert "password" not in (await agent.ask(f"{start}broken()")).text


@every_adapter
async def test_failed_step_names_the_calls_that_have_run(adapter):
    async with adapter({"price": price}) as agent:
        call = f"{agent.before_tool}price"
        assert "already" not in (await agent.ask(f"{call}('tea')")).text
        assert "already" not in (await agent.ask("1 / 0")).text
        text = (await agent.ask(f"for item in 'tea', 'tea', 'x': {call}(item)")).text
        assert "effects remain: price('tea') 2 times; price('x') [did not return]" in text
        assert "remain: price(item='tea')" in (await agent.ask(f"p = {call}(item='tea')\nawait p")).text
        assert "remain: price('tea')" in (await agent.ask(f"{call}('tea')\nraise SystemExit(3)")).text


@every_async_adapter
async def test_cancelling_a_call_stops_its_code(adapter):
    started = threading.Event()
    async with adapter({"started": started.set}, step_limits={"deadline": "1h"}) as agent:
        endless = asyncio.create_task(agent.ask(f"x = 41000\n{agent.before_tool}started()\nwhile True: pass"))
        assert await asyncio.to_thread(started.wait, 60)
        endless.cancel()
        assert "41001" in (await agent.ask("x + 1")).text


@every_async_adapter
async def test_parallel_calls_run_in_order(adapter):
    async with adapter() as agent:
        await asyncio.gather(agent.ask("seen = []"), *(agent.ask(f"seen.append({n})") for n in range(5)))
        assert "[0, 1, 2, 3, 4]" in (await agent.ask("seen")).text


@pytest.mark.slow
@every_adapter
async def test_notebook_line_installs_only_a_listed_package(adapter, tmp_path, monkeypatch):
    wheel = make_wheel(tmp_path, "leaf", files={"leaf.py": "N = 41001"})
    monkeypatch.setattr("wetware.sandbox.installer.fetch_index_wheels", lambda *_, **__: [read_wheel(wheel)])
    async with adapter(installable=["leaf"]) as agent:
        assert "installable" in (await agent.ask("!pip install other")).text
        assert "41001" in (await agent.ask("%matplotlib inline\n%pip install leaf\nimport leaf\nleaf.N")).text


@every_adapter
async def test_awaited_tool_runs_once(adapter):
    noted = []
    source = """for n in range(20): await note(n)
await note(*[await price(item='tea')])
import asyncio, threading
async def inner(): await note('thread')
(thread := threading.Thread(target=asyncio.run, args=[inner()])).start()
thread.join()
await price('rum')"""
    async with adapter({"note": noted.append, "price": price}) as agent:
        assert "KeyError: 'rum'" in (await agent.ask(source)).text
    assert noted == [*range(20), 2.5, "thread"]
