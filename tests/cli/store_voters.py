"""Waiting until the store of a fleet can survive the loss of a node."""

import json
from functools import partial

from node_fleet import until


def wait_for_three_voters(fleet, *nodes):
    """Wait until each of these nodes reports exactly three voters, all reachable and caught up."""

    def reports_three(node):
        status = json.loads(fleet.ww("kv", "status", "--peer", node.address, "--json", code=0).stdout)
        voters = [row for row in status["nodes"] if row["role"] in ("leader", "voter")]
        is_healthy = all(row["reachable"] and not row["lag"] for row in voters)
        return is_healthy and sorted(row["role"] for row in voters) == ["leader", "voter", "voter"]

    for node in nodes:
        until(partial(reports_three, node))
