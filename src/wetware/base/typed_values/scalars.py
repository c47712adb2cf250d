"""Dates, times, durations, decimals, UUIDs and pure paths, as a header and their usual plain data.

Modules are imported on first use, because every guest has this file in its memory.
"""

from __future__ import annotations

import sys
from functools import cache, partial
from typing import TYPE_CHECKING, Final, Never

from wetware.errors import TypedValueError

if TYPE_CHECKING:
    import datetime as dt
    from collections.abc import Callable
    from decimal import Decimal

    from wetware.base.typed_values.envelope import Header

__all__ = ["MAX_TEXT_LENGTH", "SPLITTERS", "full_name", "is_bounded", "join_duration", "parser_of"]
__all__ += ["zone_key", "zone_keys"]

MAX_TEXT_LENGTH: Final = 4300
_MAX_EXACT_DAYS: Final = 10_000
"""A longer duration can lose microseconds as a float."""


def full_name(kind: type) -> str:
    """Return the package and the name of a class, by which it is recognized without an import."""
    return f"{str(kind.__module__).partition('.')[0]}.{kind.__name__}"


def is_bounded(number: Decimal) -> bool:
    """Return whether a decimal is safe: printing 1e999999999 takes gigabytes, and comparing NaN raises."""
    return number.is_finite() and abs(number.adjusted()) <= MAX_TEXT_LENGTH


def _bounded(number: Decimal) -> Decimal:
    if not is_bounded(number):
        raise TypedValueError(
            f"the decimal {number!s:.40} is not finite, or has over {MAX_TEXT_LENGTH} digits: send it as text"
        )
    return number


def zone_key(zone: dt.tzinfo | None) -> str | None:
    """Return the key of a `ZoneInfo`, or None for any other zone."""
    key = getattr(zone, "key", None) if type(zone).__name__ == "ZoneInfo" else None
    return str(key) if key else None


@cache
def _zone_named(key: str) -> dt.tzinfo:
    """Return a zone. A host checks the key first, because `ZoneInfo` opens a file and imports by it."""
    import zoneinfo

    if sys.platform != "wasi" and key not in zone_keys():
        raise TypedValueError(f"the receiver does not know the time zone {key!r:.80}: upgrade its tzdata")
    return zoneinfo.ZoneInfo(key)


@cache
def zone_keys() -> set[str]:
    """Return the keys of this machine's time zones. The first call opens hundreds of files."""
    import zoneinfo

    return zoneinfo.available_timezones() - {"localtime"}


def _split_moment(value: dt.datetime | dt.time) -> tuple[Header, object]:
    key = zone_key(value.tzinfo)
    return (type(value).__name__, key, None if key else value.tzname(), value.fold), value.isoformat()


def _parse_moment(
    kind: type[dt.datetime | dt.time], key: str | None, label: str | None, fold: int, text: str
) -> object:
    value = kind.fromisoformat(text)
    offset = value.utcoffset()
    if key is not None:
        value = value.replace(tzinfo=_zone_named(key), fold=fold)
        if value.utcoffset() != offset:  # it would be another instant
            raise TypedValueError(f"{text:.40} has another offset in the receiver's {key}: upgrade tzdata")
    elif offset is not None and label is not None and label != value.tzname():
        value = value.replace(tzinfo=sys.modules["datetime"].timezone(offset, label))
    return value.replace(fold=1) if fold else value


def _split_duration(value: dt.timedelta) -> tuple[Header, object]:
    microseconds = value.microseconds if abs(value.days) > _MAX_EXACT_DAYS else None
    return ("timedelta", microseconds), value.total_seconds()


def join_duration(microseconds: int | None, seconds: float) -> object:
    """Return the `timedelta` for a header's detail and its plain data."""
    import datetime as dt

    if microseconds is None:
        return dt.timedelta(seconds=seconds)
    return dt.timedelta(seconds=round(seconds - microseconds / 1e6), microseconds=microseconds)


def _split_date(value: dt.date) -> tuple[Header, object]:
    return ("date",), value.isoformat()


def _split_decimal(value: Decimal) -> tuple[Header, object] | None:
    return (("decimal",), str(_bounded(value))) if value.is_finite() else None


SPLITTERS: Final[dict[str, Callable[[Never], tuple[Header, object] | None]]] = {
    "datetime.date": _split_date,
    "datetime.datetime": _split_moment,
    "datetime.time": _split_moment,
    "datetime.timedelta": _split_duration,
    "decimal.Decimal": _split_decimal,
    "uuid.UUID": lambda value: (("uuid",), str(value)),
    "pathlib.PurePosixPath": lambda value: (("posix path",), str(value)),
    "pathlib.PureWindowsPath": lambda value: (("windows path",), str(value)),
}
"""By `full_name`. A subclass has none, and is replaced (`nearest.py`)."""


def parser_of(header: object) -> Callable[[str], object] | None:
    """Return the function that builds a header's values from text, if they are sent as text."""
    match header:
        case ["date"]:
            import datetime as dt

            return dt.date.fromisoformat
        case ["datetime" | "time" as name, str() | None as key, str() | None as label, int(fold)]:
            import datetime as dt

            return partial(_parse_moment, dt.time if name == "time" else dt.datetime, key, label, fold)
        case ["decimal"]:
            from decimal import Decimal

            return lambda text: _bounded(Decimal(text))
        case ["uuid"]:
            from uuid import UUID

            return UUID
        case ["posix path" | "windows path" as name]:
            from pathlib import PurePosixPath, PureWindowsPath

            return PurePosixPath if name == "posix path" else PureWindowsPath
    return None
