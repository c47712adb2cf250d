"""An older node must skip queues with a backoff, and those whose jobs decide about retries."""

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

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]

EMPTY = '(module (memory (export "memory") 1) (func (export "_start")))'


@pytest.mark.parametrize("version", formats(first=4, last=5))
async def test_old_node_leaves_queues_that_control_retries_to_a_current_node(version, tmp_path):
    old, new = environment(checkout_or_skip(version), tmp_path), environment(ROOT, tmp_path)
    ww(new, "whoami", "--id")
    (program := tmp_path / "empty.wat").write_text(EMPTY)
    with NodeProcess(old, *LOOPBACK, "--data", tmp_path / "data") as old_node:
        async with client_of(old_node, tmp_path) as client:
            slow, aware, plain = [await client.jobs(name) for name in ("slow", "aware", "plain")]
            for jobs in (slow, aware, plain):
                await jobs.use(program)
            await slow.use(program, backoff="1m")
            await aware.use("from wetware.guest import job\njob.current().key")
            for jobs in (slow, aware, plain):
                await jobs.add(["a"])
            assert [done.ok async for done in plain.results()] == [True]
            assert [(await jobs.state("a")).begun for jobs in (slow, aware)] == [0, 0]
            with NodeProcess(new, *LOOPBACK, "--blobs", tmp_path / "blobs"):
                assert [done.ok async for done in slow.results()] == [True]
                assert [done.value async for done in aware.results()] == ["a"]
