"""A client takes the names and handles that guests and the command line take."""

import pytest
from guests_fixtures import PYTHON_GUESTS

import wetware
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

SOURCE = """
from wetware.guest import connect
async with connect() as host:
    await host.cap_store.get("a")
    print("found")
    await host.cap_store.delete("a")
"""


async def test_node_is_found_by_name_and_takes_a_restricted_store(tmp_path):
    where = {"ns": "named", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with (
        wetware.Node() as node,
        wetware.Cluster(node, meta=["name=bert"], **where),
        wetware.connect(timeout=250, **where) as client,
    ):
        with pytest.raises(LocalError, match="no node is called 'anna'"):
            await client.at("anna")
        there = await client.at("bert")
        await there.cap_store.set("a", wetware.exported(lambda: 1))
        result = await there.run(SOURCE, cap_store=there.cap_store.read_only(), timeout=250)
        assert (result.stdout, result.ok) == ("found\n", False), result.stderr
