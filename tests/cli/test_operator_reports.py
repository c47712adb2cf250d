"""What `ww kv status`, `ww doctor` and the tables of work tell an operator, given the nodes' responses."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from wetware.admin.kv_status import read_status
from wetware.admin.nodes import NodeRow
from wetware.cli.account import Report
from wetware.cli.cluster.checks import CLUSTER_CHECKS
from wetware.cli.kv import members
from wetware.cli.kv.members import StatusResult
from wetware.cli.results import Table
from wetware.cli.work import listing
from wetware.errors import BrokenError, RemoteError
from wetware.kv.operations import Operations


async def status_of(*rows):
    empty = {"peer": "p", "name": "anna", "problems": [], "vote": ""}
    empty |= dict.fromkeys(("lag", "revision", "keys", "bytes", "member"), 0)
    answer = SimpleNamespace(store="s", problems=[], nodes=[SimpleNamespace(**empty | row) for row in rows])
    return await read_status(Mock(capability=Mock(status=AsyncMock(return_value=answer))))


async def shown(member, **known):
    """Return the cells of a replica whose `Member` capability comes from `member`, and the warnings."""
    neighbours = Mock(member=member, replicas=lambda: {"p": Mock(store="s", member=1)})
    neighbours.replica_connector = lambda _: AsyncMock()
    row, _ = await Operations(Mock(), neighbours)._query("p")
    status = await status_of(row | known)
    return StatusResult("s", status.nodes, ()).output_blocks()[0].rows[0][2:], status.problems


@pytest.mark.parametrize("count", [3, 4])
def test_removal_that_leaves_two_voters_warns(monkeypatch, capsys, count):
    rows = ({"name": f"n{n}", "member": n + 1, "role": "voter", "reachable": True} for n in range(count))
    monkeypatch.setattr(members, "read_status", AsyncMock(return_value=asyncio.run(status_of(*rows))))
    monkeypatch.setattr(members, "cluster_query", MagicMock())
    monkeypatch.setattr("wetware.kv.store_of", lambda _: AsyncMock())
    members.remove.callback(node="n0")
    assert ("needs both" in capsys.readouterr().err) == (count == 3)


async def test_member_that_refuses_is_not_called_a_spare():
    cells, [warning] = await shown(AsyncMock(side_effect=RemoteError("not listed")))
    assert cells[:2] == ("unknown", "refused")
    assert 'grant = "all"' in warning


@pytest.mark.parametrize(("reachable", "state"), [(1, "wrong"), (2, "ok")])
@pytest.mark.parametrize("sees_status", [True, False])
async def test_doctor_says_that_services_stop_without_a_quorum(reachable, state, sees_status):
    health = AsyncMock()
    health.work_overview.return_value = {"rows": [], "totals": {"services": 1}, "counts": {}}
    health.kv_store_status.return_value = await status_of(
        *({"role": "voter", "reachable": number < reachable} for number in range(3))
    )
    if not sees_status:
        health.kv_store_status.side_effect = RemoteError("not granted")
        health.check_work_is_readable.side_effect = BrokenError("no quorum") if reachable == 1 else None
    found, text, _ = await CLUSTER_CHECKS["work"](health)
    assert (found, "services have stopped" in text) == (state, state == "wrong")


async def test_tables_show_unique_node_names_but_keep_keys_and_json(monkeypatch):
    a, b, c = (f"12D3KooW{letter * 44}" for letter in "abc")
    nodes = [
        NodeRow(peer, 1, "h", meta=(f"name={name}",)) for peer, name in {a: "anna", b: "x", c: "x"}.items()
    ]
    monkeypatch.setattr(listing, "_visible_nodes", AsyncMock(return_value=nodes))
    table = Table("t", ("key", "process"), [(a, f"2@{a}"), (b, f"2@{b}")])
    result = await listing.with_node_names(None, Report([table], {"node": a}))
    assert result.output_blocks()[0].rows == [[a, "2@anna"], [b, f"2@{b}"]]
    assert result.to_json() == {"node": a}
