"""What the results of jobs and functions say about code that never ran, or was stopped."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import tenant_cluster

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


def rows(item):
    yield item


async def test_job_fails_if_its_code_never_ran(tmp_path):
    file = tmp_path / "forgetful.py"
    file.write_text("async def main(): pass\nmain()\n")
    programs = {
        rows: "line 1 of rows",
        file: "`await` in line 2 of",
        "import asyncio\nasyncio.sleep(1)": "`await` in line 2 of",
    }
    async with tenant_cluster(tmp_path) as cluster:
        for number, (program, line) in enumerate(programs.items()):
            jobs = await cluster.nodes[0].jobs(f"queue{number}")
            await jobs.use(program, max_attempts=1)
            await jobs.add(["a"])
            [done] = [done async for done in jobs.results()]
            assert not done.ok
            assert line in done.attempts[-1].error


async def test_error_of_a_function_that_ends_after_a_blocking_sleep_has_no_marker(tmp_path):
    source = "import os, sys, time\ndef nap(): print('tired', file=sys.stderr); time.sleep(1.1); os._exit(3)"
    async with tenant_cluster(tmp_path) as cluster:
        functions = cluster.nodes[0].functions
        result = await functions.wait(await functions.start(source))
    assert result.attempts[-1].error.endswith(": tired")
