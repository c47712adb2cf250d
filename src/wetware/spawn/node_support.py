"""Detects when a capability is missing because the node cannot provide it, whatever its policy grants."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.schema.core_capnp import Session

__all__ = ["UPGRADE_HINT", "check_node_provides"]

UPGRADE_HINT: Final = "upgrade it, or connect to a newer node with --peer; `ww ls` shows the versions"
_CAPABILITIES_SINCE_REVISION_1: Final = frozenset({"store", "jobs", "secrets", "questions"})
_FEATURE_CAPABILITIES: Final = _CAPABILITIES_SINCE_REVISION_1 | {"accounts", "backup", "serve"}


def check_node_provides(session: Session, name: str) -> None:
    """Raise `LocalError` if the node is too old for the capability `name`, or runs without that feature."""
    # The sessions of guests never have a revision, however new their node is.
    if sys.platform == "wasi" or not session.local.peer:
        return
    if name in _FEATURE_CAPABILITIES and session.local.core_only:
        raise LocalError(
            f"node {session.local.peer} runs with features=False, so it does not provide {name!r}: "
            "connect to another node"
        )
    if name in _CAPABILITIES_SINCE_REVISION_1 and not session.local.revision:
        raise LocalError(f"node {session.local.peer} is too old to provide {name!r}: {UPGRADE_HINT}")
