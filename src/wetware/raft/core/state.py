"""The state of one node, and the operations that all roles share: terms, timers and sending.

The invariants are in `raft`. The roles (`leader`, `candidate`, `follower`) are functions on this state.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.raft.core.confchange import ConfChangeProblem, Membership, check
from wetware.raft.core.config import Config, ReadMode
from wetware.raft.core.log import Log
from wetware.raft.core.messages import (
    EMPTY_HARD_STATE,
    NO_NODE,
    TERMLESS_TYPES,
    ConfChange,
    HardState,
    Message,
    MessageType,
    ReadState,
    Role,
    Snapshot,
    SoftState,
)
from wetware.raft.core.reads import Reads
from wetware.raft.core.tracker.tracker import Tracker

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.raft.core.storage import Storage

__all__ = ["RaftState"]

_VOTE_TYPES = frozenset(
    {MessageType.VOTE, MessageType.VOTE_RESP, MessageType.PRE_VOTE, MessageType.PRE_VOTE_RESP}
)
_TYPES_SENT_AFTER_PERSIST = frozenset(
    {MessageType.APP_RESP, MessageType.VOTE_RESP, MessageType.PRE_VOTE_RESP}
)


class RaftState:
    """The state of a Raft node; see `RawNode` for the arguments and the interface.

    Selected attributes:
        messages, after_append: outgoing messages. Those in `after_append` are held until earlier writes are
            persisted.
        now: ticks since the start.
        election_timeout: ticks without a message from the leader before campaigning, randomized for this
            term.
        transferee: the target of a leadership transfer; zero for none.
        paused_followers: followers that temporarily get no new entries.
        pending_conf_index: the log contains no membership change after this index.
        uncommitted_size: the bytes of data that this leader has accepted but not yet applied.
    """

    __slots__ = (
        "_randbelow",
        "_vote_after",
        "after_append",
        "config",
        "election_elapsed",
        "election_timeout",
        "heartbeat_elapsed",
        "id",
        "lead",
        "log",
        "messages",
        "now",
        "paused_followers",
        "pending_conf_index",
        "read_states",
        "reads",
        "role",
        "term",
        "tracker",
        "transferee",
        "uncommitted_size",
        "vote",
    )

    def __init__(self, config: Config, storage: Storage, randbelow: Callable[[int], int]) -> None:
        self.id = config.id
        self.config = config
        self._randbelow = randbelow
        self.log = Log(storage, config.max_applying_size)
        self.tracker = Tracker(config.max_inflight_messages, config.max_inflight_bytes)
        self.messages: list[Message] = []
        self.after_append: list[Message] = []
        self.read_states: list[ReadState] = []

        self.now = 0  # ticks since the start

        hard_state, conf_state = storage.initial_state()
        self.tracker.switch_membership(Membership.from_conf_state(conf_state), self.log.last_index)
        if hard_state != EMPTY_HARD_STATE:
            self.log.load(hard_state)
        self.term, self.vote = hard_state.term, hard_state.vote
        if config.applied:
            self.log.applied_to(config.applied)
        # A restarted node has forgotten its last leader, whose lease may still rely on this node not voting.
        restarted_under_lease = hard_state.term > 0 and config.read_mode is ReadMode.LEASE
        self._vote_after = config.election_tick if restarted_under_lease else 0
        self.become_follower(self.term, NO_NODE)

    # --- what it is ---------------------------------------------------------------------------------------

    def hard_state(self) -> HardState:
        """Return the hard state, which has to be stored."""
        return HardState(self.term, self.vote, self.log.committed)

    def soft_state(self) -> SoftState:
        """Return the current leader and this node's role."""
        return SoftState(self.lead, self.role)

    def promotable(self) -> bool:
        """Whether this node may campaign: it is a voter, and not in the middle of installing a snapshot."""
        progress = self.tracker.progress.get(self.id)
        return progress is not None and not progress.learner and self.log.unstable.snapshot is None

    def has_recent_leader_contact(self) -> bool:
        """Whether this node has recently heard from a leader. If so, it must refuse to vote.

        See rule 3 in `raft.py`.
        """
        config = self.config
        if not config.check_quorum:
            return False
        return (
            self.lead != NO_NODE and self.election_elapsed < config.election_tick
        ) or self.now < self._vote_after

    # --- terms and roles ----------------------------------------------------------------------------------

    def reset(self, term: int) -> None:
        """Reset the role-specific state, and move to `term` if that is a new term."""
        if self.term != term:
            self.term = term
            self.vote = NO_NODE
        self.lead = NO_NODE
        self.election_elapsed = 0
        self.heartbeat_elapsed = 0
        election_tick = self.config.election_tick
        self.election_timeout = election_tick + self._randbelow(election_tick)
        self.transferee = NO_NODE
        self.paused_followers: frozenset[int] = frozenset()
        self.tracker.reset(self.id, self.log.last_index)
        self.pending_conf_index = 0
        self.uncommitted_size = 0
        self.reads = Reads(self.id, self.config.max_pending_reads)

    def become_follower(self, term: int, lead: int) -> None:
        """Become a follower of `lead` (zero if unknown) in `term`."""
        self.reset(term)
        self.lead = lead
        self.role = Role.FOLLOWER

    # --- messages -----------------------------------------------------------------------------------------

    def send(self, message: Message) -> None:
        """Queue a message, and fill in this node's id and term.

        Vote messages already have a term, and forwarded requests carry no term.
        """
        kind = message.type
        if not message.from_:
            message.from_ = self.id
        if kind not in _VOTE_TYPES and kind not in TERMLESS_TYPES:
            message.term = self.term
        lease_promise = kind is MessageType.HEARTBEAT_RESP and self.config.read_mode is ReadMode.LEASE
        if kind in _TYPES_SENT_AFTER_PERSIST or lease_promise:
            self.after_append.append(message)
        else:
            self.messages.append(message)

    def clear_outputs(self) -> None:
        """Clear the queued messages and read states, because they were handed out in a `Ready`."""
        self.messages = []
        self.after_append = []
        self.read_states = []
        self.reads.on_heartbeats_sent()

    # --- membership ---------------------------------------------------------------------------------------

    def conf_change_problem(self, change: ConfChange, pending_index: int) -> ConfChangeProblem | None:
        """Return why a leader with this `pending_index` would reject `change`, or None if it is valid."""
        return check(self.tracker.membership, change, pending=pending_index > self.log.applied)

    def restore(self, snapshot: Snapshot) -> None:
        """Replace a follower's log with the leader's snapshot, if the snapshot is ahead of the log.

        Raises:
            ProtocolError: the membership in the snapshot contradicts itself.
        """
        log = self.log
        if snapshot.index <= log.committed:
            return
        membership = Membership.from_conf_state(snapshot.conf_state)
        if self.id not in membership.ids():
            return  # the snapshot was made before this node joined; a later one will come
        if log.matches(snapshot.index, snapshot.term):
            log.commit_to(snapshot.index)  # the log holds all entries of the snapshot, and more
            return
        log.restore(snapshot)
        self.tracker.switch_membership(membership, log.last_index)
