"""A supervision tree with a service as its root, on nodes that are killed."""

import json
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import WAIT_SECONDS
from store_voters import wait_for_three_voters
from waiting import block_until

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(8 * WAIT_SECONDS)]

TREE = Path(__file__).parents[1] / "guests" / "py" / "supervision_tree.py"


def complete_tree(fleet):
    """Return the processes, root first, if they are exactly one whole tree."""
    found = json.loads(fleet.ww("ps", "--json").stdout or "{}").get("processes", [])
    found.sort(key=lambda each: each["child"] or "")
    if [each["child"] for each in found] != [None, "leaf", "leaf", "leaf", "left", "middle", "right"]:
        return None
    parents = {each["remote_parent"] or f"{each['ppid']}@{each['node']}" for each in found[1:]}
    return found if parents <= {each["process"] for each in found} else None


@pytest.mark.nightly
@pytest.mark.parametrize("victim", ["root", "branch"])
def test_tree_survives_the_loss_of_a_node_and_leaves_no_orphans(fleet, tmp_path, victim):
    local = "--no-multicast", "--listen", "127.0.0.1:0"
    fleet.meet([fleet.start(*local, "--data", str(tmp_path / name)) for name in "abc"])
    fleet.ww("service", "run", "tree", "--grant", "cluster", TREE, code=0)
    wait_for_three_voters(fleet, fleet.nodes[0])
    root, *others = block_until(lambda: complete_tree(fleet))
    far = next(each for each in reversed(others) if each["node"] != root["node"])
    lost = (root if victim == "root" else far)["node"]
    next(node for node in fleet.nodes if node.peer == lost).kill()
    after = block_until(lambda: complete_tree(fleet))
    if victim == "root":
        assert not {each["process"] for each in after} & {each["process"] for each in others}
    else:
        assert after[0]["process"] == root["process"]
        assert [each["restarts"] for each in after if each["child"] == far["child"]] == [1]
