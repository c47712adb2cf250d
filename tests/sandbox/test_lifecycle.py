"""The decisions for sessions that a program drives. `tests/kept` simulates those for kept sandboxes."""

import math

import pytest

from wetware.sandbox.core.lifecycle import Action, Activity, Lifecycle, Saving, State
from wetware.sandbox.core.losses import Kept, Loss, LossKind

QUIET = Activity()


def awake(saving, idle):
    life = Lifecycle(saving, idle, survives_crashes=True)
    life.woke(0.0)
    return life


def after_crash(saving, files):
    life = awake(saving, 10.0)
    life.recovered(life.loss_of("it exited", files))
    return life


def told(life):
    return [(each.kind, each.kept, each.detail) for each in life.losses.pending]


def test_session_is_idle_only_after_its_last_request():
    life = awake(Saving.NEVER, 10.0)
    action = Action.EXPIRE
    life.begin_use(1.0)
    assert (life.next_deadline(QUIET), life.next_action(500.0, QUIET)) == (math.inf, None)
    life.end_use(500.0)
    assert life.next_action(510.0, Activity(snippets=True)) is None
    assert [life.next_action(now, QUIET) for now in (509.0, 510.0)] == [None, action]
    life.failed(action, 511.0)
    assert life.next_deadline(QUIET) == 521.0


@pytest.mark.parametrize(
    ("events", "overlaps"),
    [
        ("request reply snapshot stored", False),
        ("request snapshot reply stored", True),
        ("request snapshot stored reply", True),
        ("snapshot request reply stored", True),
        ("snapshot request stored reply", True),
    ],
)
def test_session_is_saved_again_only_if_a_request_has_overlapped_its_save(events, overlaps):
    life = awake(Saving.CHECKPOINTS, math.inf)
    for now, event in enumerate(events.split()):
        match event:
            case "request":
                life.begin_use(now)
            case "reply":
                life.end_use(now)
            case "snapshot":
                save = life.begin_save(now)
            case "stored":
                life.saved(save, now)
    assert life.is_save_due(1000.0, QUIET) == overlaps


def test_files_of_an_unnamed_session_expire_and_one_loss_says_so():
    life = after_crash(Saving.NEVER, Kept.FILES)
    assert life.next_action(10.0, QUIET) is Action.EXPIRE
    life.lost_files("it was idle")
    assert (told(life), life.next_deadline(QUIET)) == ([("restart", "nothing", "it was idle")], math.inf)


@pytest.mark.parametrize("files", [Kept.FILES, None])
def test_crash_that_the_saved_state_also_shows_is_one_loss(files):
    life = after_crash(Saving.CHECKPOINTS, files)
    life.woke(1.0, [Loss(LossKind.CRASH, Kept.FILES)])
    assert (life.state, told(life)) == (State.AWAKE, [("restart", "files", "it exited")])
    life.fell_asleep()
    life.woke(2.0, [Loss(LossKind.CRASH, Kept.FILES)])  # of another program that has used the name
    assert len(told(life)) == 2
