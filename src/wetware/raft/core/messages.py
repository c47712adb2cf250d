"""The core's data types: entries, messages, hard state, snapshots and membership.

Invariants:

1. Records carry no behaviour beyond their own encoding; nothing here knows a role or a rule of Raft.
2. All but `Message` are immutable and may be shared freely between log, messages and storage. A `Message` has
   one owner at a time: the core writes to it only until it leaves in a `Ready`, and never to one that was
   passed to `step`.
3. Node ids are positive integers below 2**64 - 2. Zero means "no node", and the two highest are the local
   storage threads.
4. Zero in `term`, `index` and `commit` means "not set"; the log begins at index 1 and terms begin at 1.

Sources: Ongaro, "Consensus: Bridging Theory and Practice" (2014), figure 3.1 (the two calls), 4.3 (joint
membership), 5.1 (snapshots), 6.4 (reads), 3.10 (leadership transfer), 9.6 (pre-vote). The numbers of the
message and entry types are those of etcd's raft, so that its transcripts and ours are comparable.

Tested by test_core_quorum (the encoding of changes) in tests/raft/.
"""

from __future__ import annotations

import enum
import struct
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from wetware.base.native import mypyc_attr
from wetware.raft.core.errors import ConfChangeError, ProtocolError

__all__ = [
    "APPEND_THREAD",
    "APPLY_THREAD",
    "EMPTY_CONF_STATE",
    "EMPTY_HARD_STATE",
    "ENTRY_OVERHEAD_BYTES",
    "FORWARDED_TYPES",
    "LOCAL_TYPES",
    "NO_NODE",
    "RESPONSE_TYPES",
    "TERMLESS_TYPES",
    "Change",
    "ChangeType",
    "ConfChange",
    "ConfState",
    "Entry",
    "EntryType",
    "HardState",
    "Message",
    "MessageType",
    "ReadState",
    "Role",
    "Snapshot",
    "SoftState",
    "Transition",
    "entries_size",
    "entries_within_size",
    "is_local_target",
    "payload_size",
]

NO_NODE: Final = 0
APPEND_THREAD = 2**64 - 1
"""The address of the local thread that writes the log (only with `Config.async_storage_writes`)."""
APPLY_THREAD = 2**64 - 2
"""The address of the local thread that applies entries (only with `Config.async_storage_writes`)."""

ENTRY_OVERHEAD_BYTES: Final = 24
"""The bytes that are added to each entry's data size when message, in-flight and apply limits are checked."""


def is_local_target(node_id: int) -> bool:
    """Return whether `node_id` is the address of a local storage thread."""
    return node_id >= APPLY_THREAD


class Role(enum.IntEnum):
    """The role of a node in its current term.

    See the Raft thesis, section 3.3, and section 9.6 for the pre-candidate role.
    """

    FOLLOWER = 0
    CANDIDATE = 1
    LEADER = 2
    PRE_CANDIDATE = 3


class EntryType(enum.IntEnum):
    """The kind of an entry's data."""

    NORMAL = 0
    CONF_CHANGE = 1
    CONF_CHANGE_V2 = 2


class Entry(NamedTuple):
    """An entry of the Raft log.

    `term` and `index` are zero in a proposal until a leader assigns them. An entry without data is either a
    new leader's first entry, or (as a `CONF_CHANGE_V2`) the request to leave a joint membership.
    """

    term: int = 0
    index: int = 0  # type: ignore[assignment]  # the field's word matters more than tuple.index
    type: EntryType = EntryType.NORMAL
    data: bytes = b""


def entries_size(entries: Sequence[Entry]) -> int:
    """Return the size of `entries` in bytes, as counted against message, in-flight and apply limits."""
    return payload_size(entries) + ENTRY_OVERHEAD_BYTES * len(entries)


def payload_size(entries: Sequence[Entry]) -> int:
    """Return the size of the entries' data in bytes, as counted against the limit on uncommitted data."""
    return sum([len(entry[3]) for entry in entries])


def entries_within_size(entries: Sequence[Entry], max_size: int) -> Sequence[Entry]:
    """Return the longest prefix of `entries` within `max_size` bytes, but at least one entry."""
    size = 0
    for count, entry in enumerate(entries):
        size += len(entry.data) + ENTRY_OVERHEAD_BYTES
        if size > max_size and count:
            return entries[:count]
    return entries


class ConfState(NamedTuple):
    """The members of a group at one index of the log, as sorted ids.

    `voters_outgoing` is empty unless the membership is joint (thesis 4.3). In a joint membership, a decision
    needs a majority of both `voters` and `voters_outgoing`. `learners_next` lists the outgoing voters that
    become learners when the joint membership ends. With `auto_leave`, the leader ends the joint membership
    automatically.
    """

    voters: tuple[int, ...] = ()
    voters_outgoing: tuple[int, ...] = ()
    learners: tuple[int, ...] = ()
    learners_next: tuple[int, ...] = ()
    auto_leave: bool = False


class HardState(NamedTuple):
    """The state that must be persisted before any dependent message is sent (thesis figure 3.1)."""

    term: int = 0
    vote: int = NO_NODE
    commit: int = 0


class SoftState(NamedTuple):
    """The volatile state, which is useful to callers but need not be persisted."""

    lead: int = NO_NODE
    role: Role = Role.FOLLOWER


class ReadState(NamedTuple):
    """A read that the leader has confirmed.

    The request that `context` identifies may be answered once the entry at `index` is applied.
    """

    index: int  # type: ignore[assignment]  # the field's word matters more than tuple.index
    context: bytes


class Snapshot(NamedTuple):
    """A snapshot of the state machine and the membership at log index `index` (Raft thesis 5.1)."""

    index: int  # type: ignore[assignment]  # the field's word matters more than tuple.index
    term: int
    conf_state: ConfState
    data: bytes = b""

    @classmethod
    def for_new_cluster(
        cls, voters: Sequence[int], learners: Sequence[int] = (), data: bytes = b""
    ) -> Snapshot:
        """Create the initial snapshot of a new cluster, which every founding member must store identically.

        A node that joins later must start with empty storage instead. With its own initial snapshot, it would
        hold different state at the same index and term, which log matching can never repair.
        """
        return cls(1, 1, ConfState(voters=tuple(sorted(voters)), learners=tuple(sorted(learners))), data)


EMPTY_CONF_STATE = ConfState()
EMPTY_HARD_STATE = HardState()


class MessageType(enum.IntEnum):
    """The type of a message. The numeric values are the same as in etcd."""

    HUP = 0
    BEAT = 1
    PROP = 2
    APP = 3
    APP_RESP = 4
    VOTE = 5
    VOTE_RESP = 6
    SNAP = 7
    HEARTBEAT = 8
    HEARTBEAT_RESP = 9
    UNREACHABLE = 10
    SNAP_STATUS = 11
    CHECK_QUORUM = 12
    TRANSFER_LEADER = 13
    TIMEOUT_NOW = 14
    READ_INDEX = 15
    READ_INDEX_RESP = 16
    PRE_VOTE = 17
    PRE_VOTE_RESP = 18
    STORAGE_APPEND = 19
    STORAGE_APPEND_RESP = 20
    STORAGE_APPLY = 21
    STORAGE_APPLY_RESP = 22
    FORGET_LEADER = 23


LOCAL_TYPES = frozenset(
    {
        MessageType.HUP,
        MessageType.BEAT,
        MessageType.UNREACHABLE,
        MessageType.SNAP_STATUS,
        MessageType.CHECK_QUORUM,
        MessageType.STORAGE_APPEND,
        MessageType.STORAGE_APPEND_RESP,
        MessageType.STORAGE_APPLY,
        MessageType.STORAGE_APPLY_RESP,
        MessageType.FORGET_LEADER,
    }
)
"""The types that never cross the network."""

FORWARDED_TYPES = frozenset({MessageType.PROP, MessageType.READ_INDEX, MessageType.TRANSFER_LEADER})
"""The types that a follower forwards to its leader, keeping the original sender's id."""

TERMLESS_TYPES = frozenset({MessageType.PROP, MessageType.READ_INDEX})
"""The types that carry no term: requests that are forwarded to whichever node is leader."""

RESPONSE_TYPES = frozenset(
    {
        MessageType.APP_RESP,
        MessageType.VOTE_RESP,
        MessageType.HEARTBEAT_RESP,
        MessageType.UNREACHABLE,
        MessageType.READ_INDEX_RESP,
        MessageType.PRE_VOTE_RESP,
        MessageType.STORAGE_APPEND_RESP,
        MessageType.STORAGE_APPLY_RESP,
    }
)
"""The types that only a member may send."""


@mypyc_attr(serializable=True)
@dataclass(slots=True)
class Message:
    """A message between two nodes, or between a node and its own storage threads.

    Attributes:
        type: the kind of message.
        to: the receiver's id.
        from_: the sender's id. A transport must check it against the peer it authenticated.
        term: the sender's term; zero in local messages and in forwarded proposals and reads.
        log_term: the term of the entry at `index`.
        index: in an append, the index of the entry before `entries`. In an append response, the last index
            that matches, or the rejected index. In a vote request, the candidate's last index.
        entries: the entries to append, propose or apply. A read has one entry, which holds its context.
        commit: the sender's commit index, limited to the value that the receiver may use.
        vote: the vote to store (storage messages only).
        snapshot: the snapshot to install.
        reject: whether this response rejects the request.
        reject_hint: the index at which the rejecting node's log may match the sender's log.
        context: a tag that the response echoes.
        responses: the messages to deliver once the storage thread has done its work.
    """

    type: MessageType
    to: int = NO_NODE
    from_: int = NO_NODE
    term: int = 0
    log_term: int = 0
    index: int = 0
    entries: Sequence[Entry] = ()
    commit: int = 0
    vote: int = NO_NODE
    snapshot: Snapshot | None = None
    reject: bool = False
    reject_hint: int = 0
    context: bytes = b""
    responses: Sequence[Message] = ()


class ChangeType(enum.IntEnum):
    """The kind of change that a membership change makes to one node."""

    ADD_VOTER = 0
    REMOVE = 1
    UPDATE = 2
    ADD_LEARNER = 3


class Transition(enum.IntEnum):
    """Whether a membership change uses a joint membership, and how that membership ends (thesis 4.3).

    `AUTO` makes the change directly if at most one voter changes. Otherwise it uses a joint membership that
    is left automatically.
    """

    AUTO = 0
    JOINT_IMPLICIT = 1
    JOINT_EXPLICIT = 2


class Change(NamedTuple):
    """One node's part in a membership change, such as its removal. It has no effect if `node_id` is 0."""

    type: ChangeType
    node_id: int


_CONF_CHANGE_HEADER = struct.Struct(">BH")
_CHANGE_FORMAT = struct.Struct(">BQ")
_MAX_CHANGES = 0xFFFF


class ConfChange(NamedTuple):
    """A membership change. An empty one with `Transition.AUTO` means "exit the joint membership".

    `context` is opaque application data, such as an address, that is stored with the entry.
    """

    changes: tuple[Change, ...] = ()
    transition: Transition = Transition.AUTO
    context: bytes = b""

    @classmethod
    def add_voter(cls, node_id: int, context: bytes = b"") -> ConfChange:
        """Return a change that adds a voter or promotes a learner."""
        return cls((Change(ChangeType.ADD_VOTER, node_id),), context=context)

    @classmethod
    def add_learner(cls, node_id: int, context: bytes = b"") -> ConfChange:
        """Return a change that adds a learner or demotes a voter."""
        return cls((Change(ChangeType.ADD_LEARNER, node_id),), context=context)

    @classmethod
    def remove(cls, node_id: int, context: bytes = b"") -> ConfChange:
        """Return a change that removes a node."""
        return cls((Change(ChangeType.REMOVE, node_id),), context=context)

    @classmethod
    def leave_joint(cls, context: bytes = b"") -> ConfChange:
        """End a joint membership that was entered with `Transition.JOINT_EXPLICIT`."""
        return cls(context=context)

    @property
    def leaves_joint(self) -> bool:
        """Whether this change leaves a joint membership."""
        return not self.changes and self.transition is Transition.AUTO

    @property
    def enters_joint(self) -> bool:
        """Whether this change goes through a joint membership."""
        return self.transition is not Transition.AUTO or len(self.changes) > 1

    @property
    def auto_leave(self) -> bool:
        """Whether the leader automatically leaves the joint membership that this change enters."""
        return self.transition is not Transition.JOINT_EXPLICIT

    def encode(self) -> bytes:
        """Encode the change as the data of a log entry.

        A change that only leaves a joint membership is encoded as empty bytes. Any other change is encoded as
        the transition (1 byte), the number of changes (2 bytes), the type (1 byte) and node id (8 bytes) of
        each change, and the context. Numbers are big-endian.

        Raises:
            ConfChangeError: there are more than 65,535 changes, or a node id does not fit in 64 bits.
        """
        if not self.changes and self.transition is Transition.AUTO and not self.context:
            return b""
        if len(self.changes) > _MAX_CHANGES:
            raise ConfChangeError(
                f"too many membership changes in one entry: {len(self.changes)} (maximum {_MAX_CHANGES})"
            )
        parts = [_CONF_CHANGE_HEADER.pack(self.transition, len(self.changes))]
        for change in self.changes:
            if not 0 <= change.node_id < APPLY_THREAD:
                raise ConfChangeError(
                    f"invalid node id {change.node_id}: it must be positive and below 2**64 - 2"
                )
            parts.append(_CHANGE_FORMAT.pack(change.type, change.node_id))
        parts.append(self.context)
        return b"".join(parts)

    @classmethod
    def decode(cls, data: bytes) -> ConfChange:
        """Decode a change that was written by `encode`.

        Raises:
            ProtocolError: the bytes are not a valid membership change.
        """
        if not data:
            return cls()
        if len(data) < _CONF_CHANGE_HEADER.size:
            raise ProtocolError("the header of a membership change is truncated")
        transition, count = _CONF_CHANGE_HEADER.unpack_from(data)
        end = _CONF_CHANGE_HEADER.size + count * _CHANGE_FORMAT.size
        if len(data) < end:
            raise ProtocolError(f"a membership change is truncated: expected {count} changes")
        try:
            changes = tuple(
                Change(ChangeType(kind), node_id)
                for kind, node_id in _CHANGE_FORMAT.iter_unpack(data[_CONF_CHANGE_HEADER.size : end])
            )
            return cls(changes, Transition(transition), data[end:])
        except ValueError as error:
            raise ProtocolError(f"a membership change has an unknown type: {error}") from None
