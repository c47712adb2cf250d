"""An old node and a current node share a store, and each runs the work submitted through the other."""

import asyncio
import contextlib
import json

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from versions import (
    LOOPBACK,
    ROOT,
    WORK_FORMATS,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    run_program,
)

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]


@pytest.mark.parametrize("version", WORK_FORMATS)
@pytest.mark.parametrize(("entry", "keeper"), [("old", "new"), ("new", "old")])
async def test_both_versions_run_jobs_and_resume_each_others_functions(version, entry, keeper, tmp_path):
    """Work is submitted through `entry`; `keeper` holds the store, and finishes alone."""
    envs = {"old": environment(checkout_or_skip(version), tmp_path), "new": environment(ROOT, tmp_path)}
    with contextlib.ExitStack() as stack:

        def start(name, *words):
            (tmp_path / name).mkdir()
            (tmp_path / name / "name").write_text(name)
            volumes = ["--volume", f"here={tmp_path / name}"]
            return stack.enter_context(NodeProcess(envs[name], *LOOPBACK, *volumes, *words))

        staying = start(keeper, "--data", tmp_path / "data")
        leaving = start(entry, "--blobs", tmp_path / "blobs")
        leaving.event("joined", peer=staying.peer)
        arguments = [leaving.address, tmp_path / "old", tmp_path / "new"]
        output = await asyncio.to_thread(run_program, envs[entry], "mixed_work.py", *arguments)
        assert {tuple(value) for value in json.loads(output)} == {("old", "sesame"), ("new", "sesame")}
        assert leaving.stop() == 0

        async with client_of(staying, tmp_path) as client:
            names = [state.name async for state in client.functions.states()]
            for name in names:
                await client.functions.answer(f"{name}/1", "go")
            results = [await client.functions.wait(name) for name in names]
        assert all(result.ok for result in results), results
        assert {tuple(result.value) for result in results} == {("old", "go", keeper), ("new", "go", keeper)}
