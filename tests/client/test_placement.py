"""Choosing nodes for processes."""

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from wetware.errors import LocalError
from wetware.pool.core.placement import (
    Candidate,
    Condition,
    NoNodeError,
    here,
    least_loaded,
    matching,
    spread,
)

NODES = [
    Candidate("12D3KooWb", "bert", 11, ("ww.load=0.5", "gpu=yes", "disk=big")),
    Candidate("12D3KooWa", "anna", 10, ("ww.load=1.5", "gpu=yes")),
    Candidate("12D3KooWc", "carl", 12, ("ww.load=0.25",)),
]


def names(nodes):
    return [node.host for node in nodes]


def test_only_nodes_that_match_every_placement_condition_are_selected():
    assert names(matching(NODES, [])) == ["anna", "bert", "carl"]
    assert names(matching(NODES, ["gpu=yes"])) == ["anna", "bert"]
    assert names(matching(NODES, ["gpu=yes", "disk=b*"])) == ["bert"]
    assert names(matching(NODES, ["host=an*"])) == ["anna"]
    assert names(matching(NODES, [Condition("server", "000000000000000c")])) == ["carl"]
    assert names(matching(NODES, ["peer=12D3KooWb"])) == ["bert"]


def test_placement_raises_an_error_if_no_node_matches():
    with pytest.raises(NoNodeError, match="none of the 2 remaining candidates has disk=small"):
        matching(NODES, ["gpu=yes", "disk=small"])
    with pytest.raises(NoNodeError):
        matching([], [])
    for choose in (lambda: least_loaded([]), lambda: spread([], 3)):
        with pytest.raises(NoNodeError, match="no nodes"):
            choose()
    for text in ("gpu", "=yes", ""):
        with pytest.raises(LocalError, match="invalid condition"):
            matching(NODES, [text])


def test_node_is_selected_by_a_unique_peer_id_suffix():
    assert here(NODES, "12D3KooWa").host == "anna"
    assert here(NODES, "Wa").host == "anna"
    for wrong in ("", "zz", "12D3KooW"):
        with pytest.raises(NoNodeError):
            here(NODES, wrong)
    with pytest.raises(NoNodeError, match="2 nodes are"):
        here([Candidate("xx1"), Candidate("yy1")], "1")


def test_choice_of_the_least_loaded_node_takes_pending_placements_into_account():
    assert least_loaded(NODES).host == "carl"
    assert least_loaded(NODES, {"12D3KooWc": 1}).host == "bert"


def test_placement_prefers_nodes_that_have_the_data():
    assert least_loaded(NODES, missing={"12D3KooWc": 1.0, "12D3KooWb": 0.5, "12D3KooWa": 0.0}).host == "bert"
    assert least_loaded(NODES, missing={"12D3KooWc": 1.0, "12D3KooWb": 1.0}).host == "carl"
    same = [Candidate(name) for name in "abc"]
    far = {"a": 1.0, "b": 1.0, "c": 0.0}
    assert [node.peer for node in spread(same, 4, missing=far)] == ["c", "a", "b", "c"]


def test_unknown_load_counts_as_average():
    unknown = [Candidate("z"), Candidate("y", meta=("ww.load=nan", "ww.load=-1", "ww.load=1e9"))]
    assert [node.load for node in unknown] == [None, None]
    assert least_loaded(unknown).peer == "y"
    # counts as the average load, and sorts first
    assert least_loaded([*unknown, NODES[1]]).peer == "12D3KooWa"
    assert least_loaded([*unknown, NODES[0], NODES[1]]).host == "bert"


def test_placement_is_deterministic():
    same = [Candidate(name) for name in "cab"]
    assert [least_loaded(order).peer for order in (same, same[::-1])] == ["a", "a"]
    assert [node.peer for node in spread(same, 4)] == ["a", "b", "c", "a"]


def test_spreading_processes_takes_earlier_placements_into_account():
    assert names(spread(NODES, 4)) == ["carl", "bert", "anna", "carl"]
    assert names(spread(NODES, 3, {"12D3KooWc": 5, "12D3KooWb": 1})) == ["anna", "bert", "anna"]
    assert spread(NODES, 0) == []
    with pytest.raises(LocalError):
        spread(NODES, -1)


@pytest.mark.slow
@given(st.integers(1, 9), st.integers(0, 50), st.lists(st.integers(0, 8), max_size=9))
def test_spreading_gives_each_node_nearly_the_same_number_of_processes(count, things, loads):
    nodes = [Candidate(f"n{number}", meta=(f"ww.load={load}",)) for number, load in enumerate(loads)]
    nodes += [Candidate(f"m{number}") for number in range(count)]
    chosen = Counter(node.peer for node in spread(nodes, things))
    numbers = [chosen[node.peer] for node in nodes]
    assert sum(numbers) == things
    assert max(numbers) - min(numbers) <= 1


def test_node_that_declines_work_matches_only_if_it_is_named():
    nodes = [NODES[0], Candidate("12D3KooWd", "dora", 13, ("ww.work=no", "gpu=yes", "name=laptop"))]
    for where in [], ["gpu=yes"], ["host=*"]:
        assert names(matching(nodes, where)) == ["bert"]
    for name in "peer=12D3KooWd", "host=dora", "name=laptop":
        assert names(matching(nodes, ["gpu=yes", name])) == ["dora"]
    with pytest.raises(NoNodeError, match="declines work"):
        matching(nodes[1:], [])
