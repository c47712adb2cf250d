"""Waits until a key-value store can survive the loss of a node."""

import asyncio
import json

from node_fleet import WAIT_SECONDS
from waiting import block_until

from wetware.admin.kv_status import read_status


def has_three_voters(rows, revision=0, max_lag=0):
    """Return whether status rows show exactly three voters: reachable, caught up, and with a leader."""
    voters = [row for row in rows if row["role"] in ("leader", "voter")]
    if sorted(row["role"] for row in voters) != ["leader", "voter", "voter"]:
        return False
    return all(row["reachable"] and row["lag"] <= max_lag and row["revision"] >= revision for row in voters)


def wait_for_three_voters(fleet, node, max_lag=0, **options):
    """Wait until a node of a fleet reports three voters. `options` are passed to `Fleet.ww`."""

    def reports_three():
        done = fleet.ww("kv", "status", "--peer", node.address, "--json", code=0, **options)
        return has_three_voters(json.loads(done.stdout)["nodes"], max_lag=max_lag)

    block_until(reports_three)


async def until_three_vote(store, revision=0, max_lag=0):
    """Wait until a store reports three voters that have reached this revision."""
    async with asyncio.timeout(WAIT_SECONDS):
        while not has_three_voters((await read_status(store)).nodes, revision, max_lag):  # noqa: ASYNC110 - no event
            await asyncio.sleep(0.05)
