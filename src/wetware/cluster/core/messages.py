"""The gossip messages between nodes, and the instructions that the membership state machine returns.

Heartbeats and obituaries in these messages have been verified; `net/gossip_codec.py` reads and writes them.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Literal

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.keys.identity import PeerId

__all__ = [
    "BucketMembers",
    "Digest",
    "Instruction",
    "Joined",
    "Left",
    "MembershipUpdates",
    "Message",
    "Obituary",
    "Probe",
    "Recovered",
    "SendMessage",
    "Superseded",
    "Suspected",
    "Updated",
    "split_into_messages",
]

MAX_HEARTBEATS_PER_MESSAGE: Final = 48
"""The maximum number of heartbeats or obituaries in one message."""


@dataclass(frozen=True, slots=True)
class Obituary:
    """A signed death notice: a monitoring node reports that a peer has stopped sending heartbeats.

    Attributes:
        peer: the silent node.
        epoch: the boot epoch of the last heartbeat that the observer knows.
        seq: the sequence number of that heartbeat.
        by: the observer, or the node itself if it is leaving the cluster.
        signed: the envelope with the signature.
    """

    peer: PeerId
    epoch: int
    seq: int
    by: PeerId
    signed: bytes = field(default=b"", repr=False, compare=False)

    @property
    def version(self) -> tuple[int, int]:
        """The version (boot epoch, sequence number) of the last heartbeat received from the dead node."""
        return self.epoch, self.seq


# --- between nodes ---
@dataclass(frozen=True, slots=True)
class MembershipUpdates:
    """A gossip message with heartbeats (each with its age in seconds) and death notices.

    Attributes:
        spread: whether the receiver should forward any new entries.
    """

    beats: tuple[tuple[Heartbeat, float], ...] = ()
    obituaries: tuple[Obituary, ...] = ()
    spread: bool = False


@dataclass(frozen=True, slots=True)
class Probe:
    """A request for a heartbeat of the node `peer` that is newer than `version`.

    The heartbeat is to be sent to the node `origin`.
    """

    peer: PeerId
    version: tuple[int, int]
    origin: PeerId


@dataclass(frozen=True, slots=True)
class Digest:
    """The hash of each bucket of members, for anti-entropy."""

    buckets: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class BucketMembers:
    """An anti-entropy message with the members (peer and epoch) of the hash buckets that differ.

    `reply` is true if the message answers another `BucketMembers` message.
    """

    buckets: tuple[int, ...]
    members: tuple[tuple[PeerId, int], ...]
    reply: bool = False


Message = MembershipUpdates | Probe | Digest | BucketMembers


# --- to the own node ---
@dataclass(frozen=True, slots=True)
class SendMessage:
    """An instruction to send a message to a node. Delivery is not guaranteed."""

    to: PeerId
    message: Message


@dataclass(frozen=True, slots=True)
class Joined:
    """A node was added to the table."""

    peer: PeerId


@dataclass(frozen=True, slots=True)
class Updated:
    """A node has restarted, or its metadata has changed."""

    peer: PeerId
    restarted: bool


@dataclass(frozen=True, slots=True)
class Suspected:
    """A node has stopped responding, but is still in the routing table."""

    peer: PeerId


@dataclass(frozen=True, slots=True)
class Recovered:
    """A suspected node has sent a heartbeat again."""

    peer: PeerId


@dataclass(frozen=True, slots=True)
class Left:
    """A node was removed from the table.

    Attributes:
        why: `dead` (silent), `left` (the node announced its departure) or `expired` (its time to live ran
            out).
    """

    peer: PeerId
    why: Literal["dead", "left", "expired"]


@dataclass(frozen=True, slots=True)
class Superseded:
    """An event: this node has raised its boot epoch, after seeing a higher one signed with its own key.

    If this happens once, the system clock was ahead when the node last started. If it happens repeatedly, two
    nodes are using the same key.

    Attributes:
        epoch: the new epoch.
        times: how often this has happened since the node started.
    """

    epoch: int
    times: int


Instruction = SendMessage | Joined | Updated | Suspected | Recovered | Left | Superseded


def split_into_messages(
    beats: Sequence[tuple[Heartbeat, float]], deaths: Sequence[Obituary], *, spread: bool
) -> list[MembershipUpdates]:
    """Split heartbeats and death notices into gossip messages of bounded size."""
    lives = [
        tuple(beats[at : at + MAX_HEARTBEATS_PER_MESSAGE])
        for at in range(0, len(beats), MAX_HEARTBEATS_PER_MESSAGE)
    ]
    ends = [
        tuple(deaths[at : at + MAX_HEARTBEATS_PER_MESSAGE])
        for at in range(0, len(deaths), MAX_HEARTBEATS_PER_MESSAGE)
    ]
    return [MembershipUpdates(some, (), spread) for some in lives] + [
        MembershipUpdates((), some, spread) for some in ends
    ]
