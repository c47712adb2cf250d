"""The health check and the drain time of a service, and the verdict on a series of checks. No I/O.

Tests: `tests/work/test_service_health.py`.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.base.keyword_arguments import to_seconds
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["HEALTH_OPTIONS", "CheckHistory", "HealthCheck", "drain_seconds"]

HEALTH_OPTIONS: Final = (
    *("health_path", "health_interval", "health_timeout"),
    *("healthy_after", "unhealthy_after"),
)
MIN_CHECK_SECONDS: Final = 0.1
MAX_SECONDS: Final = 3600.0
MAX_THRESHOLD: Final = 1000
MIN_START_PERIOD_SECONDS: Final = 20.0
"""How long a new replica may fail its checks, however short their interval is."""
START_INTERVAL_SECONDS: Final = 1.0
"""The longest delay after a failed check of a replica that is not ready yet."""
_PATH_PATTERN: Final = re.compile(r"/[!-~]{0,199}")


@dataclass(frozen=True, slots=True)
class HealthCheck:
    """A validated health check. `ServiceOptions` describes the fields."""

    health_path: str
    health_interval: float
    health_timeout: float
    healthy_after: int
    unhealthy_after: int

    @classmethod
    def parse(cls, options: Mapping[str, object]) -> HealthCheck | None:
        """Return the check in a service's options or record, if there is one. Raises `LocalError`."""
        given = {name: options[name] for name in HEALTH_OPTIONS if options.get(name) is not None}
        if not given:
            return None
        if (path := given.get("health_path")) is None:
            raise LocalError(f"{next(iter(given))} needs a path to check: set health_path (--health-path)")
        if not isinstance(path, str) or not _PATH_PATTERN.fullmatch(path):
            raise LocalError(
                f"invalid health_path {path!r:.80}: use a path such as /health, "
                "of up to 200 ASCII characters without spaces"
            )
        return cls(
            path,
            to_seconds("health_interval", given.get("health_interval", 5), MIN_CHECK_SECONDS, MAX_SECONDS),
            to_seconds("health_timeout", given.get("health_timeout", 5), MIN_CHECK_SECONDS, MAX_SECONDS),
            _threshold("healthy_after", given.get("healthy_after", 1)),
            _threshold("unhealthy_after", given.get("unhealthy_after", 3)),
        )


def drain_seconds(value: object) -> float:
    """Return a drain time in seconds. Raises `LocalError` if it is invalid."""
    return 0.0 if value is None else to_seconds("drain", value, 0, MAX_SECONDS)


def _threshold(name: str, value: object) -> int:
    if type(value) is not int or not 1 <= value <= MAX_THRESHOLD:
        raise LocalError(f"invalid {name} {value!r:.80}: use an integer from 1 to {MAX_THRESHOLD}")
    return value


class CheckHistory:
    """Judges one run of a replica by the results of its checks.

    Attributes:
        has_passed: True once the replica may become ready.
        has_failed: True if the replica must be restarted.
    """

    def __init__(self, check: HealthCheck) -> None:
        self._check = check
        self._passes = self._failures = 0
        self.has_passed = self.has_failed = False

    def add(self, *, passed: bool, age: float) -> float:
        """Record a check that ended `age` seconds after the start. Return the delay until the next one."""
        check = self._check
        self._passes, self._failures = (self._passes + 1, 0) if passed else (0, self._failures + 1)
        self.has_passed |= self._passes >= check.healthy_after
        if passed or self.has_passed:
            self.has_failed = self._failures >= check.unhealthy_after
            return check.health_interval
        self.has_failed = age >= max(MIN_START_PERIOD_SECONDS, check.health_interval * check.unhealthy_after)
        return min(check.health_interval, START_INTERVAL_SECONDS)
