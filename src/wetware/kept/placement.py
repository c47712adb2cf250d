"""The rules by which nodes and clients agree on where a template's runs and sandboxes may start."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from wetware.errors import RemoteError
from wetware.pool.core.placement import Candidate, Condition

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.spawn.options import Options

__all__ = ["CANNOT_WAKE", "HOST_PREFIX", "NO_MATCHING_NODE", "UNSUITABLE_NODE", "check_where", "has_volume"]

UNSUITABLE_NODE: Final = "unsuitable-node"
"""The error code of a request that has not begun, because its template needs another node."""
HOST_PREFIX: Final = "host:"
"""Marks the allowed hosts in the `software` of an offer."""
NO_MATCHING_NODE: Final = "no-matching-node"
"""The same, if the cause is its `where`."""
CANNOT_WAKE: Final = "cannot-wake"
"""The same for a sleeping sandbox, which its template or the policy does not let wake on this node."""


def has_volume(options: Options) -> bool:
    """Return whether stored options mount a directory of their node, and not only blobs."""
    directories = cast("Mapping[str, object]", options.dirs or {})
    return not all(isinstance(each, dict) for each in directories.values())


def check_where(node: Candidate, where: Sequence[str]) -> None:
    """Raise `RemoteError` unless a node meets a template's conditions."""
    for each in where:
        if not Condition.parse(each).holds(node):
            raise RemoteError(
                f"the template needs a node with {each}, and the request has reached none that accepts it: "
                "start one with --meta and without --no-work, or change the template's `where`"
            ).with_code(NO_MATCHING_NODE)
