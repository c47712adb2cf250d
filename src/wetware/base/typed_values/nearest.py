"""The nearest type that can be sent, for a value whose own type cannot.

Each result has a type that receivers of all versions build, so this needs no new shape.
"""

from __future__ import annotations

import sys
from collections import deque
from typing import TYPE_CHECKING, Final, cast

from wetware.base.typed_values.scalars import zone_key
from wetware.base.values.declared_fields import conversion_of
from wetware.base.values.plain_values import as_built_in, is_image, is_instance_of, pack_image, to_sendable

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from decimal import Decimal

__all__ = ["nearest"]

_BUILT_IN: Final[Mapping[type, Callable[..., object]]] = {
    str: str.__str__,  # its own `__str__` may give another text
    int: int.__int__,
    float: float.__float__,
    dict: lambda value: dict(value.items()),
    **{kind: kind for kind in (list, tuple, set, frozenset, deque)},
    **dict.fromkeys((bytes, bytearray, memoryview), bytes),
}
_BUILT_FROM_TEXT: Final = (
    ("pathlib", "PureWindowsPath"),
    ("pathlib", "PurePosixPath"),  # a `Path` names another file in the receiver
    ("uuid", "UUID"),
)


def nearest(value: object, *, packs_images: bool) -> object:
    """Return the replacement of a value, or the value itself if it has none."""
    if (found := as_built_in(value)) is not value:
        return found
    for kind, convert in _BUILT_IN.items():
        if isinstance(value, kind):
            return convert(value)
    for module, name in _BUILT_FROM_TEXT:
        if is_instance_of(value, module, name):
            return getattr(sys.modules[module], name)(str(value))
    if is_instance_of(value, "decimal", "Decimal"):
        number = cast("Decimal", value)
        if number.is_finite():
            return sys.modules["decimal"].Decimal(number)
        return float("nan" if number.is_nan() else number)  # comparing a decimal NaN raises
    if is_instance_of(value, "datetime", "date", "time", "timedelta"):
        return _nearest_time(value)
    own: type = type(value)
    is_array = is_instance_of(value, "numpy", "generic", "ndarray")
    if is_array or is_image(value) or conversion_of(own) in {"text", "url"}:
        return to_sendable(value, pack_image) if packs_images else to_sendable(value)
    return value


def _nearest_time(value: object) -> object:
    """Return a time with a class of the standard library. Any zone but a `ZoneInfo` becomes its offset."""
    import datetime as dt

    if isinstance(value, dt.timedelta):
        return dt.timedelta.__add__(dt.timedelta(), value)
    if not isinstance(value, dt.datetime | dt.time):
        return dt.date.fromordinal(cast("dt.date", value).toordinal())
    zone, offset = value.tzinfo, value.utcoffset()
    if zone_key(zone) is None:
        zone = None if offset is None else dt.timezone(offset, *filter(None, [value.tzname()]))
    time = dt.time(value.hour, value.minute, value.second, value.microsecond, zone, fold=value.fold)
    return dt.datetime.combine(value, time) if isinstance(value, dt.datetime) else time
