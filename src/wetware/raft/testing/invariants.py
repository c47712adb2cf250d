"""The properties that make Raft safe, checked against everything that happens (thesis, figure 3.2).

- election safety: at most one leader in a term
- log matching: two entries with one index and term are the same, and so are those before them
- leader completeness: what was committed in a term is in the log of every leader of a later one
- state-machine safety: no two nodes apply different entries at one index, and equal indexes mean equal states
- quorum durability: what a leader counts as committed is on the disks of a majority (of both halves, if
  joint)
- write-ahead: no vote, acknowledgement or append is sent before the state that it reports is on disk

Each check costs little more than a dictionary lookup, so all of them run at every step.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from wetware.raft.core import ConfState, Entry, HardState, Message, MessageType

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

__all__ = ["Invariants", "StoredLog", "ViolationError"]


class ViolationError(Exception):
    """One of Raft's safety properties was violated."""


class StoredLog(Protocol):
    """The part of a node's durable log that the safety checks read."""

    def first_index(self) -> int:
        """As `Storage.first_index`."""

    def last_index(self) -> int:
        """As `Storage.last_index`."""

    def term(self, index: int) -> int:
        """As `Storage.term`."""


class Invariants:
    """Checks Raft's safety properties against the recorded history of all nodes."""

    def __init__(self) -> None:
        self._leaders: dict[int, int] = {}  # term -> node
        self._entries: dict[tuple[int, int], tuple[int, Entry]] = {}  # index, term -> term before, entry
        self._committed: dict[
            int, tuple[Entry, int]
        ] = {}  # index -> (entry, lowest term in which it was seen committed)
        self._states: dict[int, bytes] = {}  # index -> state
        self._memberships: dict[int, ConfState] = {}  # index of the change -> membership
        self.last_committed = 0

    @property
    def terms_with_a_leader(self) -> int:
        """The number of terms in which there was a leader."""
        return len(self._leaders)

    def check_leader(self, node_id: int, term: int, log: Callable[[int], int | None]) -> None:
        """Check the safety properties that must hold for the leader of a term.

        Args:
            node_id: the leader.
            term: its term.
            log: returns the term of its entry at an index: 0 if that was compacted, None if there is none.
        """
        known = self._leaders.get(term)
        if known == node_id:
            return
        if known is not None:
            raise ViolationError(
                f"election safety: nodes {known} and {node_id} are both leaders in term {term}"
            )
        self._leaders[term] = node_id
        index = self.last_committed
        while index in self._committed and self._committed[index][1] >= term:
            index -= 1
        if index in self._committed:
            entry, seen = self._committed[index]
            found = log(index)
            if found not in {0, entry.term}:
                raise ViolationError(
                    f"leader completeness: node {node_id} is the leader of term {term}, but lacks the "
                    f"committed entry at index {index} (expected entry term: {entry.term}, found: {found}; "
                    f"committed during term {seen})"
                )

    def check_stored_entries(self, node_id: int, before: int, entries: Sequence[Entry]) -> None:
        """Check the log matching property for entries that a node stores.

        `before` is the term of the entry that precedes `entries`.
        """
        for entry in entries:
            known = self._entries.setdefault((entry.index, entry.term), (before, entry))
            if known[1] != entry or known[0] != before:
                raise ViolationError(
                    f"log matching: node {node_id} stores {entry} after an entry of term {before}, but "
                    f"another node stores {known[1]} after an entry of term {known[0]}"
                )
            before = entry.term

    def check_committed_entries(self, entries: Iterable[Entry], term: int) -> None:
        """Check the committed entries that a node is about to apply. `term` is the node's current term."""
        for entry in entries:
            known = self._committed.get(entry.index)
            if known is None:
                if entry.index > self.last_committed + 1 and self.last_committed:
                    raise ViolationError(
                        f"entry {entry.index} was committed before entry {self.last_committed + 1}"
                    )
                self._committed[entry.index] = (entry, term)
                self.last_committed = max(self.last_committed, entry.index)
            elif known[0] != entry:
                raise ViolationError(
                    f"state-machine safety: {known[0]} was committed, but now {entry} is committed at the "
                    "same index"
                )
            elif term < known[1]:
                self._committed[entry.index] = (entry, term)

    def check_commit_quorum(
        self, index: int, term: int, membership: ConfState, logs: Mapping[int, StoredLog | None]
    ) -> None:
        """Check that a leader's new commit index is durable on a quorum."""
        for half in (membership.voters, membership.voters_outgoing):
            holders = [voter for voter in half if _contains_entry(logs.get(voter), index, term)]
            if half and len(holders) <= len(half) // 2:
                raise ViolationError(
                    f"quorum durability: index {index} counts as committed in term {term}, but only the "
                    f"nodes {holders} among the voters {half} have the entry on disk"
                )

    def check_state_at(self, node_id: int, index: int, state: bytes) -> None:
        """Check a node's state after it has applied an index."""
        if self._states.setdefault(index, state) != state:
            raise ViolationError(
                f"state-machine safety: node {node_id} differs from other nodes at index {index}"
            )

    def check_conf_change(self, node_id: int, index: int, before: ConfState, after: ConfState) -> bool:
        """Check a membership change that a node applies. Return True if no other node has applied it yet."""
        known = self._memberships.get(index)
        if known is None:
            self._memberships[index] = after
            return True
        if known != after:
            raise ViolationError(
                f"node {node_id} changed its membership from {before} to {after} at index {index}, but "
                f"another node changed it to {known}"
            )
        return False

    @property
    def membership(self) -> ConfState | None:
        """The newest membership that any node has applied."""
        return self._memberships[max(self._memberships)] if self._memberships else None

    def check_sent_message(self, message: Message, stored: HardState, last_index: int) -> None:
        """Check an outgoing message against the hard state and the last index on the sender's disk.

        An acknowledgement from a lower term may refer to entries that a later leader has since replaced. This
        is harmless, because entries that the later leader lacks were never on a majority. If they were,
        `check_commit_quorum` would detect it.
        """
        kind = message.type
        broken = False
        if kind is MessageType.APP_RESP:
            holds = message.reject or message.term < stored.term or message.index <= last_index
            broken = message.term > stored.term or not holds
        elif kind is MessageType.VOTE_RESP and not message.reject:
            broken = stored.term < message.term or (stored.term == message.term and stored.vote != message.to)
        elif kind in {MessageType.APP, MessageType.HEARTBEAT, MessageType.SNAP}:
            broken = message.term > stored.term
        if broken:
            raise ViolationError(
                f"write-ahead: {message} was sent while only {stored} and entry {last_index} were on disk"
            )


def _contains_entry(log: StoredLog | None, index: int, term: int) -> bool:
    if log is None or log.last_index() < index:
        return False
    return log.first_index() - 1 > index or log.term(index) == term
