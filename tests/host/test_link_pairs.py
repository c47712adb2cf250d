"""The state machine for links between two nodes, checked with transcripts and random concurrent histories."""

from itertools import pairwise

import pytest
from two_link_nodes import TwoNodes

from wetware.errors import InternalError
from wetware.host.core.link_pairs import (
    CompleteRequest,
    CreateLink,
    KillLinkedProcess,
    LinkCoordinator,
    RemoveLink,
    RemoveLocalLinkEnd,
)

PAIRS = [(one, two) for one in ("O1", "O2") for two in ("N1", "N2")]
WRONG = ValueError("no room")


# --- transcripts ---
def linked():
    pairs = LinkCoordinator()
    pairs.request("ab", "before", linked=True)
    pairs.on_step_done("ab")
    return pairs


def test_link_request_creates_the_link_and_unlink_request_removes_both_of_its_ends():
    pairs = LinkCoordinator()
    assert pairs.request("ab", 1, linked=True) == [CreateLink("ab", 1)]
    assert pairs.on_step_done("ab") == [CompleteRequest(1)]
    assert len(pairs) == 1
    assert pairs.request("ab", 2, linked=False) == [RemoveLink("ab")]
    assert pairs.on_step_done("ab") == [RemoveLocalLinkEnd("ab"), CompleteRequest(2)]
    assert len(pairs) == 0


def test_request_that_would_not_change_the_link_is_answered_immediately():
    pairs = linked()
    assert pairs.request("ab", 1, linked=True) == [CompleteRequest(1)]
    assert LinkCoordinator().request("ab", 1, linked=False) == [CompleteRequest(1)]


def test_requests_are_processed_in_order():
    pairs = LinkCoordinator()
    assert pairs.request("ab", 1, linked=True) == [CreateLink("ab", 1)]
    assert pairs.request("ab", 2, linked=False) == []
    assert pairs.request("ab", 3, linked=False) == []
    assert pairs.request("ab", 4, linked=True) == []
    assert pairs.request("cd", 5, linked=True) == [CreateLink("cd", 5)]  # other pairs are not blocked
    assert pairs.on_step_done("ab") == [CompleteRequest(1), RemoveLink("ab")]
    assert pairs.on_step_done("ab") == [
        RemoveLocalLinkEnd("ab"),
        CompleteRequest(2),
        CompleteRequest(3),
        CreateLink("ab", 4),
    ]
    assert pairs.on_step_done("ab") == [CompleteRequest(4)]


def test_refused_link_leaves_no_state():
    pairs = LinkCoordinator()
    pairs.request("ab", 1, linked=True)
    pairs.request("ab", 2, linked=True)
    assert pairs.on_step_refused("ab", WRONG) == [
        RemoveLocalLinkEnd("ab"),
        CompleteRequest(1, WRONG),
        CreateLink("ab", 2),
    ]
    assert pairs.on_step_refused("ab", WRONG) == [RemoveLocalLinkEnd("ab"), CompleteRequest(2, WRONG)]
    assert len(pairs) == 0


def test_two_processes_stay_linked_if_the_request_to_unlink_them_is_refused():
    pairs = linked()
    assert pairs.request("ab", 1, linked=False) == [RemoveLink("ab")]
    assert pairs.on_step_refused("ab", WRONG) == [CompleteRequest(1, WRONG)]
    assert pairs.request("ab", 2, linked=False) == [RemoveLink("ab")]


def test_connection_loss_during_a_link_request_removes_the_link_state():
    """For a link request this is not an error: it acts like a link to an ended process."""
    pairs = LinkCoordinator()
    pairs.request("ab", 1, linked=True)
    assert pairs.on_connection_lost("ab", WRONG) == [KillLinkedProcess("ab"), CompleteRequest(1)]
    pairs = linked()
    pairs.request("ab", 1, linked=False)
    assert pairs.on_connection_lost("ab", WRONG) == [KillLinkedProcess("ab"), CompleteRequest(1, WRONG)]
    assert len(pairs) == 0


def test_process_exit_removes_the_link_state():
    pairs = linked()
    pairs.on_local_link_end_removed("ab")
    assert len(pairs) == 0
    pairs.on_local_link_end_removed("ab")  # unknown pair: no effect
    pairs = linked()
    assert pairs.request("ab", 1, linked=False) == [RemoveLink("ab")]
    pairs.on_local_link_end_removed("ab")
    assert pairs.on_step_done("ab") == [RemoveLocalLinkEnd("ab"), CompleteRequest(1)]
    assert len(pairs) == 0
    pairs.request("ab", 1, linked=True)
    pairs.on_local_link_end_removed("ab")  # during a join
    assert pairs.on_step_done("ab", stands=False) == [CompleteRequest(1)]
    assert len(pairs) == 0


def test_link_creation_in_progress_is_completed_even_if_every_caller_withdraws_its_request():
    pairs = LinkCoordinator()
    pairs.request("ab", 1, linked=True)
    pairs.request("ab", 2, linked=False)
    pairs.cancel_request("ab", 1)
    pairs.cancel_request("ab", 2)
    pairs.cancel_request("cd", 3)
    assert pairs.on_step_done("ab") == [CompleteRequest(1)]
    assert pairs.request("ab", 4, linked=True) == [CompleteRequest(4)]


def test_completing_a_link_operation_that_was_never_started_is_an_internal_error():
    for pairs in (LinkCoordinator(), linked()):
        with pytest.raises(InternalError, match="no step is in progress"):
            pairs.on_step_done("ab")


# --- two nodes ---
def play(seed, *, ends=0.0, cuts=0.0, refusals=0.0, give_up=0.0):
    """Make random requests at both nodes, interleaved with faults, and then run until quiescent."""
    world = TwoNodes(seed, refusals=refusals)
    rng = world.rng
    for _ in range(rng.randrange(10, 60)):
        for _ in range(rng.choice([0, 0, 1, 1, 2, 5, 30])):
            world.next()
        if rng.random() < ends:
            world.kill(rng.choice(list(world.state)))
        elif rng.random() < cuts and world.connections:
            world.cut(rng.choice(world.connections))
        elif rng.random() < give_up and world.asked:
            world.give_up(rng.choice(world.asked[-4:]))
        else:
            world.ask(rng.choice("ON"), rng.choice(PAIRS[: rng.choice([1, 4])]), linked=rng.random() < 0.6)
    while world.next():
        pass
    return world


def agree(world):
    """Assert that each link has both halves or none, matches the last request, and leaks no state."""
    at_o, at_n = world.halves["O"].keys(), world.halves["N"].keys()
    assert at_o == at_n
    assert all(world.state[name] == "live" for pair in at_o for name in pair)
    for pair, linked in world.fate.items():
        if linked:
            assert pair in at_o or [world.state[name] for name in pair] == ["ended"] * 2
        elif linked is not None:
            assert pair not in at_o
    assert len(world.core) == len(at_o) == len(world.watches["O"]) == len(world.watches["N"])
    assert all(asked.known is not None for asked in world.asked)
    return at_o


SEEDS = 400
"""One seed takes about a millisecond."""


@pytest.mark.slow
def test_both_nodes_agree_on_every_link():
    for seed in range(SEEDS):
        agree(play(seed, ends=0.03, cuts=0.05, refusals=0.05, give_up=0.1))
    for seed in range(SEEDS):
        agree(play(seed, cuts=0.02, give_up=0.1))


@pytest.mark.slow
def test_requests_take_effect_in_causal_order():
    """Without exits, a request that was acknowledged before another was made takes effect first."""
    for seed in range(SEEDS):
        world = play(seed, refusals=0.05, give_up=0.1)
        halves = agree(world)
        for pair in PAIRS:
            done = sorted(
                (asked for asked in world.asked if asked.pair == pair and asked.done),
                key=lambda asked: asked.done,
            )
            assert (pair in halves) == bool(done and done[-1].linked)
            for one, two in pairwise(done):
                assert not two.known or not two.known < one.begun
