"""The child process that builds the Python interpreter for guests."""

import asyncio
import gc
import os
import sys

import pytest

from wetware.errors import BrokenError, LimitError
from wetware.wasm.python import runner

CAP = 60


@pytest.fixture
def builder(tmp_path, monkeypatch):
    """Provide a builder that records its pid, and then blocks or runs a given script."""

    def make(what="exec sleep 1000"):
        path = tmp_path / "python"
        path.write_text(
            f"#!/bin/sh\necho $$ > {tmp_path}/started\nmv {tmp_path}/started {tmp_path}/pid\n{what}\n"
        )
        path.chmod(0o700)
        monkeypatch.setattr(sys, "executable", str(path))
        return tmp_path

    return make


def gone(pid):
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    return False


@pytest.mark.slow
@pytest.mark.parametrize("turns", [*range(8), 30, 100])
async def test_cancelling_at_any_moment_leaves_no_resources_behind(builder, turns):
    """This includes repeated cancellation while the child is starting."""
    folder = builder()
    task = asyncio.create_task(runner._run_builder(folder, folder / "out"))
    for _ in range(turns):
        await asyncio.sleep(0)
    async with asyncio.timeout(CAP):
        while not task.done():
            task.cancel()
            await asyncio.sleep(0)
    assert task.cancelled()
    gc.collect()  # leaked resources warn when they are collected
    if (folder / "pid").exists():
        assert gone(int((folder / "pid").read_text()))


async def test_cancellation_kills_a_running_builder(builder):
    folder = builder()
    task = asyncio.create_task(runner._run_builder(folder, folder / "out"))
    async with asyncio.timeout(CAP):
        while not (folder / "pid").exists():  # noqa: ASYNC110 - another process writes it
            await asyncio.sleep(0.001)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
    assert gone(int((folder / "pid").read_text()))


async def test_builder_failure_includes_its_output(builder):
    folder = builder("echo no such world >&2; exit 3")
    with pytest.raises(BrokenError, match="failed with exit code 3: no such world"):
        await runner._run_builder(folder, folder / "out")


async def test_builder_start_failure_is_reported(builder, monkeypatch):
    folder = builder()
    monkeypatch.setattr(sys, "executable", str(folder / "missing-python"))
    with pytest.raises(BrokenError, match="could not be started"):
        await runner._run_builder(folder, folder / "out")


async def test_builder_with_endless_output_is_killed(builder, monkeypatch):
    folder = builder("head -c 100000 /dev/zero > large; exec sleep 1000")
    monkeypatch.setattr(runner, "MAX_BUILD_DISK_BYTES", 50_000)
    monkeypatch.setattr(runner, "_SIZE_POLL_SECONDS", 0.001)
    with pytest.raises(LimitError, match=r"has written \d+ bytes; 50000 are allowed"):
        await runner._run_builder(folder, folder / "out")
    assert gone(int((folder / "pid").read_text()))
