"""Converts the records of work that earlier formats have stored to today's form. No I/O.

Invariants:

1. A record is converted whenever it is decoded, and is never rewritten in bulk: a backup, etcd or a node of
   the previous release can bring an old form back at any time.
2. The input comes from an account, and is validated only afterwards. A conversion leaves a value of the wrong
   type in place, or raises `ValueError`.

Tests: `tests/work/test_work_records.py`, and `tests/compat/test_stored_*.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.base.values import plain_data
from wetware.base.versions import Version

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = [
    "Fields",
    "attempts",
    "definition_label",
    "function",
    "hashed_queue",
    "is_simple_queue",
    "service_marks",
    "without_marks",
]

type Fields = dict[str, object]

_MARKS: Final = frozenset(("named", "grants", "job_api", "data_only", "is_bound", "wasi_http"))
"""Up to format 14, these fields made earlier nodes skip a record. They mean nothing else."""
_NO_LEASE: Final = -1
_NESTED_PREFIX: Final = "a newer version of wetware "
_OUTER_FIELDS: Final = ("holder", "due", "runtime", "unique", "waits", "approvals", "warnings", "closed")
_INNER_FIELDS: Final = ("holder", "due", "runtime", "expires")
_SIMPLE_QUEUE_FIELDS: Final = frozenset(("form", "source", "suffix", "spec", "tries"))
_LATER_OPTIONS: Final = ("secrets", "secret_headers", "patience", "capabilities")
_FORMAT_12: Final = Version(0, 3)
_FORMAT_13: Final = Version(0, 4)
_FORMAT_14: Final = Version(0, 5)


def without_marks(fields: Fields) -> Fields:
    """Convert a record of any kind."""
    if _MARKS.isdisjoint(fields):
        return fields
    return {name: value for name, value in fields.items() if name not in _MARKS}


def attempts(fields: Fields) -> Fields:
    """Convert an `AttemptHistory`. Formats 13 and 14 have its `instance` in front of the attempts."""
    match fields.get("attempts"):
        case [str(instance), *rest]:
            fields |= {"instance": instance, "attempts": rest}
    return without_marks(fields)


def function(fields: Fields) -> Fields:
    """Convert a `Function`.

    Formats 5 to 14 make it appear to be claimed by a lease that does not exist. The real values are in up to
    three nested records, which are the last entries of `stays`.
    """
    for names in (_OUTER_FIELDS, _INNER_FIELDS, _INNER_FIELDS):
        match fields.get("stays"):
            case [*stays, str(text)] if fields.get("holder") == _NO_LEASE:
                nested = plain_data.decode(text.removeprefix(_NESTED_PREFIX).encode(errors="replace"))
                if not isinstance(nested, dict):
                    raise ValueError("its nested record is not a table")  # noqa: TRY004 - it is stored data
                fields = {name: value for name, value in fields.items() if name not in names}
                fields |= {name: nested[name] for name in names if name in nested} | {"stays": stays}
    fields.pop("after_format_6", None)
    # Format 4 has no `unique`, and later clients leave it to the first claim. An attempt's keys must stay.
    if not (fields.get("runtime") or fields.get("turn") or fields.get("begun")):
        fields["unique"] = True
    return without_marks(fields)


def definition_label(spec: Mapping[str, object], *, has_actor: bool, has_conditions: bool) -> Version | None:
    """Return the `needs` that formats 12 to 14 have given a `FunctionDefinition`.

    No node acts on it, but the hash of those bytes identifies a function's code, and a repeated start.
    """
    if has_actor:
        return _FORMAT_14
    if spec.get("typed"):
        return _FORMAT_13
    mounts = dirs.values() if isinstance(dirs := spec.get("dirs"), dict) else ()
    is_read_only = any(isinstance(each, str) and each.endswith(":ro") for each in mounts)
    return _FORMAT_12 if has_conditions or is_read_only or spec.get("isolation") == "auto" else None


def is_simple_queue(fields: Fields, spec: Mapping[str, object]) -> bool:
    """Return whether a `QueueConfig` has only the settings that formats 4 to 14 store under its first key."""
    return (
        fields.keys() <= _SIMPLE_QUEUE_FIELDS
        and spec.keys().isdisjoint(_LATER_OPTIONS)
        and definition_label(spec, has_actor=False, has_conditions=False) is None
    )


def hashed_queue(fields: Fields, spec: Mapping[str, object]) -> bytes:
    """Return the bytes whose hash tells an application's queue after a pause has moved it from its first key.

    `grants` is the only mark that formats 6 to 14 can have under that key.
    """
    return plain_data.encode(fields | ({"grants": True} if "grants" in spec else {}), large_numbers=True)


def service_marks(spec: Mapping[str, object]) -> Fields:
    """Return the marks without which a client of 0.5.0 takes a service's version for a different one.

    Repeating a deployment would then replace the replicas, and the version to which a rollback returns.
    """
    marks = {"named": not spec.keys().isdisjoint(_LATER_OPTIONS), "grants": "grants" in spec}
    return {name: True for name, is_set in marks.items() if is_set}
