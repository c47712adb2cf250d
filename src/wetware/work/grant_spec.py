"""Durable capabilities: queues, functions, services and store prefixes, described as plain data.

Work outlives its caller, so it cannot hold the caller's objects. It stores these descriptions under `grants`
in its spec, and `node/grants.py` makes new capabilities from them at each start.
"""

from __future__ import annotations

from typing import Any

from wetware.errors import LocalError
from wetware.kv.client import Store

__all__ = ["split_grants"]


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
        return None
    if held.scope is None:  # assuming the root could grant far more than this handle reaches
        raise LocalError(
            f"cannot store the capability {variable!r}, since its key prefix is unknown: "
            "derive it from a node's `store` with `narrowed`"
        )
    return {"kind": "store", "prefix": held.scope[0], "read_only": held.scope[1]}
