"""`ww cap`: the capability stores of a cluster, from the shell."""

import asyncio
import json
import os
import sys
from pathlib import Path

import pytest
from started_nodes import START, WAIT_SECONDS, started

from wetware.cli.cap import CapabilityList, CapabilityStatus, DeletedCapabilities
from wetware.cli.render import show
from wetware.client.remote import RemoteNode
from wetware.errors import WetwareError
from wetware.schema.process_capnp import BytecodeCache_Server
from wetware.services.capstore import Entry, store_of

SOURCE = Path(__file__).parent.parent.parent / "src"


class Thing(BytecodeCache_Server):
    """A capability to store."""


Thing.__abstractmethods__ = frozenset()


def test_ww_cap_formats_its_results_and_exits_with_a_code_that_depends_on_the_capability_state(capsys):
    show(CapabilityList([Entry("a", 3, "live"), Entry("b\x1b[31m", 4, "lost")]), as_json=False)
    rows = [line.split() for line in capsys.readouterr().out.splitlines()]
    assert rows[-2:] == [["a", "3", "live"], [r"b\x1b[31m", "4", "lost"]]
    show(DeletedCapabilities(["a"], ["b"]), as_json=True)
    assert json.loads(capsys.readouterr().err) == {"deleted": ["a"], "missing": ["b"]}
    assert [CapabilityStatus("a", state).exit_code for state in ("live", "lost", "silent", "missing")] == [
        0,
        1,
        1,
        127,
    ]


@pytest.fixture
def ww(tmp_path):
    """Run a `ww cap` command, and return its exit code and JSON output."""

    async def ww(*words):
        command = await asyncio.create_subprocess_exec(
            sys.executable,
            *("-c", START, "cap", *words, "--json"),
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env={
                **os.environ,
                "PYTHONPATH": str(SOURCE),
                "WW_RUNTIME": str(tmp_path / "run"),
                "WW_DATA": str(tmp_path / "data"),
                "WW_TIMEOUT": str(WAIT_SECONDS),
            },
        )
        out, errors = await command.communicate()
        return command.returncode, json.loads(out or errors.splitlines()[-1])

    return ww


@pytest.mark.slow
async def test_ls_get_and_rm_operate_on_the_selected_store(ww, tmp_path):
    async with started(tmp_path, "name=one", "name=two") as (nodes, client):
        store = store_of(client.session)
        await store.set("http/1", Thing())
        await store.set("other", Thing())
        one = ("--on", "one")
        code, listed = await ww("ls", *one)
        assert (code, [row["name"] for row in listed["capabilities"]]) == (0, ["http/1", "other"])
        assert (await ww("ls", "http/", *one))[1]["capabilities"] == [
            {"name": "http/1", "version": 1, "state": "live"}
        ]
        assert await ww("ls", "--on", "two") == (0, {"capabilities": []})
        assert await ww("get", "other", *one) == (0, {"name": "other", "state": "live"})
        assert await ww("get", "nothing", *one) == (127, {"name": "nothing", "state": "missing"})
        assert await ww("rm", "nothing", "other", *one) == (
            127,
            {"deleted": ["other"], "missing": ["nothing"]},
        )
        assert await ww("rm", "http/1", *one) == (0, {"deleted": ["http/1"], "missing": []})

        # Use the store of another node, which this client reaches through the first.
        there = (await RemoteNode(client.session).dial(nodes[1].peer)).cap_store
        await there.set("far", Thing())
        assert await ww("get", "far", "--on", "two") == (0, {"name": "far", "state": "live"})
        await nodes[1].end()
        with pytest.raises(WetwareError):
            await there.list()
