"""A variable in `env` takes effect, or its caller learns that it does not."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from old_guest import AS_IF_OLD

from wetware import Node

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]

READ_AND_CHANGE = "[os.environ['MODE'], os.environ.update(MODE='own')][0]"


async def test_old_named_session_gets_changed_variables_and_keeps_its_own_changes(tmp_path):
    async with Node(blob_dir=tmp_path) as node:
        async with node.interpreter(keep="ada", env={"MODE": "a", "SAME": "1"}) as python:
            await python.run(f"{AS_IF_OLD}{READ_AND_CHANGE}")
        for given, expected, notice in ("a", "own", ": MODE."), ("a", "own", ""), ("b", "b", ""):
            async with node.interpreter(keep="ada", env={"MODE": given, "SAME": "1", "NEW": "2"}) as python:
                result = await python.run(f"assert os.environ['NEW'] == '2'; {READ_AND_CHANGE}")
                assert (result.value, result.stdout, python.notice[-7:]) == (expected, "", notice)


async def test_old_kept_sandbox_gets_the_changed_variables_of_its_template(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"env": {"MODE": "a"}}
        box = await new_sandbox(await sandboxes_of(cluster), AS_IF_OLD)
        await box.run(READ_AND_CHANGE)
        for given, expected, notice in ("a", "own", ": MODE."), ("b", "b", ""):
            await box.pause()
            cluster.templates[""] = {"env": {"MODE": given}}
            assert ((await box.run(READ_AND_CHANGE)).value, box.notice[-7:]) == (expected, notice)
