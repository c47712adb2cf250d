"""Supervisor decisions, checked with transcripts and random histories."""

import os
import random
import sys
from pathlib import Path

import pytest
from supervision_transcript import replay

from wetware.errors import InternalError, LocalError
from wetware.pool.core.supervision import (
    Backoff,
    GaveUp,
    StartChild,
    StopChild,
    Supervision,
    SupervisionFinished,
)

TRANSCRIPTS = sorted((Path(__file__).parent / "transcripts").glob("*.txt"))


@pytest.mark.parametrize("path", TRANSCRIPTS, ids=lambda path: path.stem)
def test_replaying_each_supervision_transcript_gives_its_recorded_output(path):
    now = replay(path)
    if os.environ.get("WW_REWRITE"):
        path.write_text(now)
    assert now == path.read_text()


def test_recorded_transcripts_exist():
    assert len(TRANSCRIPTS) == 7


def test_invalid_settings_and_events_are_rejected():
    for wrong in (
        lambda: Supervision({}, strategy="all-for-nothing"),
        lambda: Supervision({"a": "sometimes"}),
        lambda: Supervision({}, intensity=-1),
        lambda: Supervision({}, period=0),
        lambda: Supervision({}, period="soon"),
        lambda: Backoff(first=2, most=1),
    ):
        with pytest.raises(LocalError):
            wrong()
    core = Supervision({"a": "permanent"})
    with pytest.raises(InternalError):
        core.ended("a", 0, normal=True, why="")


def test_restart_delay_doubles_up_to_the_maximum():
    backoff = Backoff(first=1, most=100)
    assert [backoff.delay(n) for n in (0, 1, 2, 3, 8, 9, 10, 10_000)] == [0, 0, 1, 2, 64, 100, 100, 100]


class Life:
    """Children that start and exit at random, and the invariants that hold at every step."""

    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.names = [f"c{number}" for number in range(rng.randrange(6))]
        self.kinds = {name: rng.choice(["permanent", "transient", "temporary"]) for name in self.names}
        self.strategy = rng.choice(["one-for-one", "one-for-all", "rest-for-one"])
        self.intensity = rng.choice([0, 2, 1000])
        self.core = Supervision(
            self.kinds, strategy=self.strategy, intensity=self.intensity, backoff=Backoff(0.5, 2, 5)
        )
        self.state = dict.fromkeys(self.names, "down")
        self.never_again = set()
        self.stopping = self.end = None
        self.closed = False
        self.now = 0.0

    def do(self, instructions):
        for instruction in instructions:
            assert self.end is None, "nothing comes after the end"
            match instruction:
                case StartChild(name):
                    assert self.state[name] == "down", "never two of one"
                    assert self.stopping is None, "nothing starts while something stops"
                    assert name not in self.never_again
                    assert not self.closed
                    self.state[name] = "starting"
                case StopChild(name):
                    assert self.state[name] in ("starting", "up")
                    assert self.stopping is None, "one is stopped after the other"
                    self.stopping = name
                case SupervisionFinished() | GaveUp():
                    assert set(self.state.values()) <= {"down"}
                    self.end = instruction

    def step(self):
        alive = [name for name, state in self.state.items() if state != "down"]
        choices = ["end"] * bool(alive) + ["up"] * 2 * ("starting" in self.state.values()) + ["time"]
        match self.rng.choice(choices):
            case "end":
                self.died(self.rng.choice(alive))
            case "up":
                name = self.rng.choice([n for n, state in self.state.items() if state == "starting"])
                self.state[name] = "up"
                self.do(self.core.started(name, self.now))
            case "time":
                wakes = self.core.next_deadline
                self.now = max(self.now, wakes if wakes is not None else self.now + self.rng.random())
                self.do(self.core.advance(self.now))

    def died(self, name):
        normal = self.rng.random() < 0.5
        asked = name == self.stopping
        if asked:
            self.stopping = None
        self.state[name] = "down"
        kind = self.kinds[name]
        if not asked and (kind == "temporary" or (kind == "transient" and normal)):
            self.never_again.add(name)
        self.do(self.core.ended(name, self.now, normal=normal, why="died"))


@pytest.mark.seeds(range(200), quick=20)
def test_random_histories_satisfy_supervision_invariants(seed):
    life = Life(seed)
    life.do(life.core.begin(0.0))
    for _ in range(life.rng.randrange(200)):
        if life.end is not None:
            break
        life.step()
    if life.end is None:
        # Without further faults, the supervisor settles with all required children running.
        for _ in range(1000):
            if life.end is not None:
                break
            starting = [name for name, state in life.state.items() if state == "starting"]
            if life.stopping is not None:
                life.died(life.stopping)
            elif starting:
                life.state[starting[0]] = "up"
                life.do(life.core.started(starting[0], life.now))
            elif (wakes := life.core.next_deadline) is not None:
                life.now = max(life.now, wakes)
                life.do(life.core.advance(life.now))
            else:
                break
        if life.end is None:
            for name in life.names:
                running = life.state[name] == "up"
                assert running or name in life.never_again or life.kinds[name] == "temporary"
    if life.end is None:
        life.do(life.core.stop(life.now))
        life.closed = True
        while life.stopping is not None:
            life.died(life.stopping)
    assert life.end is not None
    assert isinstance(life.end, SupervisionFinished) or life.intensity < 1000


def calls(work):
    """Return the number of function calls that `work` makes."""
    count = 0

    def see(_frame, event, _arg):
        nonlocal count
        count += event in ("call", "c_call")

    before = sys.getprofile()
    sys.setprofile(see)
    try:
        work()
    finally:
        sys.setprofile(before)
    return count


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["one-for-one", "one-for-all", "rest-for-one"])
def test_cost_of_supervision_grows_linearly_with_the_number_of_children(strategy):
    """Starting and stopping ten times as many children takes about ten times as many calls."""

    def life(number):
        core = Supervision({f"c{at}": "permanent" for at in range(number)}, strategy=strategy)
        out = core.begin(0.0)
        while out:
            out = [more for start in out for more in core.started(start.name, 0.0)]
        assert core.all_running
        (stop,) = core.stop(1.0)
        while isinstance(stop, StopChild):
            (stop,) = core.ended(stop.name, 1.0, normal=False, why="killed")
        assert stop == SupervisionFinished()

    assert calls(lambda: life(2000)) < 15 * calls(lambda: life(200))
