"""The health and readiness settings of a service, and the verdicts on a replica. No I/O.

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

    from wetware.spawn.tree_status import TreeStatus
    from wetware.work.core.replicas import Version

__all__ = ["HEALTH_OPTIONS", "CheckHistory", "HealthCheck", "drain_seconds"]
__all__ += ["CRASH_PROBLEM_PREFIX", "FAILURE_PREFIXES", "READINESS_OPTIONS", "Readiness", "TreeHistory"]

HEALTH_OPTIONS: Final = (
    *("health_path", "health_interval", "health_timeout"),
    *("healthy_after", "unhealthy_after"),
)
READINESS_OPTIONS: Final = ("start_timeout", "ready_after", "health_host")
CHILD_PROBLEM_PREFIX: Final = "its child "
CRASH_PROBLEM_PREFIX: Final = "its application has ended"
FAILURE_PREFIXES: Final = (CHILD_PROBLEM_PREFIX, CRASH_PROBLEM_PREFIX)
"""Mark the problems that fail a deployment."""
CHILD_GRACE_SECONDS: Final = 5.0
"""How long a child's problem must last to fail an update. The child may only be waiting for a sibling."""
START_TIMEOUT_SECONDS: Final = 60.0
MIN_CHECK_SECONDS: Final = 0.1
MAX_SECONDS: Final = 3600.0
MAX_THRESHOLD: Final = 1000
MIN_START_PERIOD_SECONDS: Final = 20.0
"""How long a new replica may fail its checks, however short their interval is."""
START_INTERVAL_SECONDS: Final = 1.0
"""The longest delay after a failed check of a replica that is not ready yet."""
_PATH_PATTERN: Final = re.compile(r"/[!-~]{0,199}")
_HOST_PATTERN: Final = re.compile(r"[A-Za-z0-9_.:\[\]-]{1,260}")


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


@dataclass(frozen=True, slots=True)
class Readiness:
    """Validated settings, of which 0 and "" select the default. `ServiceOptions` describes the fields."""

    start_timeout: float = 0.0
    ready_after: float = 0.0
    health_host: str = ""

    @classmethod
    def parse(cls, options: Mapping[str, object]) -> Readiness:
        """Return the settings in a service's options. Raises `LocalError`."""
        start_timeout, ready_after = (
            0.0
            if options.get(name) is None
            else to_seconds(name, options[name], MIN_CHECK_SECONDS, MAX_SECONDS)
            for name in ("start_timeout", "ready_after")
        )
        if start_timeout and not (options.get("serve") or options.get("executor")):
            raise LocalError(
                "start_timeout needs a service that serves HTTP or spawns children: "
                "for any other, set ready_after (--ready-after)"
            )
        if (host := options.get("health_host")) is None:
            return cls(start_timeout, ready_after)
        if not isinstance(host, str) or not _HOST_PATTERN.fullmatch(host):
            raise LocalError(f"invalid health_host {host!r:.80}: use a host name such as shop.example.com")
        if options.get("health_path") is None:
            raise LocalError("health_host needs a path to check: set health_path (--health-path)")
        return cls(start_timeout, ready_after, host)

    @classmethod
    def of(cls, version: Version) -> Readiness:
        """Return the settings of a stored version. Raises `LocalError`."""
        given = {name: getattr(version, name) or None for name in READINESS_OPTIONS}
        return cls.parse({**version.spec, **version.health, **given})

    def seconds_to_start(self, check: HealthCheck | None) -> float:
        """Return the start timeout. Its default is never shorter than the time for which checks may fail."""
        tolerated = check.health_interval * check.unhealthy_after if check else 0.0
        return self.start_timeout or max(START_TIMEOUT_SECONDS, tolerated)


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

    def __init__(self, check: HealthCheck, start_period: float | None = None) -> None:
        default = max(MIN_START_PERIOD_SECONDS, check.health_interval * check.unhealthy_after)
        self._start_period = default if start_period is None else start_period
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
        self.has_failed = age >= self._start_period
        return min(check.health_interval, START_INTERVAL_SECONDS)


class TreeHistory:
    """Judges one run of a replica by the reports on its supervised children.

    Attributes:
        problem: what is wrong now, if anything.
        warning: what may be wrong, or intended.
        has_passed: True once every child has run for `ready_after` seconds.
        has_failed: True while the problem has lasted long enough to fail an update.
    """

    def __init__(self, ready_after: float, start_timeout: float) -> None:
        self._ready_after = ready_after
        self._start_timeout = start_timeout
        self._problem_since = 0.0
        self.problem = self.warning = ""
        self.has_passed = self.has_failed = False

    def add(self, status: TreeStatus, age: float) -> None:
        """Record the status `age` seconds after the replica's start."""
        problem, is_proven = status.problem, self.has_passed or status.uptime >= self._ready_after
        if not (problem or is_proven) and age >= self._start_timeout + self._ready_after:
            # Without an obstacle, the program merely keeps creating supervisors for short tasks.
            problem = status.obstacle and f"{status.obstacle}; start_timeout is {self._start_timeout:g} s"
            is_proven = True
        if not self.problem:
            self._problem_since = age
        self.problem = problem and CHILD_PROBLEM_PREFIX + problem
        self.warning = status.warning and f"warning: {CHILD_PROBLEM_PREFIX}{status.warning}"
        self.has_passed |= is_proven and not problem
        self.has_failed = bool(problem) and age - self._problem_since >= CHILD_GRACE_SECONDS
