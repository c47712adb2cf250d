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
    join(nodes, "a", "name=anna")
    join(nodes, "b", "name=boris")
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


@pytest.mark.parametrize(
    ("name", "host", "lost"), [("anna", "host", 0), ("anna", "other", 1), ("", "host", 1)]
)
def test_node_that_returns_before_its_old_id_is_dead_is_not_lost(name, host, lost):
    join(nodes := LostNodes(), "a", f"name={name}")
    join(nodes, "b", f"name={name}", host=host)
    leave(nodes, "a")
    assert len(nodes.list()) == lost
