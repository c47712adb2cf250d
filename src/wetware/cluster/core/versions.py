"""Reads the versions that members announce in their heartbeats. No I/O.

Invariants:

1. The cluster's version is the lowest among the running members to which the policy grants `peering`. Any
   holder of the cluster key can send a heartbeat, so other members cannot hold a feature back.
2. A feature of 0.2.0 is never refused for the cluster's version. A later one is, even for an outdated member.
3. A member from before the previous release is *outdated*, and gets neither peering nor the store.

Tests: `tests/cluster/test_versions.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware import __version__
from wetware.base.versions import (
    CURRENT_VERSION,
    PREVIOUS_VERSION,
    UNMARKED_VERSION,
    OutdatedNodesError,
    Version,
    name_nodes,
)
from wetware.cluster.core.heartbeat import Reach

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.cluster.core.heartbeat import Heartbeat

__all__ = ["VERSION_META_ENTRY", "check_cluster_version", "is_outdated", "version_of"]

VERSION_META_ENTRY: Final = f"ww.version={__version__}"
_FIRST_VERSION: Final = Version(0, 1)
_COMMITS_OF_FORMATS_9_AND_10: Final = ("38a13816", "48373243")


def version_of(meta: Sequence[str], reach: int) -> Version:
    """Return a member's version, given its heartbeat's metadata and the value of its `Reach`."""
    if VERSION_META_ENTRY in meta:
        return CURRENT_VERSION
    values = dict(entry.partition("=")[::2] for entry in meta)
    version = Version.parse(values.get("ww.version", "")) or _FIRST_VERSION
    # Formats 7 to 10 precede the release 0.2.0, but announce it too. Only a node with a store has its flag.
    if version == (0, 2) and (
        ("ww.store" in values and "ww.log=3" not in meta)
        or reach == Reach.UNKNOWN.value
        or values.get("ww.commit", "").startswith(_COMMITS_OF_FORMATS_9_AND_10)
    ):
        return _FIRST_VERSION
    return version


def is_outdated(beat: Heartbeat) -> bool:
    """Return whether a member precedes the previous release."""
    return version_of(beat.meta, beat.reach.value) < PREVIOUS_VERSION


def check_cluster_version(members: Iterable[Heartbeat], needs: Version, feature: str) -> None:
    """Raise `OutdatedNodesError` if any of these members with `peering` is too old for a feature."""
    older = [beat.peer.text for beat in members if version_of(beat.meta, beat.reach.value) < needs]
    if older and needs > UNMARKED_VERSION:
        raise OutdatedNodesError(f"{feature} needs wetware {needs} on all nodes: upgrade {name_nodes(older)}")
