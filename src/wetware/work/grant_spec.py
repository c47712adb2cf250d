"""Durable capabilities: queues, functions, services, store prefixes and durable actors, as plain data.

Work outlives its caller, so it cannot hold the caller's objects. It stores these descriptions under `grants`
in its spec, and `node/grants.py` makes new capabilities from them at each start.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, cast

from wetware.errors import LocalError
from wetware.kv.client import Store
from wetware.spawn.options import capability_of

if TYPE_CHECKING:
    from wetware.leashes.leash import Leash

__all__ = ["describe_actor", "split_grants"]


def split_grants(spec: dict[str, Any]) -> None:
    """Move the storable capabilities from `spec["capabilities"]` to `spec["grants"]`. Raises `LocalError`."""
    given = spec.get("capabilities") or {}
    grants = {
        variable: grant for variable, held in given.items() if (grant := _describe_capability(variable, held))
    }
    if grants:
        spec["grants"] = grants
        spec["capabilities"] = {variable: held for variable, held in given.items() if variable not in grants}


def _describe_capability(variable: str, held: object) -> dict[str, Any] | None:
    # These modules import this one.
    from wetware.work.functions import Functions
    from wetware.work.jobs import Jobs
    from wetware.work.services import Service

    if isinstance(held, Jobs | Service):
        return {"kind": "queue" if isinstance(held, Jobs) else "service", "name": held.name}
    if isinstance(held, Functions):
        return {"kind": "functions"}
    if not isinstance(held, Store):
        return describe_actor(variable, held)
    if held.scope is None:  # assuming the root could grant far more than this handle reaches
        raise LocalError(
            f"cannot store the capability {variable!r}, since its key prefix is unknown: "
            "derive it from a node's `store` with `narrowed`"
        )
    return {"kind": "store", "prefix": held.scope[0], "read_only": held.scope[1]}


def describe_actor(variable: str, held: object) -> dict[str, object] | None:
    """Describe a key or a class of durable actors, which may be on a leash. Return None for anything else.

    Raises `LocalError` if the leash has a rule that would not survive this program.
    """
    is_leash = hasattr(type(held), "_stored_rules")  # importing `Leash` would load it into every client
    leash = cast("Leash", held)
    target = leash._target if is_leash else capability_of(held)  # noqa: SLF001 - not for users
    if not hasattr(type(target), "_stored_grant"):
        return None
    grant: dict[str, object] = getattr(target, "_stored_grant")()  # noqa: B009 - its package is above this one
    return grant | leash._stored_rules(variable) if is_leash else grant  # noqa: SLF001 - not for users
