"""A Raft member without I/O: the consensus core and the queues around it.

Invariants:

1. Events are method calls (`tick`, `receive`, `put`, `read`, `on_write_done` …). After any of them, call
   `advance`, then collect the results: `outbound`, `next_write`, `applying` and `take_outcomes`. Nothing here
   blocks, sends, reads a clock or generates random numbers.
2. There is one write at a time: call `next_write`, perform it, then call `on_write_done`.
3. Each request has a token, which is returned exactly once with its outcome, by its deadline at the latest.
4. Storage is asynchronous (`core.ready`): a leader sends its appends while it writes them to disk.

Tests: `tests/raft/test_simulation.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from wetware.base.native import mypyc_attr
from wetware.errors import WetwareError
from wetware.raft.core import (
    APPEND_THREAD,
    APPLY_THREAD,
    FORWARDED_TYPES,
    NO_NODE,
    Message,
    MessageType,
    RawNode,
    Role,
    Snapshot,
)
from wetware.raft.core.errors import (
    DroppedError,
    OverloadedError,
    PeerNotFoundError,
    ProtocolError,
    SnapshotUnavailableError,
)
from wetware.raft.node.core.applying import ApplyMixin
from wetware.raft.node.core.codec import encode_item
from wetware.raft.node.core.commit_notifications import CommitNotifications
from wetware.raft.node.core.early_election import EarlyElection
from wetware.raft.node.core.membership_changes import MembershipChanges
from wetware.raft.node.core.outbound import Outbound
from wetware.raft.node.core.proposals import Proposals
from wetware.raft.node.core.reads import ReadQueue
from wetware.raft.node.core.snapshots import LogWrites, RestoreSnapshot, TakeSnapshot
from wetware.raft.node.core.status import MemberStatus
from wetware.raft.node.core.thrifty import ThriftyReplication
from wetware.raft.node.errors import NodeFailedError, RemovedError, StoppedError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.raft.node.core.codec import Item
    from wetware.raft.node.core.membership import Goal
    from wetware.raft.node.core.snapshots import WriteJob
    from wetware.raft.node.machine import StateMachine
    from wetware.raft.node.options import Options
    from wetware.raft.node.store import Store

__all__ = ["Member"]


class _CoreStorage:
    """The Raft core's view of the log.

    When a follower needs a snapshot, the snapshot is created on demand.
    """

    def __init__(self, store: Store, give: Callable[[], Snapshot]) -> None:
        self.initial_state = store.initial_state
        self.entries = store.entries
        self.term = store.term
        self.first_index = store.first_index
        self.last_index = store.last_index
        self.snapshot = give


@mypyc_attr(allow_interpreted_subclasses=True)
class Member(ApplyMixin):
    """A Raft member as a state machine without I/O.

    Args:
        node_id: the member's id.
        store: the log.
        machine: the state machine in its initial state.
        options: the member's settings.
        randbelow: returns a random integer in [0, n).
        randbytes: returns random bytes.
        report: called with background problems, for the operator.

    Attributes:
        core: the consensus core.
        outbound: the messages that are waiting to be sent.
        leadership: the term, its leader, and this member's role, as of the last step.
        commit_notifications: notifies followers of the commit index.
    """

    def __init__(
        self,
        node_id: int,
        store: Store,
        machine: StateMachine,
        options: Options,
        *,
        randbelow: Callable[[int], int],
        randbytes: Callable[[int], bytes],
        report: Callable[[str, BaseException | None], None],
    ) -> None:
        self.id = node_id
        self.options = options
        snapshot = store.snapshot()
        super().__init__(snapshot, machine, options, report)
        self.log = LogWrites(store, options, report)
        self.core = RawNode(
            options.config(node_id, snapshot.index), _CoreStorage(store, self._provide_snapshot), randbelow
        )
        self.proposals = Proposals(
            randbytes,
            max_results=options.max_results,
            max_waiting=options.max_waiting,
            max_bytes=options.max_waiting_bytes,
            resend_after=options.election_seconds * 2,
        )
        self.reads = ReadQueue(
            int.from_bytes(randbytes(8), "little"),
            max_waiting=options.max_waiting,
            retry_seconds=options.election_seconds * 2,
        )
        self.outbound = Outbound(options)
        self.commit_notifications = CommitNotifications(self.core)
        self._thrifty = ThriftyReplication(self.core) if options.thrifty else None
        self.changes = MembershipChanges(self.core, options, self._record_outcome, report)
        self.leadership = (self.core.term, self.core.lead, self.core.role)
        self._early_election = EarlyElection(self.core, randbelow)
        self._now = 0.0

    # --- status

    def is_leader(self) -> bool:
        """Return whether this member is the leader."""
        return self.core.role is Role.LEADER

    def status(self) -> MemberStatus:
        """Return the current status."""
        core, store = self.core, self.log.store
        return MemberStatus(
            id=self.id,
            role=core.role,
            term=core.term,
            leader=core.lead,
            committed=core.committed,
            applied=self.applied,
            last_index=store.last_index(),
            first_index=store.first_index(),
            snapshot_index=store.snapshot_index,
            voters=self.conf_state.voters,
            learners=self.conf_state.learners,
            sessions=len(self.replica.sessions),
            waiting=len(self.proposals) + len(self.reads) + len(self.changes),
        )

    def best_successor(self) -> int:
        """Return the active voter with the longest log, to transfer leadership to, or 0 if there is none."""
        progress = self.core.status().progress
        others = [one for one in self.conf_state.voters if one != self.id and one in progress]
        return max(others, key=lambda one: (progress[one].active, progress[one].match), default=NO_NODE)

    # --- requests

    def _check_not_removed(self) -> None:
        if self.removed:
            raise RemovedError("this member was removed from its group; ask another member")

    def put(self, token: Any, item: Item, deadline: float) -> None:
        """Propose an item. The outcome, an `Answer`, is later returned with `token` by `take_outcomes`.

        Raises:
            OverloadedError: too many commands are pending, or the item is too large.
            RemovedError: this node is no longer a member.
        """
        self._check_not_removed()
        self.proposals.put(token, self._encode_command(item), deadline)

    def put_session(
        self, token: Any, session: int, sequence: int, done: int, item: Item, deadline: float
    ) -> None:
        """Propose an item like `put`, but as part of a client's session."""
        self._check_not_removed()
        self.proposals.put_session(token, session, sequence, done, self._encode_command(item), deadline)

    def _encode_command(self, item: Item) -> bytes:
        allowed = self.options.max_command_size
        command = encode_item(item)
        if len(command) > allowed:
            raise OverloadedError(
                f"the key and value take {len(command)} bytes, more than max_command_size ({allowed})",
                limit="max_command_size",
                used=len(command),
                allowed=allowed,
            )
        return command

    def read(self, token: Any, deadline: float) -> None:
        """Start a linearizable read barrier.

        Once the local state is up to date, `take_outcomes` returns `token` with the outcome None.

        Raises:
            OverloadedError: too many reads are pending.
            RemovedError: this node is no longer a member.
        """
        self._check_not_removed()
        self.reads.enqueue(token, deadline)

    def request_membership_change(self, token: Any, node_id: int, goal: Goal, deadline: float) -> None:
        """Request a membership change on the leader. See `MembershipChanges.request_change`."""
        self.changes.request_change(token, node_id, goal, deadline)

    def _record_outcome(self, token: Any, result: Any) -> None:
        self._outcomes.append((token, result))

    def _complete_requests(self, tokens: list[Any], result: Any = None) -> None:
        self._outcomes += [(token, result) for token in tokens]

    # --- external events

    def tick(self, now: float, ticks: int = 1) -> None:
        """Advance the clock.

        Args:
            now: the time in seconds.
            ticks: the number of core ticks that are due; 0 while the member is paused.
        """
        self._now = now
        for _ in range(ticks):
            self.core.tick()
            self._early_election.tick()
            self.changes.tick_dead_members(self.conf_state)
            self.log.tick()
        self.commit_notifications.tick()
        self._outcomes += self.proposals.tick(now, leads=self.is_leader())
        self._outcomes += self.reads.tick(now)
        self.changes.tick(now)

    def receive(self, messages: Sequence[Message]) -> None:
        """Handle messages from a peer.

        Raises:
            OverloadedError: too many bytes are waiting for the disk. No message was handled, and the peer
                will resend them.
            ProtocolError: a message violates the protocol. The other messages were handled.
        """
        if self.log.waiting_bytes > self.options.max_waiting_bytes:
            raise OverloadedError(
                "this member's disk cannot keep up; retry later",
                limit="max_waiting_bytes",
                used=self.log.waiting_bytes,
                allowed=self.options.max_waiting_bytes,
            )
        wrong: ProtocolError | None = None
        for message in messages:
            if message.type in FORWARDED_TYPES:
                self.commit_notifications.record_request(message.from_)
            else:
                self.changes.record_contact(message.from_)
            try:
                self.core.step(message)
            except DroppedError, PeerNotFoundError:
                continue  # the sender retries dropped requests; responses from nonmembers are ignored
            except ProtocolError as error:
                wrong = wrong or error
            else:
                if message.type is MessageType.PRE_VOTE:
                    self._early_election.on_pre_vote_request(message)
        if wrong is not None:
            raise wrong

    def on_peer_disconnected(self, peer: int) -> None:
        """Handle the report that the connection to a peer was lost and could not be reestablished."""
        self._early_election.leader_lost(peer)

    def snapshot_sent(self, peer: int, *, ok: bool) -> None:
        """Report whether a snapshot reached a peer."""
        self.core.report_snapshot(peer, ok=ok)

    # --- work

    def advance(self, now: float) -> None:
        """Do all pending work that can be done without waiting."""
        self._now = now
        core = self.core
        if self.outbound.lossy:
            self._report_lost_messages()
        if self.reads.has_unsent_reads:
            self._request_read_index(now)
        self.changes.advance(self.applied)
        if self._thrifty is not None:
            self._thrifty.choose_followers_to_pause(
                now, self.conf_state, self.commit_notifications.requesters
            )
        while True:
            if self.proposals.has_staged_commands:
                self._propose(now)
            self.commit_notifications.send(now)
            if not core.has_ready():
                break
            self.take_ready()
        if self.log.is_snapshot_due(self.conf_state):
            self._applies.append(TakeSnapshot())
        if self.reads.has_confirmed_reads:
            self._complete_requests(self.reads.ready(self.applied))

    @property
    def next_deadline(self) -> float | None:
        """The time at which `advance` must be called even without an event, or None."""
        notify, late = self.commit_notifications.due, None if self._thrifty is None else self._thrifty.due
        return notify if late is None or (notify is not None and notify < late) else late

    def _report_lost_messages(self) -> None:
        lossy = self.outbound.take_peers_with_losses()
        if self.is_leader():
            for peer in lossy.intersection(self.core.status().progress):
                self.core.report_unreachable(peer)

    def _propose(self, now: float) -> None:
        while self.proposals.has_staged_commands and self.core.lead != NO_NODE and not self.removed:
            taken = self.proposals.take(self.options.max_batch_bytes, now)
            if not taken:
                return
            try:
                self.core.propose(*[data for _, data in taken])
            except DroppedError:
                self.proposals.requeue_dropped_commands(taken)
                return

    def _request_read_index(self, now: float) -> None:
        if self.core.lead == NO_NODE:
            return
        context = self.reads.take(now)
        if context is not None:
            try:
                self.core.read_index(context)
            except DroppedError:
                self.reads.requeue_dropped_request(context)

    def take_ready(self) -> None:
        """Take the core's pending `Ready`, and distribute its work to this member's queues."""
        ready = self.core.ready()
        if ready.snapshot is not None:
            self._skip_through = ready.snapshot.index
        for message in ready.messages:
            self._route(message)
        for state in ready.read_states:
            self.reads.on_read_index_response(state.context, state.index)
        if ready.soft_state is not None or ready.hard_state is not None:
            self._check_leadership()

    def _route(self, message: Message) -> None:
        to = message.to
        if to == APPEND_THREAD:
            self.log.append(message)
        elif to == APPLY_THREAD:
            self._applies.append(message)
        elif to == self.id:
            try:  # noqa: SIM105 - several times for each entry
                self.core.step(message)
            except PeerNotFoundError:
                pass  # an acknowledgement from before its own removal
        else:
            self.outbound.post(message, self.conf_state)

    def _check_leadership(self) -> None:
        core = self.core
        now = (core.term, core.lead, core.role)
        if now == self.leadership:
            return
        term, lead, role = self.leadership
        self.leadership = now
        if core.lead != NO_NODE and (term, lead) != (core.term, core.lead):
            self.proposals.leader_changed()
            self.reads.leader_changed()
        if core.role is Role.LEADER and role is not Role.LEADER:
            self.changes.on_became_leader()
        if role is Role.LEADER and core.role is not Role.LEADER:
            self.changes.on_stepped_down()

    @property
    def has_outcomes(self) -> bool:
        """Whether `take_outcomes` would return any outcomes."""
        return bool(self._outcomes)

    def take_outcomes(self) -> list[tuple[Any, Any]]:
        """Remove and return the tokens of finished requests, each with its outcome.

        The outcome of a failed request is a `WetwareError`.
        """
        outcomes, self._outcomes = self._outcomes, []
        return outcomes

    # --- the log

    def next_write(self) -> WriteJob | None:
        """Return the next write job for the log, or None.

        The caller must call the job's `run` method, and then pass the job to `on_write_done`.
        """
        return self.log.take_next_write()

    def on_write_done(self, job: WriteJob) -> bool:
        """Handle a finished log write. Return whether the member now has work to do."""
        snapshot, responses = self.log.on_write_done(job)
        if snapshot is not None:
            self._applies.append(RestoreSnapshot(snapshot))
        self._deliver(responses)
        return not job.light or bool(responses)

    def _deliver(self, responses: Sequence[Message]) -> None:
        for response in responses:
            self._route(response)

    def _provide_snapshot(self) -> Snapshot:
        snapshot = self.log.recent_snapshot(self.conf_state)
        if snapshot is None:
            raise SnapshotUnavailableError("no snapshot is available yet: one is being created")
        return snapshot

    # --- shutdown

    def _was_removed(self) -> None:
        self._end("this member was removed from its group", RemovedError)

    def stop(self) -> None:
        """Stop participating, and fail all pending requests."""
        self._end("this member has been stopped", StoppedError)

    def fail(self) -> None:
        """Stop participating because of a failure, whose cause is reported only to the operator."""
        self._end("this member has failed", NodeFailedError)

    def _end(self, reason: str, kind: Callable[[str], WetwareError]) -> None:
        error = kind(f"{reason}; ask another member")
        self._outcomes += self.proposals.fail(reason, lambda: error)
        self._complete_requests(self.reads.fail(), error)
        self.changes.fail(error)
