"""Subclasses of the production member and log that add checks without changing their behaviour."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from wetware.raft.log import DurableLog
from wetware.raft.log.snapshots import SnapshotFile, load
from wetware.raft.node.core.member import Member

if TYPE_CHECKING:
    from collections import Counter
    from collections.abc import Sequence

    from wetware.raft.core import Entry, HardState, Snapshot
    from wetware.raft.log.durable import WriteBatch
    from wetware.raft.testing.invariants import Invariants
    from wetware.raft.testing.server import Server

__all__ = ["ObservedLog", "ObservedMember", "Promise"]

Promise = tuple[int, int, int, int]
"""The term, vote, last index and last term that a disk must have after a write."""


class ObservedLog(DurableLog):
    """A durable log whose writes are checked against Raft's safety properties.

    Attributes:
        promised: the state on disk after the last successful write.
        attempted: the state that the last write tried to reach.
    """

    node_id: int
    invariants: Invariants
    count: Counter[str]
    promised: Promise
    attempted: Promise

    def observe(self, node_id: int, invariants: Invariants, count: Counter[str]) -> Promise:
        """Start checking writes, and return the current state on disk."""
        self.node_id = node_id
        self.invariants = invariants
        self.count = count
        state, last = self.initial_state()[0], self.last_index()
        self.promised = self.attempted = (state.term, state.vote, last, self.term(last))
        return self.promised

    def prepare(
        self,
        hard_state: HardState | None = None,
        entries: Sequence[Entry] = (),
        snapshot: Snapshot | None = None,
    ) -> WriteBatch:
        """As `DurableLog.prepare`."""
        if snapshot is not None and snapshot.data:
            self.invariants.check_state_at(self.node_id, snapshot.index, snapshot.data)
        return super().prepare(hard_state, entries, snapshot)

    def prepare_snapshot(self, file: SnapshotFile) -> WriteBatch:
        """As `DurableLog.prepare_snapshot`."""
        written = load(self._fs, self._segments.log_id, file.ref)
        self.invariants.check_state_at(self.node_id, written.index, written.data)
        return super().prepare_snapshot(file)

    def flush(self, step: WriteBatch) -> None:
        """As `DurableLog.flush`."""
        _, _, last, last_term = self.promised
        if step.restores and step.snapshot is not None:
            last, last_term = step.snapshot.index, step.snapshot.term
        before = last_term
        if step.entries:
            if not step.restores:
                before = self.term(step.entries[0].index - 1)
            last, last_term = step.entries[-1].index, step.entries[-1].term
        self.attempted = (step.hard_state.term, step.hard_state.vote, last, last_term)
        super().flush(step)
        self.promised = self.attempted
        if step.snapshot is not None:
            self.count["snapshots installed" if step.restores else "snapshots taken"] += 1
        self.invariants.check_stored_entries(self.node_id, before, step.entries)


class ObservedMember(Member):
    """A member that reports membership changes to its simulated server."""

    def __init__(self, server: Server, *arguments: Any, **options: Any) -> None:
        self._server = server
        super().__init__(*arguments, **options)

    def _apply_conf_change(self, entry: Entry) -> None:
        self._server.check_commit()  # check against the membership that the commit was counted with
        before = self.conf_state
        super()._apply_conf_change(entry)
        self._server.membership_changed(entry.index, before, self.conf_state)
