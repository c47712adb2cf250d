"""Describes how the writes of a dry run differ from a part's records, in the words of the file."""

from __future__ import annotations

import json
from dataclasses import asdict
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.limit_table import LIMITS, STORED_ZERO
from wetware.base.units import format_duration, format_size
from wetware.kv.client import Store
from wetware.spawn.options import OPTIONS
from wetware.work.core.functions import REGISTERED_FUNCTION_PREFIX, FunctionDefinition
from wetware.work.core.records import PROGRAM_KEY, QUEUE_CONFIG_KEY, QueueConfig, Record, ignoring_damage
from wetware.work.core.replicas import SERVICE_KEY, VERSION_PREFIX, Service, Version
from wetware.work.core.timetable import SCHEDULE_PREFIX, Timetable
from wetware.work.stored_spec import NAME_OF_KEY

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.work.access import Access
    from wetware.work.ownership import Part

__all__ = ["changes_since", "differences", "isolation_of", "kind_of"]

_RECORD_TYPES: Final[dict[str, type[Record]]] = {
    QUEUE_CONFIG_KEY: QueueConfig,
    PROGRAM_KEY: QueueConfig,
    SCHEDULE_PREFIX: Timetable,
    REGISTERED_FUNCTION_PREFIX: FunctionDefinition,
    SERVICE_KEY: Service,
    VERSION_PREFIX: Version,
}
_DERIVED_FIELDS: Final = ("continues", "after_format_6", "due", "last", "begun", "holder", "fence")
_KEY_OF_FIELD: Final = {
    **dict.fromkeys(("source", "blob", "suffix", "name"), "program"),
    **{key: OPTIONS[name].stored.part_of or name for key, name in NAME_OF_KEY.items()},
    "tries": "max_attempts",
    "at_once": "concurrency",
    "group_at_once": "group_concurrency",
    "timeout": "execution_timeout",
    "address": "serve",
    "body": "request_size",
    "answer": "answer_time",
}
_KEY_OF_LIMIT: Final = {name: limit.flag[2:].replace("-", "_") for name, limit in LIMITS.items()}
_SIZES: Final = ("request_size", *(_KEY_OF_LIMIT[name] for name in LIMITS if LIMITS[name].unit == "size"))


async def differences(
    access: Access, part: Part, current: bytes, writes: Sequence[tuple[str, bytes]]
) -> list[str]:
    """Return one text for each changed setting. `current` is the record that defines the part."""
    found: list[str] = []
    for key, value in writes:
        kind, before = _RECORD_TYPES.get(key[: key.find("/") + 1] or key), current
        if kind is Version:
            before = await _running_version(access, part, current)
        if kind is not None:
            found += _compare(_settings(kind.read(before)), _settings(kind.read(value)))
    return sorted(set(found))


async def changes_since(access: Access, part: Part, earlier: bytes) -> list[str]:
    """Return how the record that defines a part differs from an `earlier` one. A pause does not count."""
    if (current := await part.read(access)) is None:
        return ["removed"]
    found = await differences(access, part, earlier, [(current.key.partition("/")[2], current.value)])
    return [each for each in found if not each.startswith("paused:")]


async def isolation_of(access: Access, part: Part) -> dict[str, object]:
    """Return the arguments with which a part has asked for a worker; none if the part does not exist."""
    if part.kind == "schedule" or (current := await part.read(access)) is None:
        return {}
    if part.kind == "service":
        spec = Version.read(await _running_version(access, part, current.value)).spec
    else:
        spec = (QueueConfig if part.kind == "queue" else FunctionDefinition).read(current.value).spec
    found = {name: spec[name] for name in ("isolation", "isolation_label") if spec.get(name)}
    return {} if found == {"isolation": "shared"} else found


async def kind_of(access: Access, part: Part) -> str:
    """Return the kind of table that declares an existing part: "actor" for a service that is a class."""
    if part.kind == "service" and (current := await part.read(access)) is not None:
        with ignoring_damage():  # a damaged service must remain removable
            if Version.read(await _running_version(access, part, current.value)).actor:
                return "actor"
    return part.kind


async def _running_version(access: Access, part: Part, service: bytes) -> bytes:
    key = f"{part.name}/{VERSION_PREFIX}{Service.read(service).version}"
    item = await access.call_with_record_store(partial(Store.get, key=key))
    return item.value if item else Version().content()


def _settings(record: Record) -> dict[str, object]:
    if isinstance(record, Service):
        return {"replicas": record.copies}
    fields = {name: value for name, value in asdict(record).items() if name not in _DERIVED_FIELDS}
    fields |= fields.pop("spec", {})
    fields |= fields.pop("serve", None) or {}
    fields |= fields.pop("health", {})
    fields["turn_timeout"] = fields.pop("actor", {}).get("turn_timeout")  # the rest follows from the program
    limits = fields.pop("limits", None) or {}
    return fields | {
        _KEY_OF_LIMIT.get(name, name): 0 if each == STORED_ZERO else each for name, each in limits.items()
    }


def _compare(before: dict[str, object], after: dict[str, object]) -> Iterator[str]:
    for name in before.keys() | after.keys():
        old, new, key = before.get(name), after.get(name), _KEY_OF_FIELD.get(name, name)
        if old == new:
            continue
        if key in ("program", "item") or isinstance(old, bytes) or isinstance(new, bytes):
            yield f"{key} changed"
        elif isinstance(old, dict) or isinstance(new, dict):
            # Values are not shown, since an environment variable may be confidential.
            was, now = (each if isinstance(each, dict) else {} for each in (old, new))
            for entry in was.keys() | now.keys():
                if was.get(entry) != now.get(entry):
                    change = "added" if entry not in was else "changed" if entry in now else "removed"
                    yield f"{key} {entry} {change}"
        else:
            yield f"{key}: {_format(key, old)} -> {_format(key, new)}"


def _format(key: str, value: object) -> str:
    if value is None:
        return "unset"
    if isinstance(value, int) and key.endswith(_SIZES):
        return format_size(value)
    if isinstance(value, float):
        return "unset" if not value else f"{value:g}/s" if key.endswith("rate") else format_duration(value)
    return json.dumps(value, ensure_ascii=False, default=str)
