"""Durable functions, run one turn at a time in an interpreter that is saved between turns."""

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node

pytestmark = PYTHON_GUESTS

BEGIN = """
from wetware.guest.functions import ask, begin, expect, go_on, result, sleep
import asyncio, time

async def refund(orders):
    done = [order for order in orders if order < 100 or await ask("ada", f"refund {order}?")]
    reply = expect("the bank")
    async with asyncio.timeout(7200):
        said, _ = await asyncio.gather(reply, sleep("1 hour"))
    return done, said, reply.address

await begin("april", refund, [[50, 200, 300]], {}, 5)
"""
LATER = """
import time
now = time.time
time.time = lambda: now() + 5400
"""


@pytest.fixture
async def node(tmp_path):
    async with Node(blob_dir=tmp_path / "blobs") as running:
        yield running
        assert running.ps() == [], "something was left running"


@pytest.mark.slow
async def test_function_resumes_from_each_suspension_point(node):
    async with node.interpreter() as python:
        told = (await python.run(BEGIN)).value
        saved = await python.save()
    assert told["asks"] == {"1": ["ada", "refund 200?"]}
    assert (told["rests"], told["until"]) == (True, None)
    assert told["lines"][0].startswith("line 6 of refund: done = [")
    for answers in ({"1": False}, {"2": True}, {"3": "paid"}):
        async with node.interpreter(start=saved) as python:
            told = (await python.run(f"await go_on({answers}, 5)")).value
            saved = await python.save()
    assert told["asks"] == {}
    assert told["until"] is not None
    async with node.interpreter(start=saved) as python:
        # The hour passed while the function was suspended, which does not count toward `asyncio.timeout`.
        told = (await python.run(f"{LATER}\nawait go_on({{}}, 5)")).value
        assert told == {"done": True}
        assert (await python.run("result()")).value == ([50, 300], "paid", "april/3")


async def test_function_reports_the_source_line_of_a_wait_that_cannot_be_suspended(node):
    async with node.interpreter() as python:
        source = "import time\nfrom wetware.guest.functions import *\ndef nap(): time.sleep(1.1)\n"
        result = await python.run(f"{source}await begin('nap', nap, [], {{}}, 0.1)")
        assert result.stderr == "\0place line 3 of nap: def nap(): time.sleep(1.1)\n"
        assert result.value == {"done": True}
