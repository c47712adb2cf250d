"""Combines the nodes' reports on durable actors, for `ww ui` and `ww doctor`."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, cast

from wetware.durable_actors import ACTORS_CAPABILITY
from wetware.schema.actors_capnp import Actors

if TYPE_CHECKING:
    from wetware.admin.fleet import UnreachableNode
    from wetware.admin.health import ClusterHealth
    from wetware.client.remote import RemoteNode
    from wetware.durable_actors.node.reports import ClassReport

__all__ = ["query_classes"]


async def query_classes(
    health: ClusterHealth, account: str = "", name: str = "", key: str = ""
) -> tuple[list[ClassReport], list[UnreachableNode]]:
    """Return the visible classes, each summed over the nodes, and the nodes that gave no report.

    The arguments are those of `Actors.report`.
    """

    async def ask(node: RemoteNode) -> list[ClassReport]:
        direct = await health.fleet.client.at(node.peer)  # only a direct login has an operator's rights
        if all(extra.name != ACTORS_CAPABILITY for extra in direct.session.extra):
            return []  # the account can have no classes
        reply = await direct.capability(ACTORS_CAPABILITY, Actors).report(account=account, name=name, key=key)
        return cast("list[ClassReport]", json.loads(reply.json))

    found, silent = await health.fleet.query_nodes_concurrently(health.fleet.rows, ask)
    classes: dict[tuple[str, str], ClassReport] = {}
    for reports in found.values():
        for report in reports:
            if (total := classes.setdefault((report["name"], report["account"]), report)) is not report:
                _add(total, report)
    return [classes[key] for key in sorted(classes)], silent


def _add(total: ClassReport, report: ClassReport) -> None:
    for result, count in report["turns"].items():
        total["turns"][result] = total["turns"].get(result, 0) + count
    for share in ("seconds", "waiting", "processes"):
        total[share] += report[share]
    # A node without a replica sees only some of the messages.
    for shared in ("messages", "failed", "overdue"):
        total[shared] = max(total[shared], report[shared])
    total["failed_messages"] = max(total["failed_messages"], report["failed_messages"], key=len)
    if "key_messages" in report:
        both = (*total.get("key_messages", ()), *report["key_messages"])
        total["key_messages"] = list({each["id"]: each for each in both}.values())
        total["has_all_key_messages"] = report["has_all_key_messages"]
    total["is_registered"] |= report["is_registered"]
