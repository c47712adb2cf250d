"""Which nodes count as lost."""

from types import SimpleNamespace

import pytest

from wetware.cluster.core import lost_nodes
from wetware.cluster.core.lost_nodes import LostNode, LostNodes
from wetware.cluster.core.messages import Left


def join(nodes, peer, *meta, host="host"):
    nodes.on_heartbeat(SimpleNamespace(peer=SimpleNamespace(text=peer), meta=meta, host=host))


def leave(nodes, peer, why="dead"):
    nodes.on_left(Left(SimpleNamespace(text=peer), why), 7.0)


@pytest.mark.parametrize("why", ["dead", "expired", "left"])
def test_node_is_lost_until_it_returns_unless_it_has_stopped(why):
    join(nodes := LostNodes(), "a", "name=anna")
    leave(nodes, "a", why)
    assert nodes.list() == ([] if why == "left" else [LostNode("a", "anna", "host", 7.0)])
    join(nodes, "a")
    assert nodes.list() == []


def test_only_a_new_node_with_the_same_name_and_host_replaces_a_lost_one():
    nodes = LostNodes()
    for peer in "ab":
        join(nodes, peer, "name=anna")
    leave(nodes, "a")
    join(nodes, "b", "name=anna", "gpu=yes")
    join(nodes, "c", "name=anna", host="other")
    assert [each.peer for each in nodes.list()] == ["a"]
    join(nodes, "d", "name=anna")
    assert nodes.list() == []


def test_oldest_lost_node_is_forgotten_beyond_the_limit(monkeypatch):
    monkeypatch.setattr(lost_nodes, "MAX_LOST_NODES", 2)
    nodes = LostNodes()
    for peer in "abc":
        join(nodes, peer)
        leave(nodes, peer)
    assert [each.peer for each in nodes.list()] == ["b", "c"]
