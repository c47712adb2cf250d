"""Converts limits to and from `core.capnp:Limits`.

In that struct, 0 means "not given". So a limit of 0, or one without a field, goes into the list `named`. A
node refuses a name in it that it does not know, and a sender refuses a node that does not read it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from wetware.base.limit_table import LIMITS, parse_limits
from wetware.errors import LocalError
from wetware.schema.core_capnp import Limits

if TYPE_CHECKING:
    from wetware.base.limit_table import Values
    from wetware.schema.core_capnp import Limits_Fields

__all__ = ["decode_limits", "encode_limits"]

_FIELD_OFFSETS: Final = {name: int(name == "subprocesses") for name in LIMITS if hasattr(Limits, name)}
"""The limits that have a field, and the number that is added to the limit in that field."""
_MAX_BY_UNIT: Final = {"size": 2**64 - 1, "count": 2**32 - 1, "duration": float("inf")}


def encode_limits(limits: Values) -> Limits_Fields:
    """Encode limits for a message."""
    fields: dict[str, object] = {}
    named: list[dict[str, object]] = []
    for name, value in limits.items():
        if value is None:
            continue
        if name in _FIELD_OFFSETS and (number := value + _FIELD_OFFSETS[name]):
            fields[name] = min(number, _MAX_BY_UNIT[LIMITS[name].unit])
        else:
            named.append({"name": name, "value": float(value)})
            fields["named"] = named
    return cast("Limits_Fields", fields)


def decode_limits(message: Limits) -> dict[str, float | None]:
    """Return the limits that a message gives. Raises `LocalError` for an invalid name or value."""
    if message._is_blank() and not message.named:  # noqa: SLF001 - the common case: skip reading the fields
        return {}
    found = {
        name: value - added for name, added in _FIELD_OFFSETS.items() if (value := getattr(message, name))
    }
    for each in message.named:
        # This also ends the loop after `len(LIMITS)` entries, however long the list is.
        if (name := each.name) not in LIMITS or name in found:
            raise LocalError(f"the limit {name!r:.60} is unknown or repeated: omit it, or upgrade wetware")
        found[name] = int(each.value) if each.value.is_integer() else each.value
    return parse_limits(found)
