"""Anti-entropy: a digest of the membership that two nodes can compare, with one hash per bucket of peer ids.

Invariants:

1. Equal digests mean equal members (peer and boot epoch). Sequence numbers are excluded because they change
   constantly.
2. A bucket's hash is the XOR of its members' hashes, so an update takes constant time
   (`tests/cluster/test_anti_entropy.py`).
"""

from __future__ import annotations

from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from wetware.cluster.core.messages import BucketMembers

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from random import Random

    from wetware.cluster.core.messages import Digest
    from wetware.cluster.keys.identity import PeerId

__all__ = ["BUCKET_COUNT", "MAX_MEMBERS_PER_MESSAGE", "MemberBuckets", "are_valid_buckets", "bucket_of"]

BUCKET_COUNT: Final = 64
MAX_MEMBERS_PER_MESSAGE: Final = 512
"""The maximum number of members listed in one message."""


def bucket_of(peer: PeerId) -> int:
    """Return the bucket that a peer belongs to."""
    return peer.binary[-1] % BUCKET_COUNT


def are_valid_buckets(buckets: Sequence[int]) -> bool:
    """Return whether all bucket numbers are valid and distinct."""
    return all(bucket < BUCKET_COUNT for bucket in buckets) and len(set(buckets)) == len(buckets)


class MemberBuckets:
    """The cluster's members, divided into buckets, with one hash per bucket."""

    __slots__ = ("_hashes", "_members")

    def __init__(self) -> None:
        self._hashes = [0] * BUCKET_COUNT
        self._members: list[dict[PeerId, int]] = [{} for _ in range(BUCKET_COUNT)]

    def put(self, peer: PeerId, epoch: int) -> None:
        """Add a member, or update its epoch."""
        members = self._members[bucket_of(peer)]
        if members.get(peer) != epoch:
            self.discard(peer)
            members[peer] = epoch
            self._hashes[bucket_of(peer)] ^= _hash(peer, epoch)

    def discard(self, peer: PeerId) -> None:
        """Remove a member."""
        epoch = self._members[bucket_of(peer)].pop(peer, None)
        if epoch is not None:
            self._hashes[bucket_of(peer)] ^= _hash(peer, epoch)

    @property
    def hashes(self) -> tuple[int, ...]:
        """The hash of each bucket."""
        return tuple(self._hashes)

    def differing_buckets(self, hashes: tuple[int, ...]) -> list[int]:
        """Return the buckets whose hashes differ from another node's."""
        return [bucket for bucket, own in enumerate(self._hashes) if own != hashes[bucket]]

    def compare(self, digest: Digest, random: Random) -> BucketMembers | None:
        """Compare another node's digest with ours, and return our members in the buckets that differ.

        Return None if all buckets match.
        """
        if len(digest.buckets) != BUCKET_COUNT:
            return None
        differing = self.differing_buckets(digest.buckets)
        random.shuffle(differing)
        listed: list[int] = []
        count = 0
        for bucket in differing:
            count += self.size(bucket)
            if listed and count > MAX_MEMBERS_PER_MESSAGE:
                break
            listed.append(bucket)
        return BucketMembers(tuple(listed), tuple(self.members(listed).items())) if listed else None

    def members(self, buckets: Iterable[int]) -> dict[PeerId, int]:
        """Return the members of the given buckets, with their epochs."""
        found: dict[PeerId, int] = {}
        for bucket in buckets:
            found.update(self._members[bucket])
        return found

    def size(self, bucket: int) -> int:
        """Return the number of members in a bucket."""
        return len(self._members[bucket])


def _hash(peer: PeerId, epoch: int) -> int:
    return int.from_bytes(blake2b(peer.binary + epoch.to_bytes(8, "big"), digest_size=8).digest(), "big")
