"""Checks that this node and its cluster can give accounts the isolation that the policy requires.

`ExecutorFacade` applies the requirement to each spawn. Invariants:

1. A node that lacks a kernel layer starts nothing for an account that requires "confined".
2. A node of format 5 or earlier would run an account's stored work without isolation. This node refuses it,
   but it can reach the records in etcd, or through a node of 0.2.0. While the cluster has such a node, a
   reload cannot add a requirement, and accounts with a requirement cannot store more work.

Tests: `tests/accounts/test_required_isolation.py` and `tests/compat/test_mixed_work.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.base.versions import OutdatedNodesError, name_nodes
from wetware.errors import RemoteError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.cluster.core.policy import Isolation, Policy
    from wetware.cluster.core.routing_table import Record

__all__ = [
    "ISOLATION_META_ENTRY",
    "check_kernel_provides",
    "check_nodes_enforce_isolation",
]

ISOLATION_META_ENTRY: Final = "ww.isolation=1"
"""The heartbeat entry of a node that knows the policy key `isolation`."""


def check_kernel_provides(isolation: Isolation) -> None:
    """Raise `RemoteError` if `isolation` needs a layer that this node's kernel lacks."""
    if isolation != "confined":
        return
    from wetware.wasm.isolation.confinement import missing_isolation_layers  # most nodes never need it

    if missing := missing_isolation_layers():
        raise RemoteError(
            f'the policy requires isolation = "confined" for this account, but this node\'s kernel lacks '
            f"{' and '.join(missing)}, or refuses it: use another node, or ask the operator to run "
            "`ww doctor`"
        )


def check_nodes_enforce_isolation(policy: Policy, members: Iterable[Record]) -> None:
    """Raise `OutdatedNodesError` if a node that `policy` admits is too old to enforce the key `isolation`."""
    outdated = [
        str(member.beat.peer)
        for member in members
        if ISOLATION_META_ENTRY not in member.beat.meta
        # Any holder of the cluster key can send a heartbeat, so a tenant could otherwise block the setting.
        and policy.accepts_node(member.beat.peer)
    ]
    if outdated:
        raise OutdatedNodesError(
            "the policy requires isolation, but these nodes are too old to enforce it, and would run stored "
            f"work without it: {name_nodes(outdated)}; upgrade or stop them first"
        )
