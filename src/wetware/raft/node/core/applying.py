"""The part of a member that applies entries, snapshots and membership changes.

Invariants:

1. Only one run of `apply_pending` is active at a time. It runs concurrently with writes to the log.
2. A snapshot from the leader supersedes pending entries. From the moment that the core hands it out, entries
   up to its index are skipped, including membership changes.
3. A state machine error for an entry fails only that entry's proposer (`replica`). If the state machine
   cannot be restored, this member stops, and the others continue.

Tests: `tests/raft/test_simulation.py`.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any

from wetware.base.native import mypyc_attr
from wetware.errors import InternalError
from wetware.raft.core import ConfChange, Entry, EntryType, Message
from wetware.raft.core.messages import ENTRY_OVERHEAD_BYTES
from wetware.raft.node.core.membership import is_member
from wetware.raft.node.core.replica import Replica
from wetware.raft.node.core.snapshots import RestoreSnapshot, TakeSnapshot
from wetware.raft.sessions import Answer

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator, Sequence

    from wetware.raft.core import ConfState, RawNode, Snapshot
    from wetware.raft.node.core.membership_changes import MembershipChanges
    from wetware.raft.node.core.proposals import Proposals
    from wetware.raft.node.core.snapshots import LogWrites
    from wetware.raft.node.machine import StateMachine
    from wetware.raft.node.options import Options

__all__ = ["ApplyMixin"]


@mypyc_attr(allow_interpreted_subclasses=True)
class ApplyMixin:
    """The part of `Member` that applies committed entries to the state machine.

    `Member` supplies the declared attributes and implements the abstract methods.

    Args:
        snapshot: the log's snapshot, from which the state machine is restored first.
        machine: the state machine in its initial state.
        options: the member's settings.
        report: called with background problems, for the operator.

    Attributes:
        applied: the last index that the state machine has applied.
        conf_state: the membership at that index.
        removed: whether this member was removed from the group.
        replica: the state machine with its client sessions.
    """

    id: int
    core: RawNode
    log: LogWrites
    proposals: Proposals
    changes: MembershipChanges

    def __init__(
        self,
        snapshot: Snapshot,
        machine: StateMachine,
        options: Options,
        report: Callable[[str, BaseException | None], None],
    ) -> None:
        self._report = report
        self.applied = snapshot.index
        self.conf_state: ConfState = snapshot.conf_state
        self.removed = False
        self.replica = Replica(
            machine,
            max_sessions=options.max_sessions,
            max_results=options.max_results,
            report=lambda index, error: report(f"the state machine failed at entry {index}", error),
        )
        self._skip_through = snapshot.index
        self._applies: deque[Message | RestoreSnapshot | TakeSnapshot] = deque([RestoreSnapshot(snapshot)])
        self._outcomes: list[tuple[Any, Any]] = []

    def take_ready(self) -> None:
        """Take the Raft core's pending `Ready`, and handle the work that it contains."""
        raise NotImplementedError

    def _deliver(self, responses: Sequence[Message]) -> None:
        raise NotImplementedError

    def _was_removed(self) -> None:
        raise NotImplementedError

    @property
    def has_work_to_apply(self) -> bool:
        """Whether the state machine has pending work for `apply_pending` to run."""
        return bool(self._applies)

    def apply_pending(self) -> Generator[Awaitable[Any], Any, None]:
        """Run the state machine's pending work, yielding awaitables for the caller to await."""
        while self._applies:
            job = self._applies.popleft()
            if isinstance(job, RestoreSnapshot):
                yield from self.replica.restore(job.snapshot.data)
                self.applied = job.snapshot.index
                self._on_membership_applied(job.snapshot.conf_state)
                self.proposals.leader_changed()
            elif isinstance(job, TakeSnapshot):
                try:
                    pieces = yield from self.replica.snapshot()
                except (Exception, SystemExit) as error:  # noqa: BLE001 - user code; the log is just compacted later
                    self._report("the state machine could not be saved", error)
                    self.log.on_snapshot_failed()
                else:
                    self.log.start_snapshot(self.applied, self.conf_state, pieces)
            else:
                yield from self._apply_entries(job.entries)
                self._deliver(job.responses)

    def _apply_entries(self, entries: Sequence[Entry]) -> Generator[Awaitable[Any], Any, None]:
        for entry in entries:
            if entry.type is not EntryType.NORMAL and self.core.has_ready():
                self.take_ready()  # it may contain a snapshot that supersedes this change (invariant 2)
            if entry.index <= self.applied or entry.index <= self._skip_through:
                continue
            if entry.index != self.applied + 1:
                raise InternalError(f"entry {entry.index} cannot be applied directly after {self.applied}")
            if entry.type is not EntryType.NORMAL:
                self._apply_conf_change(entry)
            elif entry.data:
                answer = self.replica.apply(entry.index, entry.data)
                if not isinstance(answer, Answer):
                    answer = yield from self.replica.finish(answer)
                self.applied = entry.index
                self._outcomes += self.proposals.on_entry_applied(answer)
            else:
                self.applied = entry.index
            self.log.record_applied_bytes(len(entry.data) + ENTRY_OVERHEAD_BYTES)

    def _apply_conf_change(self, entry: Entry) -> None:
        self.applied = entry.index
        self._on_membership_applied(self.core.apply_conf_change(ConfChange.decode(entry.data)))

    def _on_membership_applied(self, state: ConfState) -> None:
        was = is_member(self.conf_state, self.id)
        self.conf_state = state
        self.changes.on_membership_applied(state)
        if is_member(state, self.id):
            self.removed = False
        elif was:
            self.removed = True
            self._was_removed()
