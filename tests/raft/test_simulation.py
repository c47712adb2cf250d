"""Seeded fault simulations of whole groups: safety at each step, liveness and linearizability at the end.

A failure prints its seed, the last events, and the command that reproduces it.
"""

import os
import re
import subprocess
import sys
from collections import Counter
from functools import partial

import pytest

from wetware.raft.core import RawNode, ReadState, candidate, quorum
from wetware.raft.core.log import Log
from wetware.raft.core.quorum import Vote
from wetware.raft.log import DurableLog
from wetware.raft.node.core.member import Member
from wetware.raft.node.core.reads import ReadQueue
from wetware.raft.node.core.replica import Replica
from wetware.raft.node.core.snapshots import LogWrites
from wetware.raft.sessions import Sessions
from wetware.raft.testing import Options, Simulation, SimulationFailure, disk, simulate
from wetware.raft.testing.__main__ import main

pytestmark = pytest.mark.search

MET = [
    "elections",
    "entries committed",
    "operations",
    "reads",
    "sessions expired",
    "snapshots taken",
    "snapshots installed",
    "membership changes",
    "joint memberships",
    "goals reached",
    "kills",
    "power failures",
    "crashes while writing",
    "torn tails cut",
    "failed disks",
    "damaged logs refused",
    "messages lost",
    "messages cut",
    "transfer",
    "pause",
    "drift",
    "part_one_way",
    "campaign",
    "forget_leader",
    "requests refused: OverloadedError",
]


@pytest.mark.slow
def test_simulations_with_40_seeds_pass_and_inject_every_kind_of_fault():
    """Every kind of fault must occur, or the seeds would prove nothing."""
    total = Counter()
    for seed in range(40):
        total += simulate(seed, 3000).count
    assert {what for what in MET if not total[what]} == set(), total


@pytest.mark.nightly
@pytest.mark.seeds(range(1000, 3000, 50))
def test_simulation_passes_with_many_seeds(first):
    for seed in range(first, first + 50):
        simulate(seed, 3000)


@pytest.mark.nightly
@pytest.mark.seeds(range(5000, 5020))
def test_simulation_passes_with_30000_steps(seed):
    simulate(seed, 30_000)


@pytest.mark.slow
def test_same_seed_gives_the_same_run():
    first = [simulate(seed, 1000) for seed in range(5)]
    assert [simulate(seed, 1000) for seed in range(5)] == first
    assert len({result.trace for result in first}) == 5


@pytest.mark.slow
def test_same_seed_gives_the_same_simulation_trace_in_another_process():
    """Nothing depends on hash seeds, addresses, or earlier runs."""
    program = (
        "from wetware.raft.testing import simulate; print([simulate(seed, 800).trace for seed in (3, 4)])"
    )
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(path for path in sys.path if path)}
    seen = {
        subprocess.run(
            [sys.executable, "-c", program],
            env={**environment, "PYTHONHASHSEED": hash_seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for hash_seed in ("1", "2")
    }
    assert seen == {f"{[simulate(seed, 800).trace for seed in (3, 4)]}\n"}


def test_simulation_can_be_configured_to_run_five_voters():
    result = Simulation(1, 1500, options=Options(voters=5, calm=5000)).run()
    assert result.count["operations"] > 20


def test_command_line_runs_seeds_and_prints_the_trace(capsys):
    assert main(["--seed", "3", "--steps", "300", "--tell"]) == 0
    told = capsys.readouterr().out
    assert f"trace {simulate(3, 300).trace}" in told
    assert "HEARTBEAT" in told
    assert main(["--seed", "3", "--steps", "300", "--count", "2"]) == 0
    assert "2 seeds, 0 failures" in capsys.readouterr().out


# --- the simulation detects injected bugs ---


def forget_syncs(monkeypatch):
    monkeypatch.setattr(disk._SimulatedFile, "sync", lambda self: None)


def forget_votes(monkeypatch):
    prepare = DurableLog.prepare

    def without_vote(self, hard_state=None, entries=(), snapshot=None):
        return prepare(self, hard_state and hard_state._replace(vote=0), entries, snapshot)

    monkeypatch.setattr(DurableLog, "prepare", without_vote)


def read_at_once(monkeypatch):
    def read_index(self, context):
        self._raft.read_states.append(ReadState(self.applied, context))

    monkeypatch.setattr(RawNode, "read_index", read_index)


def execute_again(monkeypatch):
    original = Sessions.record

    def record(self, execute, result, *, ok=True):
        answer = original(self, execute, result, ok=ok)
        self._table[execute.session].results.clear()
        return answer

    monkeypatch.setattr(Sessions, "record", record)


def forget_sessions_in_snapshots(monkeypatch):
    restore = Replica.restore

    def without(self, data):
        yield from restore(self, data)
        self.sessions.restore(Sessions().snapshot())

    monkeypatch.setattr(Replica, "restore", without)


def count_half_as_majority(monkeypatch):
    def generous(voters, index_of):
        reached = sorted(map(index_of, voters))
        return reached[len(reached) // 2] if reached else quorum.MAX_INDEX

    monkeypatch.setattr(quorum, "majority_index", generous)


def match_anything(monkeypatch):
    matches = Log.matches
    monkeypatch.setattr(
        Log, "matches", lambda self, index, term: matches(self, index, term) or index <= self.last_index
    )


def vote_for_anyone(monkeypatch):
    monkeypatch.setattr(Log, "is_up_to_date", lambda self, index, term: True)


def lead_before_the_own_vote_is_stored(monkeypatch):
    def count(raft, message):
        raft.tracker.record_vote(message.from_, granted=not message.reject)
        if raft.tracker.tally() is Vote.WON and raft.id not in raft.tracker.votes:
            candidate.leader.become_leader(raft)
        else:
            original(raft, message)

    original = candidate._count_vote
    monkeypatch.setattr(candidate, "_count_vote", count)


def acknowledge_before_the_write(monkeypatch):
    append = LogWrites.append

    def init(self, *arguments, **options):
        original(self, *arguments, **options)
        self.log.append = partial(acknowledge, self)

    def acknowledge(member, message):
        for response in message.responses:
            if response.to != member.id:
                member._route(response)
        message.responses = [one for one in message.responses if one.to == member.id]
        append(member.log, message)

    original = Member.__init__
    monkeypatch.setattr(Member, "__init__", init)


def answer_reads_before_their_index_is_applied(monkeypatch):
    ready = ReadQueue.ready
    monkeypatch.setattr(ReadQueue, "ready", lambda self, applied: ready(self, 1 << 60))


FAULTS = [
    (forget_syncs, "durability|write-ahead|damage|storage has lost"),
    (forget_votes, "durability|write-ahead|election safety"),
    (read_at_once, "linearizability"),
    (execute_again, "linearizability|state-machine safety"),
    (forget_sessions_in_snapshots, "state-machine safety|linearizability|told Answer"),
    (count_half_as_majority, "quorum durability|leader completeness|state-machine safety"),
    (match_anything, "log matching|state-machine safety|quorum durability"),
    (vote_for_anyone, "leader completeness|committed entry|state-machine safety"),
    (lead_before_the_own_vote_is_stored, "write-ahead|election safety|log matching"),
    (acknowledge_before_the_write, "write-ahead|quorum durability"),
    (answer_reads_before_their_index_is_applied, "linearizability"),
]
# Slow disks and a fast network, for bugs that random options would need many seeds to find.
HASTE = {lead_before_the_own_vote_is_stored: Options(async_share=1.0, calm=300, delay=(1, 5))}


# The quick suite covers this in `test_own_vote.py`.
RARE = {lead_before_the_own_vote_is_stored}
# Compiled modules call these functions directly, so they cannot be patched.
REPLACED = {
    read_at_once,
    execute_again,
    forget_sessions_in_snapshots,
    count_half_as_majority,
    match_anything,
    vote_for_anyone,
    lead_before_the_own_vote_is_stored,
    acknowledge_before_the_write,
    answer_reads_before_their_index_is_applied,
}
CASES = [
    pytest.param(
        fault,
        finding,
        id=fault.__name__,
        marks=[pytest.mark.nightly] * (fault in RARE) + [pytest.mark.interpreted] * (fault in REPLACED),
    )
    for fault, finding in FAULTS
]


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "finding"), CASES)
def test_injected_bug_is_detected(monkeypatch, fault, finding):
    fault(monkeypatch)
    failure = first_failure(HASTE.get(fault))
    assert re.search(finding, str(failure).splitlines()[0]), failure
    assert f"python -m wetware.raft.testing --seed {failure.seed} --steps 3000" in str(failure)


def first_failure(options):
    for seed in range(300):
        try:
            Simulation(seed, 3000, options=options).run()
        except SimulationFailure as failure:
            return failure
    return pytest.fail("300 seeds did not find it")


@pytest.mark.slow
def test_command_line_reports_the_failing_seed(monkeypatch, capsys):
    monkeypatch.setattr(disk._SimulatedFile, "sync", lambda self: None)
    assert main(["--seed", "0", "--count", "5"]) == 1
    told = capsys.readouterr().out
    assert re.search(r"seed \d fails at step \d+", told)
    assert "what happened last" in told
