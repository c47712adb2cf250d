"""Detects when a capability is missing because the node is too old, rather than because of a policy."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.schema.core_capnp import Session

__all__ = ["UPGRADE_HINT", "reject_old_node"]

UPGRADE_HINT: Final = "upgrade it, or connect to a newer node with --peer; `ww ls` shows the versions"
_CAPABILITIES_SINCE_REVISION_1: Final = frozenset({"store", "jobs", "secrets", "questions"})


def reject_old_node(session: Session, name: str) -> None:
    """Raise `LocalError` if a session lacks the capability `name` because the node is too old."""
    # The sessions of guests never have a revision, however new their node is.
    if sys.platform == "wasi" or not session.local.peer:
        return
    if name in _CAPABILITIES_SINCE_REVISION_1 and not session.local.revision:
        raise LocalError(f"node {session.local.peer} is too old to provide {name!r}: {UPGRADE_HINT}")
