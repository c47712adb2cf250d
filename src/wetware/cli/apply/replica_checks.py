"""Finds what a service's settings do not show: replicas that hold an old secret, or cannot get their port."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.work.core.replicas import REPLICA_PREFIX, Replica
from wetware.work.services import services

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.cli.apply.calls import Call
    from wetware.kv.client import Store
    from wetware.work.access import Access

__all__ = ["port_holder_hint", "reasons_to_restart", "secret_hint"]


async def reasons_to_restart(
    access: Access, call: Call, version: int, revisions: Mapping[str, int]
) -> list[str]:
    """Return why the replicas of a service's `version` must be replaced, given the secrets' `revisions`."""

    async def listed(work: Store) -> list[tuple[Replica, int]]:
        items = work.items(f"{call.part.name}/{REPLICA_PREFIX}")
        return [(Replica.read(item.value), item.version) async for item in items]

    reasons = set[str]()
    for replica, written in await access.call_with_record_store(listed):
        if replica.version == version and (replica.holder or replica.ends):
            # A fencing token is the store's revision at the claim, after which the node reads the secrets.
            claimed = replica.fence or written
            for _, name in call.secrets(()):
                if revisions[name] > claimed:
                    reasons.add(f"secret {name} changed")
            # Without a restart, its past exits would fail this run.
            if not replica.ready and _is_about_port(call, replica.why):
                reasons.add("tries its port again")
    return sorted(reasons)


async def port_holder_hint(access: Access, call: Call, error: str) -> str:
    """Return a further line for a service's error, if another service of the account holds its port."""
    if _is_about_port(call, error.partition("\n")[0]):
        port = call.arguments["serve"].place.port
        for other in await services(access):
            if other.name != call.part.name and any(
                each.address.endswith(f":{port}") for each in other.copies
            ):
                return (
                    f"\nthe service {other.name!r} holds port {port}: choose another port, or run "
                    f"`ww service rm {other.name}` and repeat `ww apply`"
                )
    return ""


def secret_hint(changes: Iterable[str], error: str) -> str:
    """Return a further line for a service's error, if the rollback cannot undo one of its `changes`."""
    if "rolled back" in error and any(each.startswith("secret ") for each in changes):
        return (
            "\na rollback does not restore secrets, so the service may be down: if a new value is wrong, "
            "correct it with `ww secret set`, and repeat `ww apply`"
        )
    return ""


def _is_about_port(call: Call, reason: str) -> bool:
    # A replica's record has the reason only as text, without an error code.
    serve = call.arguments.get("serve")
    return serve is not None and f" {serve.place}: " in reason
