"""Running snippets on another node, over a client connection."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from memory_cluster import Cluster

from wetware import Limits
from wetware.errors import LocalError
from wetware.process.reasons import Exited

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


@pytest.fixture
async def there():
    async with Cluster() as cluster:
        yield (await cluster.client()).node
        assert cluster.nodes[0].ps() == []


async def test_remote_snippet_gets_inputs_and_returns_value_and_files(there):
    def double(number: int) -> int:
        return 2 * number

    result = await there.run(
        "open('out', 'w').write(input())\nawait double(x)",
        stdin="text",
        values={"x": 21},
        capabilities={"double": double},
    )
    assert (result.value, result.files, result.reason) == (42, {"out": b"text"}, Exited(0)), result.stderr


@pytest.mark.slow
async def test_limits_apply_to_a_remote_snippet(there):
    assert (await there.run("while True: pass", limits=Limits(cpu="100ms"))).reason.which == "cpu"
    result = await there.run("while True: print('x' * 9999)", limits=Limits(output="100kB"))
    assert (result.reason.which, len(result.stdout_bytes)) == ("output", 100_000)


@pytest.mark.slow
async def test_cancellation_kills_the_remote_process(there):
    running = asyncio.create_task(there.run("while True: pass"))
    while not await there.ps():  # noqa: ASYNC110 - nobody tells
        await asyncio.sleep(0.001)
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    while await there.ps():  # noqa: ASYNC110 - it is being ended, and nobody waits for that
        await asyncio.sleep(0.001)


async def test_remote_interpreter_keeps_state_after_a_timeout(there):
    async with there.interpreter() as python:
        await python.run("x = 1")
        assert (await python.run("while True: x += 1", timeout=0.2)).reason.kind == "limit"
        assert python.alive
        assert (await python.run("x > 0")).value is True


@pytest.mark.slow
async def test_modules_can_be_preloaded_for_a_run_on_a_remote_node(there):
    result = await there.run("import sys\n'decimal' in sys.modules", imports=["decimal"])
    assert result.value is True, result.stderr
    with pytest.raises(LocalError, match="nothing cannot be imported ahead"):
        await there.prepare(imports=["nothing"])


async def test_a_traceback_names_the_file_of_the_program(there, tmp_path):
    path = tmp_path / "job.py"
    path.write_text("1 / 0")
    assert 'File "job.py", line 1' in (await there.run(path)).stderr
