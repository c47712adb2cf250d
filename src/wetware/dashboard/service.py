"""The data of a service's page in `ww ui`."""

from __future__ import annotations

from dataclasses import asdict, replace
from hashlib import sha256
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.work.core.health import HealthCheck
from wetware.work.core.replicas import VERSION_PREFIX, Version
from wetware.work.services import Service

if TYPE_CHECKING:
    from wetware.admin.health import ClusterHealth
    from wetware.kv.client import Store
    from wetware.work.access import Access
    from wetware.work.services import ServiceState

__all__ = ["describe_service"]

MAX_VERSIONS: Final = 25
MAX_TEXT_LENGTH: Final = 300


async def describe_service(health: ClusterHealth, access: Access, name: str) -> dict[str, object]:
    """Return a service's health, its stored versions and its replicas."""
    state, prefix = await Service(access, name).state(), f"{name}/{VERSION_PREFIX}"

    async def versions(records: Store) -> list[dict[str, object]]:
        page = await records.capability.list(prefix=prefix, limit=MAX_VERSIONS)
        found = {item.key.removeprefix(prefix): bytes(item.value) for item in page.items}
        numbers = sorted((key for key in found if key.isdecimal() and len(key) < 16), key=int, reverse=True)
        return [_describe_version(state, int(key), found[key]) for key in numbers]

    return {
        "ready": state.ready,
        "desired": state.wished,
        "version": state.version,
        "where": state.where,
        "health": health.replace_ids_with_names(str(replace(state, trouble=""))),
        "trouble": health.replace_ids_with_names(state.trouble),
        "reasons": [{"text": health.replace_ids_with_names(text), "since": 0} for text in state.waiting],
        "replicas": [
            asdict(each) | {"node": health.node_name(each.process.partition("@")[2])} for each in state.copies
        ],
        "versions": await access.call_with_record_store(versions),
    }


def _describe_version(state: ServiceState, number: int, record: bytes) -> dict[str, object]:
    try:
        version = Version.read(record)
        program, check = str(version.name), _describe_check(version)
        code = sha256(version.source or version.blob.encode(errors="replace")).hexdigest()[:12]
    except LocalError as error:
        program, check, code = str(error), "", ""
    replicas = [each.state for each in state.copies if each.version == number]
    return {
        "number": number,
        "role": {state.previous: "previous", state.version: "current"}.get(number, "replaced"),
        "program": program[:MAX_TEXT_LENGTH],
        "code": code,
        "check": check[:MAX_TEXT_LENGTH],
        "replicas": len(replicas),
        "ready": replicas.count("ready"),
    }


def _describe_check(version: Version) -> str:
    check = HealthCheck.parse(version.health)
    return "none" if check is None else f"{check.health_path} every {check.health_interval:g} s"
