"""The checks of `ww doctor` on a running cluster: its store, clocks, versions and work."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.cli.checks import Outcome
    from wetware.cli.health import ClusterHealth

__all__ = ["CLUSTER_CHECKS", "Survey"]

MAX_CLOCK_SKEW_SECONDS: Final = 2.0
TIMEOUT_SECONDS: Final = 15.0
_STUCK: Final = ("crash_loop", "unavailable", "blocked", "overdue_schedule")
"""The kinds of problems that fail the check. A healthy cluster also has failed jobs and open approvals."""
_SEVERITY: Final = ("ok", "missing", "wrong")


async def _store(health: ClusterHealth) -> Outcome:
    status = await health.store()
    if problems := health.store_problems(status):
        return "wrong", "; ".join(each["detail"] for each in problems), "ww kv status"
    return "ok", "no problems", ""


async def _clocks(health: ClusterHealth) -> Outcome:
    # Clients compute due times too, so this machine's clock is compared as well.
    offsets = {health.name(peer): bounds for peer, bounds in (await health.clock_offsets()).items()}
    unchecked = len(health.fleet.rows) - len(offsets)
    offsets["this machine"] = 0.0, 0.0
    ahead = max(offsets, key=lambda name: offsets[name][0])
    behind = min(offsets, key=lambda name: offsets[name][1])
    # This is the smallest difference that fits the measurements, so a slow network causes no false alarm.
    if (skew := offsets[ahead][0] - offsets[behind][1]) > MAX_CLOCK_SKEW_SECONDS:
        found = (
            f"the clock of {ahead} is {skew:.0f} s ahead of that of {behind}, so work starts at wrong times"
        )
        return "wrong", found, "timedatectl set-ntp true, on both"
    if unchecked:
        return "missing", f"cannot check {unchecked} of the nodes, which are too old or unreachable", ""
    return "ok", f"the clocks agree within {MAX_CLOCK_SKEW_SECONDS:g} s", ""


async def _versions(health: ClusterHealth) -> Outcome:
    nodes = defaultdict(list)
    for row in health.fleet.rows:
        nodes[row.version or "an older version"].append(health.name(row.peer))
    if len(nodes) == 1 and all(row.version for row in health.fleet.rows):
        return "ok", f"all nodes run {next(iter(nodes))}", ""
    found = "; ".join(f"{version} on {', '.join(names)}" for version, names in nodes.items())
    return "missing", found, "upgrade the older nodes"


async def _work(health: ClusterHealth) -> Outcome:
    problems = (await health.work())["rows"]
    if stuck := [f"{each['title']} ({each['detail']})" for each in problems if each["kind"] in _STUCK]:
        return "wrong", "; ".join(stuck), "ww ui"
    return (
        "ok",
        "; ".join(["nothing is stuck", *(each["title"] for each in problems)]),
        "ww ui" * bool(problems),
    )


CLUSTER_CHECKS: Final[dict[str, Callable[[ClusterHealth], Awaitable[Outcome]]]] = {
    "store": _store,
    "node clocks": _clocks,
    "node versions": _versions,
    "work": _work,
}


class Survey:
    """Runs all `CLUSTER_CHECKS` over one connection, when the first outcome is needed.

    Args:
        options: the options of `client_options`. Without peers, this user's local nodes are checked.
    """

    def __init__(self, options: Mapping[str, Any] | None = None) -> None:
        self._options = {"peers": (), "cluster_key": None, "timeout": TIMEOUT_SECONDS, **(options or {})}

    @cached_property
    def outcomes(self) -> dict[str, Outcome]:
        """The outcome of each check. With nodes in several namespaces, it is the worst one."""
        from wetware.cluster.environment import usual_namespace
        from wetware.cluster.net.runtime_directory import RuntimeDirectory

        if self._options["peers"]:
            namespaces = [self._options.get("ns") or usual_namespace()]
        else:
            namespaces = sorted({entry.ns for entry in RuntimeDirectory().entries()})
        found = [asyncio.run(self._check(ns)) for ns in namespaces]
        nothing: Outcome = "ok", "no node runs here", ""
        return {
            name: max((each[name] for each in found), key=lambda it: _SEVERITY.index(it[0]), default=nothing)
            for name in CLUSTER_CHECKS
        }

    async def _check(self, ns: str) -> dict[str, Outcome]:
        from wetware.cli.fleet import fleet
        from wetware.cli.health import ClusterHealth

        outcomes: dict[str, Outcome] = {}
        try:
            async with fleet(**{**self._options, "ns": ns}) as cluster:
                health = ClusterHealth(cluster)
                for name, check in CLUSTER_CHECKS.items():
                    try:
                        outcomes[name] = await check(health)
                    except WetwareError as error:  # the account lacks a grant, or the node is too old
                        outcomes[name] = "missing", f"cannot check: {error}", ""
        except WetwareError as error:
            failed: Outcome = "wrong" if self._options["peers"] else "missing", f"cannot check: {error}", ""
            return dict.fromkeys(CLUSTER_CHECKS, failed) | outcomes
        return outcomes
