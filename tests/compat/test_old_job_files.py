"""A node of an earlier version would import the files that a program has added, so it must skip their job."""

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from versions import (
    LOOPBACK,
    ROOT,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    formats,
    ww,
)

from wetware import Node

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]

FIND_AND_READ = "import importlib.util\n[bool(importlib.util.find_spec('extra')), open('extra.py').read()]"


@pytest.mark.parametrize("version", formats(first=4, last=5))
async def test_old_node_leaves_a_job_with_data_files_to_a_current_node(version, tmp_path):
    old, new = environment(checkout_or_skip(version), tmp_path), environment(ROOT, tmp_path)
    ww(new, "whoami", "--id")
    with NodeProcess(old, *LOOPBACK, "--data", tmp_path / "data") as old_node:
        async with client_of(old_node, tmp_path) as client, Node() as local:
            jobs = await client.jobs("q")
            # Not Python, so that the old node need not build its interpreter.
            (program := tmp_path / "empty.wasm").write_bytes(b"\0asm\1\0\0\0")
            await jobs.use(program, concurrency=1, max_attempts=1)
            add = "await jobs.add(['data'], files={'data': {'extra.py': 'N = 1'}})"
            assert (added := await local.run(add, capabilities={"jobs": jobs})).ok, added.stderr
            await jobs.add(["later"])
            results = jobs.results()
            assert (await anext(results)).key == "later"
            assert (await jobs.state("data")).state == "waiting"
            await jobs.use(FIND_AND_READ)
            with NodeProcess(new, *LOOPBACK, "--blobs", tmp_path / "blobs"):
                assert [done.value async for done in results] == [[False, "N = 1"]]
