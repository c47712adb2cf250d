"""Decides which nodes a client may log in to. Any holder of the cluster key can start a node.

Invariants:

1. If the user has pinned nodes, the first node is one of them, however it was found.
2. After that, a node must be pinned, or accepted by the node that the client last used. Without pins, an
   address that the user gave is also allowed. A node without a quorum lists no others, so a client that
   leaves one (`NodeSearch.find_other`) may also choose a member that was accepted while it had a quorum.

Tests: `tests/accounts/test_accepted_nodes.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.cluster.keys.identity import PeerId
from wetware.errors import LocalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.schema.core_capnp import Session

__all__ = ["NodeTrust"]


class NodeTrust:
    """The nodes that one client trusts. Raises `LocalError` if an entry of `pinned` is not a peer id."""

    def __init__(self, pinned: PeerId | str | Iterable[PeerId | str] = ()) -> None:
        several = (pinned,) if isinstance(pinned, PeerId | str) else pinned
        self.pinned = frozenset(_parse_pin(str(each)) for each in several)
        self._allowed = self.pinned or None

    @property
    def is_restricted(self) -> bool:
        """Whether any node is excluded."""
        return self._allowed is not None

    def allows(self, peer: PeerId | str) -> bool:
        """Return whether the client may choose this node."""
        return self._allowed is None or str(peer) in self._allowed

    def record_login(self, node: PeerId, session: Session) -> None:
        """Record that the client now uses this node. The previous list holds until the node sends its own."""
        if self._allowed is not None or session.local.restricts_nodes:
            self._allowed = frozenset({node.text, *(self._allowed or ())})

    def record_accepted(self, peers: Iterable[str], *, only: bool) -> None:
        """Record the members that the client's node accepts, and whether it refuses unknown ones."""
        self._allowed = self.pinned.union(peers) if only or self.pinned else None


def _parse_pin(text: str) -> str:
    try:
        return PeerId.parse(text).text
    except WetwareError:
        raise LocalError(
            f"invalid trusted node {text[:80]!r}: WW_TRUSTED_NODES and trusted_nodes take full peer ids, "
            "as `ww whoami --data DIR` prints them"
        ) from None
