"""An interpreter keeps its state through interruptions at random moments."""

import random

import pytest
from guests_fixtures import PYTHON_GUESTS

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

BUSY = (
    "while True: n += 1",
    "import time\nt = time.perf_counter() + {seconds}\nwhile time.perf_counter() < t: n += 1",
    "while True: print('a line')",
    "while True:\n    with open('a', 'w') as file: file.write('xyz')\n    assert open('a').read() == 'xyz'",
    "def g():\n    while True: yield 1\nfor _ in g(): pass",
    "import asyncio\nwhile True: await asyncio.sleep(0)",
    "while True: await tool(0)",
    "import asyncio\nasync def f():\n    while True: await asyncio.sleep(0)\nawait asyncio.wait_for(f(), 9)",
    "import asyncio\nasync def f():\n    while True: pass\nawait asyncio.gather(asyncio.sleep(9), f())",
    "import json\nwhile True: json.loads(json.dumps([1, 2, [None]]))",
    "import gc\nwhile True:\n    a = []\n    a.append(a)\n    gc.collect()",
    "class C:\n    def __del__(self): global n; n += 1\nwhile True: C()",
    "import time\nwhile True: time.sleep(0.001)",
    "import re\nwhile True: re.sub('a+b', 'c', 'aaab' * 50)",
    "import sys\nwhile True:\n    sys.modules.pop('statistics', None)\n    import statistics",
)


async def tool(value):
    return value


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("isolation", ["shared", "process"])
@pytest.mark.parametrize("rounds", [150, pytest.param(600, marks=pytest.mark.nightly)])
async def test_state_survives_an_interruption_at_any_moment(node, isolation, rounds):
    chance = random.Random(5)
    async with node.interpreter(isolation=isolation, capabilities={"tool": tool}) as python:
        await python.run("n = 0\nkept = 41")
        for number in range(rounds):
            seconds = chance.uniform(0.004, 0.03)
            source = chance.choice(BUSY).replace("{seconds}", str(seconds))
            await python.run(source, timeout=seconds)
            assert (await python.run("kept + 1")).value == 42, (number, source)
