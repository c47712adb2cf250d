"""The limit `files` sets the size of a sandbox's in-memory files."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from memory_cluster import Cluster

from wetware.errors import LimitError

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]
LARGE = 40 << 20


async def test_lowered_limit_refuses_writes_and_inputs(node):
    result = await node.run("open('a', 'wb', 0).write(bytes(1001))", limits={"files": 1000})
    assert "No space left" in result.stderr
    with pytest.raises(LimitError, match="maximum 1000"):
        await node.run("1", files={"a": bytes(1001)}, limits={"files": 1000})


@ISOLATED_TOO
@pytest.mark.slow
async def test_remote_run_returns_files_up_to_a_raised_limit():
    async with Cluster() as cluster:
        node = (await cluster.client()).node
        result = await node.run(f"open('a', 'wb').truncate({LARGE})", limits={"files": "48MiB"})
    assert len(result.files["a"]) == LARGE


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["process", "shared"])
async def test_saved_session_keeps_a_raised_limit_and_its_files(node, isolation):
    async with node.interpreter(limits={"files": "48MiB"}, isolation=isolation) as session:
        assert len((await session.run(f"open('a', 'wb').truncate({LARGE})")).files["a"]) == LARGE
        saved = await session.save()
    async with node.interpreter(start=str(saved), isolation=isolation) as session:
        result = await session.run("import os, shutil; [os.path.getsize('a'), shutil.disk_usage('/').total]")
        assert result.value == [LARGE, 48 << 20]


async def test_python_writes_to_the_standard_devices(node):
    result = await node.run(
        "open('/dev/stdout', 'wb', 0).write(b'out'); open('/dev/fd/2', 'ab', 0).write(b'err')"
    )
    assert (result.stdout, result.stderr) == ("out", "err")
