"""Many runs with numpy or pandas, 20 at a time, give correct results without growing the node's memory."""

import asyncio
import gc

import pytest
from isolation_modes import OTHER_MODE_NIGHTLY
from resident_memory import anonymous_bytes

from wetware import Limits
from wetware.wasm.python import data_package

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600), OTHER_MODE_NIGHTLY]

RUNS, WARM, AT_ONCE = 1000, 200, 20
MOST_GROWTH = 8 << 20
"""The allowed growth in bytes. Leaking one page per run would use half of it."""
SOURCE = """
import pandas as pd
t = pd.read_csv("sales.csv")
t["sold"] += number
int(t.groupby("item").sold.sum()["tea"])
"""


def held():
    """Return this process's private bytes, excluding mapped cache files."""
    gc.collect()
    return anonymous_bytes()


async def test_thousand_runs_do_not_leak_memory(node):
    if data_package.package_directory() is None:
        pytest.skip("wetware-data is not installed: python3 make.py data")
    needs = {
        "packages": ["pandas"],
        "imports": ["pandas"],
        "files": {"sales.csv": "item,sold\ntea,3\ntea,5\n"},
    }
    limits = Limits(memory="512MiB", deadline="10m")

    async def run(number):
        result = await node.run(SOURCE, values={"number": number}, limits=limits, **needs)
        assert result.value == 8 + 2 * number, result.stderr or result.reason

    for number in range(WARM):
        await run(number)
    before = held()
    for number in range(RUNS):
        await run(number)
    assert held() - before < MOST_GROWTH
    await asyncio.gather(*map(run, range(AT_ONCE)))
