"""Links: when one of two linked processes exits, the other is ended, on this node or another.

Invariants:

1. A link is symmetric and idempotent, and is removed when either process exits (link-pair,
   link-twice-unlink-once).
2. Linking to an exited process ends the other process immediately. Linking to an ending process ends it once
   that process has left the table (link-to-dead).
3. A remote process is known only by its name. Each node holds its own half of a remote link, and is notified
   when the other process exits (foreign).

The names in parentheses are transcripts in `tests/process/transcripts/`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import InternalError
from wetware.process.ending import link_cause, linked_exit_reason, start_ending_process
from wetware.process.entry import is_live_requester
from wetware.process.errors import limit_reached_error, not_allowed_on_init_error
from wetware.process.instructions import Instruction, NotifyForeignLink
from wetware.process.reasons import Linked, NodeLost
from wetware.process.states import EXITED

if TYPE_CHECKING:
    from collections.abc import Hashable, Sequence

    from wetware.process.entry import Entry
    from wetware.process.stimuli import ForeignEnded, Link, LinkForeign, Unlink, UnlinkForeign

__all__ = ["Links"]

_NO_INSTRUCTIONS: Final[tuple[Instruction, ...]] = ()


class Links:
    """The links of one process table.

    Args:
        init: the root of the tree, which cannot be linked.
        allowed: the maximum number of links per process, local and remote combined.
    """

    def __init__(self, init: Entry, allowed: int) -> None:
        self._init = init
        self.allowed = allowed
        self.peers: dict[Hashable, dict[Entry, None]] = {}
        """The local entries linked to each remote process."""

    def check_limit(self, entry: Entry) -> None:
        """Raise `LimitError` if the process has reached its link limit."""
        used = len(entry.links or ()) + len(entry.foreign or ())
        if used >= self.allowed:
            raise limit_reached_error("links", used, self.allowed, f"process {entry.pid}")

    @staticmethod
    def link_local_processes(a: Entry, b: Entry) -> None:
        """Link two processes of this table."""
        a.links = a.links or {}
        b.links = b.links or {}
        a.links[b] = b.links[a] = None

    # --- stimuli ---
    def link(self, stimulus: Link) -> Sequence[Instruction]:
        """Handle a `Link` request, which links two local processes."""
        a, b = stimulus.a, stimulus.b
        if not is_live_requester(stimulus.by):
            return _NO_INSTRUCTIONS
        if a is self._init or b is self._init:
            raise not_allowed_on_init_error("linked")
        if a is b:
            return _NO_INSTRUCTIONS
        for dead, other in ((a, b), (b, a)):
            if dead.state == EXITED:
                out: list[Instruction] = []
                start_ending_process(other, linked_exit_reason(dead), out)
                return out
        if a.links is None or b not in a.links:
            self.check_limit(a)
            self.check_limit(b)
            self.link_local_processes(a, b)
        return _NO_INSTRUCTIONS

    def unlink(self, stimulus: Unlink) -> Sequence[Instruction]:
        """Handle an `Unlink` request, which removes the link between two local processes."""
        a, b = stimulus.a, stimulus.b
        if is_live_requester(stimulus.by) and a.links and b.links and b in a.links:
            del a.links[b], b.links[a]
        return _NO_INSTRUCTIONS

    def link_foreign(self, stimulus: LinkForeign) -> Sequence[Instruction]:
        """Handle a `LinkForeign` request, which links a local process to a remote process."""
        entry, peer = stimulus.entry, stimulus.peer
        if not is_live_requester(stimulus.by):
            return _NO_INSTRUCTIONS
        if entry is self._init:
            raise not_allowed_on_init_error("linked")
        if isinstance(peer, int):
            raise InternalError(
                f"a remote process cannot be identified by an integer: {peer} would be read as a local pid"
            )
        if entry.state == EXITED and entry.reason is not None:
            return (NotifyForeignLink(entry, peer, entry.reason),)
        if entry.foreign is None or peer not in entry.foreign:
            self.check_limit(entry)
            entry.foreign = entry.foreign or {}
            entry.foreign[peer] = None
            self.peers.setdefault(peer, {})[entry] = None
        return _NO_INSTRUCTIONS

    def unlink_foreign(self, stimulus: UnlinkForeign) -> Sequence[Instruction]:
        """Handle an `UnlinkForeign` request, which removes a link to a remote process."""
        entry, peer = stimulus.entry, stimulus.peer
        if is_live_requester(stimulus.by) and entry.foreign and peer in entry.foreign:
            del entry.foreign[peer]
            self._remove_from_peer_index(entry, peer)
        return _NO_INSTRUCTIONS

    def on_remote_process_ended(self, stimulus: ForeignEnded) -> Sequence[Instruction]:
        """Handle a `ForeignEnded` event, which reports that a linked remote process has exited."""
        peer, reason = stimulus.peer, stimulus.reason
        origin = peer
        # An integer origin is a pid on the other node, and would be mistaken for a local pid.
        if isinstance(reason, Linked) and not isinstance(reason.origin, int):
            origin = reason.origin
        lost = isinstance(reason, NodeLost) or (isinstance(reason, Linked) and reason.lost)
        signal = Linked(origin, via=peer, lost=lost, cause=link_cause(reason))
        out: list[Instruction] = []
        for entry in self.peers.pop(peer, ()):
            if entry.foreign is not None:
                del entry.foreign[peer]
            start_ending_process(entry, signal, out)
        return out

    # --- the end of a process ---
    def end_linked_processes(self, entry: Entry, out: list[Instruction]) -> None:
        """End the processes that were linked to an exited process, starting with the local processes."""
        if entry.links:
            signal = linked_exit_reason(entry)
            for other in entry.links:
                if other.links is not None:
                    del other.links[entry]
                start_ending_process(other, signal, out)
        if entry.foreign and entry.reason is not None:
            for peer in entry.foreign:
                self._remove_from_peer_index(entry, peer)
                out.append(NotifyForeignLink(entry, peer, entry.reason))
        entry.links = entry.foreign = None

    def _remove_from_peer_index(self, entry: Entry, peer: Hashable) -> None:
        entries = self.peers[peer]
        del entries[entry]
        if not entries:
            del self.peers[peer]
