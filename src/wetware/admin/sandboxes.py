"""Finds and controls kept sandboxes by id: one's own or, for an operator, those of any account."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.cluster.keys.identity import PeerId
from wetware.kept.client import KeptSandboxes
from wetware.schema.peering_capnp import Peering

if TYPE_CHECKING:
    from wetware.admin.health import ClusterHealth

__all__ = ["find_sandbox", "remove_sandbox", "sandboxes_of"]


async def find_sandbox(health: ClusterHealth, sandbox: str) -> dict[str, object] | None:
    """Return a sandbox's row of `Monitor.list`, or None if this account sees no such sandbox."""
    rows: list[dict[str, object]] = (await health.list_work_page(kind="sandboxes", name=sandbox))["rows"]
    return next((row for row in rows if row["id"] == sandbox), None)


async def sandboxes_of(health: ClusterHealth, account: str) -> KeptSandboxes:
    """Return an account's sandboxes. Those of another account need `peering`, which is part of "all"."""
    node = await health.fleet.client.reached()
    if account == health.account:
        return health.fleet.client.sandboxes
    found = node.capability("peering", Peering).sandboxes(account=PeerId.parse(account).binary)
    return KeptSandboxes(found.sandboxes, node.await_slow_request)


async def remove_sandbox(health: ClusterHealth, account: str, sandbox: str) -> None:
    """Delete a sandbox or named session, if it exists."""
    await health.call_monitor(lambda monitor: monitor.kill_sandbox(account=account, sandbox=sandbox))
