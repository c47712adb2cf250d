"""Local time for a guest's `TZ` variable, which the C library of WASI ignores."""

from __future__ import annotations

import contextlib
import io
import re
import struct
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from wetware.wasm.files.file_nodes import TIME_ZONES

if TYPE_CHECKING:
    from zoneinfo import ZoneInfo

__all__ = ["local_time"]

_ZONE_NAME_PATTERN: Final = "(?:[A-Za-z]{3,16}|<[A-Za-z0-9+-]{3,16}>)"
_TIME_PATTERN: Final = "[+-]?[0-9]{1,2}(?::[0-9]{2}){0,2}"
_DATE_PATTERN: Final = rf",(?:M[0-9]{{1,2}}\.[1-5]\.[0-6]|J?[0-9]{{1,3}})(?:/{_TIME_PATTERN})?"
_POSIX_RULE_PATTERN: Final = re.compile(
    f"{_ZONE_NAME_PATTERN}{_TIME_PATTERN}(?:(?P<summer>{_ZONE_NAME_PATTERN})(?:{_TIME_PATTERN})?(?P<dates>{_DATE_PATTERN}{_DATE_PATTERN})?)?"
)
"""The syntax of a rule such as `CET-1CEST,M3.5.0,M10.5.0/3`. `zoneinfo` parses it in C, so check it first."""
_DEFAULT_DST_TRANSITIONS: Final = ",M3.2.0,M11.1.0"
_EMPTY_ZONE_FILE: Final = (
    b"TZif2" + bytes(15) + struct.pack(">6l", 0, 0, 0, 0, 1, 4) + bytes(6) + b"UTC\0"
) * 2
"""A zone file without transitions (RFC 8536), up to its footer."""
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_EARLIEST_SECONDS, _LATEST_SECONDS = -62_135_000_000, 253_402_000_000  # inside the range of `datetime`
_MAX_NAME_LENGTH: Final = 128


def local_time(name: str, seconds: int) -> tuple[int, bool, str]:
    """Return a zone's offset from UTC at a Unix time, a daylight saving time flag, and its abbreviation.

    `name` is a value of the environment variable `TZ`. As on Linux, an unknown name means UTC.
    """
    zone = _load_time_zone(name) if len(name) <= _MAX_NAME_LENGTH else None
    if zone is not None:
        with contextlib.suppress(ValueError, OverflowError):  # a rule with an offset of a day or more
            moment = _EPOCH + timedelta(seconds=min(max(seconds, _EARLIEST_SECONDS), _LATEST_SECONDS))
            moment = moment.astimezone(zone)
            offset = moment.utcoffset() or timedelta()
            return int(offset.total_seconds()), bool(moment.dst()), moment.tzname() or ""
    return 0, False, "UTC"


@lru_cache(maxsize=64)
def _load_time_zone(name: str) -> ZoneInfo | None:
    from zoneinfo import ZoneInfo

    content = _zone_file(name.removeprefix(":").removeprefix("/usr/share/zoneinfo/"))
    if content is None and (rule := _POSIX_RULE_PATTERN.fullmatch(name)):
        dates = _DEFAULT_DST_TRANSITIONS if rule["summer"] and not rule["dates"] else ""
        content = _EMPTY_ZONE_FILE + f"\n{name}{dates}\n".encode()
    try:
        return None if content is None else ZoneInfo.from_file(io.BytesIO(content))
    except ValueError:  # an invalid rule, or another file of the folder, such as zone.tab
        return None


def _zone_file(path: str) -> bytes | None:
    content: object = TIME_ZONES
    for name in path.split("/"):
        node = content.get(name) if isinstance(content, dict) else None
        content = None if node is None else node.content
    return content if isinstance(content, bytes) else None
