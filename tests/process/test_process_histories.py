"""Generated histories that compare the process table with a naive model (process_model.py) at each step.

A seed determines a history. WW_SEED=N plays and prints that one; WW_HISTORIES=N sets how many are played.
"""

import os
import random
from collections import Counter

import pytest
from process_model import INIT, Model
from process_transcript import Transcript

from wetware.errors import ClosedError, InternalError, LimitError, WetwareError
from wetware.process import instructions as do
from wetware.process import reasons, stimuli
from wetware.process.errors import EndingError, InitError
from wetware.process.states import TRANSITIONS
from wetware.process.table import ProcessTable

pytestmark = pytest.mark.search

HISTORIES = int(os.environ.get("WW_HISTORIES", "700"))
PEERS = ("far", "away", "beyond")
CAUSES = (
    ("killed", None),
    ("limit", "memory", 70.0, 64.0),
    ("limit", "deadline", None, None),
    ("trapped", "unreachable"),
    ("exited", 0),
    ("exited", 7),
)
FAR_CAUSES = (
    ("killed", None),
    ("node-lost", "b"),
    ("linked", "other", "far", False),
    ("linked", "other", "far", True),
    ("linked", 2, 3, False),
)

TO_REASON = {
    "exited": reasons.Exited,
    "killed": reasons.Killed,
    "shutdown": reasons.Shutdown,
    "linked": reasons.Linked,
    "limit": reasons.Limit,
    "trapped": reasons.Trapped,
    "node-lost": reasons.NodeLost,
}
FIELDS = {
    "exited": ("code",),
    "killed": ("by",),
    "shutdown": (),
    "linked": ("origin", "via", "lost"),
    "limit": ("which", "used", "allowed"),
    "trapped": ("message",),
    "node-lost": ("node",),
}
TO_TUPLE = {
    do.Start: lambda i: ("start", i.entry.what),
    do.Stop: lambda i: ("stop", i.entry.what, flat(i.reason)),
    do.Release: lambda i: ("release", i.entry.what),
    do.Suspend: lambda i: ("suspend", i.entry.what),
    do.Continue: lambda i: ("continue", i.entry.what),
    do.DeliverPause: lambda i: ("ask pause", i.entry.what),
    do.DeliverResume: lambda i: ("ask resume", i.entry.what),
    do.AnswerWait: lambda i: ("answer", i.token, flat(i.reason)),
    do.NotifyMonitor: lambda i: ("notify", i.token, flat(i.reason)),
    do.NotifyForeignLink: lambda i: ("tell", i.entry.what, i.peer, flat(i.reason)),
}


def flat(reason):
    return None if reason is None else (reason.kind, *(getattr(reason, name) for name in FIELDS[reason.kind]))


def refusal(error):
    for kind, name in (
        (EndingError, "ending"),
        (InitError, "init"),
        (InternalError, "internal"),
        (ClosedError, "closed"),
    ):
        if isinstance(error, kind):
            return name
    assert isinstance(error, LimitError)
    assert error.used >= error.allowed
    return error.limit


class History:
    """One run of both tables, with an engine that confirms pending instructions in any order."""

    def __init__(self, seed, transitions, recorded=256):
        self.random = random.Random(seed)
        limits = {
            "max_processes": self.random.choice((3, 16, 16)),
            "max_children": self.random.choice((1, 3, 16, 16)),
            "max_links": self.random.choice((1, 2, 16, 16)),
            "max_monitors": self.random.choice((1, 3, 9)),
            "max_waits": self.random.choice((1, 3)),
        }
        self.table = ProcessTable(**limits, recorded=recorded)
        self.model = Model(**limits)
        self.entries = []
        self.owed = []
        self.tokens = 0
        self.expected = set()
        self.told = Counter()
        self.transitions = transitions
        self.states = {}
        self.trail = [f"limits {limits}"]
        if self.random.random() < 0.1:
            pid = self.random.choice((2**32 - 1, 2**32 - 2, 2**32 - 4))
            self.table._next_pid = self.model.next_pid = pid

    # --- one step of both tables ---

    def step(self, name, *args):
        self.trail.append(f"{name} {args}")
        expected = self.model.step(name, *args)
        refused = None
        try:
            answer = self.table.handle(self.stimulus(name, args))
        except WetwareError as error:
            refused = error
        if refused is not None or isinstance(expected, set):
            self.trail.append(f"  refused: {refused}")
            assert isinstance(expected, set), f"refused ({refused}), expected {expected}"
            assert refused is not None, f"not refused, expected one of {expected}"
            assert refusal(refused) in expected, f"refused ({refused}), expected one of {expected}"
            return False
        if name == "spawn" and answer:
            self.entries.append(answer[0].entry)
        answer = [TO_TUPLE[type(i)](i) for i in answer]
        self.trail += [f"  {i}" for i in answer]
        assert answer == expected
        for instruction in answer:
            if instruction[0] in ("start", "stop", "release"):
                self.owed.append(instruction[:2])
            elif instruction[0] in ("answer", "notify"):
                self.told[instruction[1]] += 1
        for number, entry in enumerate(self.entries):
            before = self.states.get(number)
            if before != entry.state:
                self.transitions.add((before, entry.state))
                self.states[number] = entry.state
        return True

    def stimulus(self, name, args):
        match name, args:
            case "spawn", (ppid, by, link_to, monitors, max_children, below):
                number = len(self.model.processes) - 1  # the model's new process, if the spawn succeeded
                return stimuli.Spawn(
                    *(ppid, 0.0, number, self.entry(by), self.entry(link_to), monitors, max_children),
                    parent=self.entry(below),
                )
            case "started", (n,):
                return stimuli.Started(self.entry(n))
            case "stopped", (n, why):
                return stimuli.Stopped(self.entry(n), self.reason(why))
            case "released", (n,):
                return stimuli.Released(self.entry(n))
            case "kill", (n, why, by):
                return stimuli.Kill(self.entry(n), self.reason(why), self.entry(by))
            case "shutdown", ():
                return stimuli.ShutdownAll()
            case "pause", (n, force, by):
                return stimuli.Pause(self.entry(n), force, self.entry(by))
            case "resume", (n, by):
                return stimuli.Resume(self.entry(n), self.entry(by))
            case "registered", (n, present):
                return stimuli.HandlerRegistered(self.entry(n), present)
            case "link", (a, b, by):
                return stimuli.Link(self.entry(a), self.entry(b), self.entry(by))
            case "unlink", (a, b, by):
                return stimuli.Unlink(self.entry(a), self.entry(b), self.entry(by))
            case "link_far", (n, peer, by):
                return stimuli.LinkForeign(self.entry(n), peer, self.entry(by))
            case "unlink_far", (n, peer, by):
                return stimuli.UnlinkForeign(self.entry(n), peer, self.entry(by))
            case "far_ended", (peer, why):
                return stimuli.ForeignEnded(peer, self.reason(why))
            case "wait", (n, token):
                return stimuli.Wait(self.entry(n), token)
            case "monitor", (n, token):
                return stimuli.Monitor(self.entry(n), token)
            case "cancel_wait", (n, token):
                return stimuli.CancelWait(self.entry(n), token)
            case "cancel_monitor", (n, token):
                return stimuli.CancelMonitor(self.entry(n), token)
        raise AssertionError(name)

    def entry(self, number):
        if number is None:
            return None
        return self.table.init if number == INIT else self.entries[number]

    @staticmethod
    def reason(why):
        return TO_REASON[why[0]](*why[1:])

    # --- choosing ------------------------------------------------------------------------------------

    def some(self):
        """Choose a process, usually a live one."""
        for _ in range(2):
            number = self.random.randrange(len(self.entries))
            if self.entries[number].live:
                break
        return number

    def some_or_init(self):
        return INIT if self.random.random() < 0.02 else self.some()

    def asker(self):
        return self.some() if self.random.random() < 0.25 else None

    def token(self):
        self.tokens += 1
        return self.tokens

    def spawn(self):
        rnd, ppid, by, link_to, max_children, below = self.random, 1, None, None, None, None
        if self.entries:
            ppid = rnd.choice((0, 1, 99, *[self.entries[self.some()].pid for _ in range(8)]))
            by = self.asker()
            if rnd.random() < 0.2:
                link_to = self.some_or_init()
            if rnd.random() < 0.2:
                below = self.some_or_init()
        if rnd.random() < 0.2:
            max_children = rnd.randrange(3)
        monitors = tuple(self.token() for _ in range(rnd.choice((0, 0, 0, 0, 0, 1, 1, 2, 4))))
        if self.step("spawn", ppid, by, link_to, monitors, max_children, below):
            self.expected.update(monitors)

    def confirm(self):
        if not self.owed:
            return
        kind, number = self.owed.pop(self.random.randrange(len(self.owed)))
        entry = self.entries[number]
        if kind == "release":
            self.step("released", number)
        elif entry.reason is None:  # otherwise the fiber exited before this start or stop
            if kind == "start":
                self.step("started", number)
            else:
                self.owed = [owed for owed in self.owed if owed != ("start", number)]
                self.step("stopped", number, self.random.choice(CAUSES))

    def exits(self):
        number = self.some()
        if self.entries[number].live:
            self.owed = [owed for owed in self.owed if owed != ("start", number)]
            self.step("stopped", number, self.random.choice(CAUSES))

    def kill(self):
        self.step("kill", self.some_or_init(), self.random.choice(CAUSES[:4]), self.asker())

    def pause(self):
        self.step("pause", self.some_or_init(), self.random.random() < 0.4, self.asker())

    def resume(self):
        self.step("resume", self.some_or_init(), self.asker())

    def handler(self):
        self.step("registered", self.some(), self.random.random() < 0.7)

    def link(self):
        self.step("link", self.some_or_init(), self.some_or_init(), self.asker())

    def unlink(self):
        self.step("unlink", self.some_or_init(), self.some_or_init(), self.asker())

    def link_far(self):
        self.step("link_far", self.some_or_init(), self.random.choice(PEERS), self.asker())

    def unlink_far(self):
        self.step("unlink_far", self.some(), self.random.choice(PEERS), self.asker())

    def far_ended(self):
        self.step("far_ended", self.random.choice(PEERS), self.random.choice(FAR_CAUSES))

    def watch(self):
        number, token, kind = self.some_or_init(), self.token(), self.random.choice(("wait", "monitor"))
        if self.step(kind, number, token):
            self.expected.add(token)
            if self.random.random() < 0.1 and not self.told[token]:
                assert not self.step(kind, number, token)  # a token is never registered twice at once
            if self.random.random() < 0.2:
                self.step(f"cancel_{kind}", number, token)
                if not self.told[token]:
                    self.expected.discard(token)

    def nonsense(self):
        """Send a stimulus that a broken engine might send. The model decides whether it is invalid."""
        number = self.some()
        name = self.random.choice(("started", "stopped", "released"))
        state = self.entries[number]
        legal = {
            "started": state.state == "starting" or (state.state == "ending" and state.reason is None),
            "stopped": state.reason is None,
            "released": state.state == "ending" and state.reason is not None,
        }[name]
        if not legal:
            args = (number, ("exited", 9)) if name == "stopped" else (number,)
            assert not self.step(name, *args)

    def shutdown(self):
        self.step("shutdown")

    WEIGHTS = {  # noqa: RUF012 - a constant, stood here since it names the methods above
        confirm: 40,
        spawn: 22,
        exits: 2,
        kill: 3,
        pause: 7,
        resume: 4,
        handler: 7,
        link: 12,
        unlink: 3,
        link_far: 5,
        unlink_far: 2,
        far_ended: 1,
        watch: 12,
        nonsense: 3,
        shutdown: 0.3,
    }

    # --- whole histories ---

    def compare(self):
        rows = self.table.snapshot(lambda _entry: "alive")
        assert [
            (r.pid, r.ppid, r.state, flat(r.reason), r.suspended, r.what) for r in rows
        ] == self.model.listing()
        assert [(t.depth, t.row.what) for t in self.table.tree()] == self.model.tree()
        assert len(self.table) == len(rows)

    def run(self, wind_up=True):
        self.spawn()
        steps = self.random.randrange(10, 150)
        for action in self.random.choices([*self.WEIGHTS], [*self.WEIGHTS.values()], k=steps):
            if self.entries:
                action(self)
            else:
                self.spawn()
            if self.random.random() < 0.1:
                self.compare()
        if wind_up:
            self.wind_up()

    def wind_up(self):
        """End all processes in a random way, and check that none is left and every watcher was notified."""
        way = self.random.choice(("shutdown", "all", "roots"))
        if way == "shutdown":
            self.step("shutdown")
        else:
            ends = list(range(len(self.entries)))
            if way == "roots":  # their descendants must end automatically
                ends = [child.what for child in (self.table.init.children or {}).values()]
            for number in self.random.sample(ends, len(ends)):
                self.step("kill", number, ("killed", None), None)
        while self.owed:
            self.confirm()
        self.compare()
        assert len(self.table) == 0
        assert list(self.table) == []
        assert not self.table.init.children
        assert self.table.links.peers == {}
        for entry in self.entries:
            assert entry.state == "exited"
            assert entry.reason is not None
            held = (entry.parent, entry.children, entry.links, entry.foreign, entry.waits, entry.monitors)
            assert not any(held), f"{entry} holds {held}"
        assert self.told == Counter(dict.fromkeys(self.expected, 1)), "each is told exactly once"


def play(seed, transitions):
    history = History(seed, transitions)
    try:
        history.run()
    except BaseException:
        print(f"history {seed} (replay with WW_SEED={seed}):", *history.trail, sep="\n  ")
        raise
    return history


@pytest.mark.slow
def test_table_matches_the_model_on_random_histories():
    transitions = set()
    if "WW_SEED" in os.environ:
        print(*play(int(os.environ["WW_SEED"]), transitions).trail, sep="\n  ")
        return
    for seed in range(HISTORIES):
        play(seed, transitions)
    assert transitions == {(way.source, way.target) for way in TRANSITIONS}


def test_same_seed_replays_the_same_history():
    assert play(7, set()).trail == play(7, set()).trail


@pytest.mark.slow
def test_replaying_a_recorded_history_reproduces_the_process_table():
    """With all stimuli recorded, the transcript reproduces the same table."""
    for seed in range(300):
        history = History(seed, set(), recorded=100_000)
        history.run(wind_up=False)
        transcript = history.table.transcript()
        player = Transcript()
        refused = [line for line in player.play(transcript.splitlines()) if "Error: " in line]
        assert shown(player.table) == shown(history.table), transcript
        assert all(line.startswith("InternalError") for line in refused), "what is refused is a comment"


@pytest.mark.slow
def test_most_process_transcripts_can_be_replayed_even_if_their_beginning_is_missing():
    """With only the last stimuli recorded, nearly every transcript can still be played to its end."""
    played = 0
    for seed in range(300):
        history = History(seed, set(), recorded=20)
        history.run(wind_up=False)
        lines = history.table.transcript().splitlines()
        assert len([line for line in lines if "next-pid" not in line]) <= 100, "it is bounded"
        try:
            Transcript().play(lines)
        except KeyError:  # a process that was refused in the replay
            continue
        played += 1
    assert played > 290


def shown(table):
    return [row[:6] for row in table.snapshot()], [(row.depth, row.row.pid) for row in table.tree()]


@pytest.mark.soak
@pytest.mark.seeds(range(1_000_000, 1_100_000, 2500))
def test_table_matches_the_model_on_100000_histories(first):
    for seed in range(first, first + 2500):
        play(seed, set())
