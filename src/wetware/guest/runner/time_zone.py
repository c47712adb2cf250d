"""`time.tzset` and `time.mktime` for the zone in `TZ`.

Both rely on `time.localtime`, which gets the zone from the host (`wasm/python/patches/libc_corrections.py`).
"""

from __future__ import annotations

import os
import time
from itertools import chain
from typing import Any, Final

from wetware.guest.runner.time_format import TimeFunction

__all__ = ["install", "mktime", "refresh"]

_DAY_SECONDS: Final = 86_400
_YEAR_SECONDS: Final = 31_557_600
_DST_SEARCH_OFFSETS_DAYS: Final = [sign * days for days in range(30, 370, 30) for sign in (-1, 1)]
_utc_mktime: Final = time.mktime


def tzset() -> None:
    """Set `time.tzname`, `timezone`, `altzone` and `daylight` from `TZ`."""
    january = time.time() // _YEAR_SECONDS * _YEAR_SECONDS
    moments = time.localtime(january), time.localtime(january + _YEAR_SECONDS // 2)
    standard, summer = sorted(moments, key=lambda moment: moment.tm_gmtoff)
    time.timezone, time.altzone = -standard.tm_gmtoff, -summer.tm_gmtoff
    time.daylight = int(standard.tm_gmtoff != summer.tm_gmtoff)
    time.tzname = standard.tm_zone, summer.tm_zone


def refresh() -> None:
    """Apply `TZ` after the host has set the environment."""
    if "TZ" in os.environ:
        tzset()


def mktime(moment: Any, /) -> float:
    """Convert a local time to seconds since the epoch."""
    as_utc = _utc_mktime(moment)
    if "TZ" not in os.environ:
        return as_utc
    before, after = (time.localtime(as_utc + days * _DAY_SECONDS) for days in (-1, 1))
    # A time occurs twice when the clocks go back, and not at all when they go forward.
    valid = [
        each
        for each in (before, after)
        if time.localtime(as_utc - each.tm_gmtoff).tm_gmtoff == each.tm_gmtoff
    ]
    candidates = valid or [before, after]
    if moment[8] < 0:
        return as_utc - candidates[0].tm_gmtoff
    is_summer = moment[8] > 0
    nearby = (time.localtime(as_utc + days * _DAY_SECONDS) for days in _DST_SEARCH_OFFSETS_DAYS)
    for each in chain(candidates, nearby):
        if each.tm_isdst == is_summer:
            return as_utc - each.tm_gmtoff
    return as_utc - candidates[0].tm_gmtoff - (3600 if is_summer else -3600)


def install() -> None:
    """Add this module's time zone functions to the `time` module."""
    time.mktime, time.tzset = TimeFunction(mktime), TimeFunction(tzset)
