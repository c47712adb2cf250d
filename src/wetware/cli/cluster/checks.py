"""Connects `ww doctor` to a running cluster, and runs the checks of `admin/checks.py`."""

from __future__ import annotations

import asyncio
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from wetware.admin.checks import CLUSTER_CHECKS, run_checks
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.admin.checks import Outcome

__all__ = ["CLUSTER_CHECKS", "ClusterCheckRunner"]

TIMEOUT_SECONDS: Final = 15.0


class ClusterCheckRunner:
    """Runs all `CLUSTER_CHECKS` over one connection, the first time that any result is requested.

    Args:
        options: the options of `client_options`. Without peers, the namespace's local nodes are checked.
        must_exist: whether it is wrong if there are none. A machine that only runs programs needs no cluster.
    """

    def __init__(self, options: Mapping[str, Any] | None = None, *, must_exist: bool = False) -> None:
        self._must_exist = must_exist
        self._options = {"peers": (), "cluster_key": None, "timeout": TIMEOUT_SECONDS, **(options or {})}

    @cached_property
    def outcomes(self) -> dict[str, Outcome]:
        """The outcome of each check."""
        from wetware.cluster.environment import default_namespace
        from wetware.cluster.net.runtime_directory import RuntimeDirectory

        ns = self._options.get("ns") or default_namespace()
        if not self._options["peers"]:
            running = sorted({entry.ns for entry in RuntimeDirectory().entries()})
            if ns not in running:
                todo = f"use --ns {' or --ns '.join(running)}" if running else ""
                found = f"no node of the namespace {ns!r} runs here"
                absent: Outcome = "wrong" if self._must_exist else "missing", found, todo
                return dict.fromkeys(CLUSTER_CHECKS, absent)
        return asyncio.run(self._check(ns))

    async def _check(self, ns: str) -> dict[str, Outcome]:
        from wetware.admin.fleet import Fleet
        from wetware.admin.health import ClusterHealth
        from wetware.cli.connection_options import cluster_connection

        outcomes: dict[str, Outcome] = {}
        try:
            async with cluster_connection(**{**self._options, "ns": ns}, reconnect=True) as client:
                health = ClusterHealth(Fleet(client, [], self._options["timeout"]))
                if client.session.view:  # the store and the work can be checked without it
                    await health.refresh()
                outcomes |= await run_checks(health, ["store"])
                # In an outage of the store, each of the others waits for its own timeout.
                others = [name for name in CLUSTER_CHECKS if name != "store"]
                outcomes |= await run_checks(health, others, concurrently=outcomes["store"][0] == "wrong")
        except WetwareError as error:
            failed: Outcome = "wrong", f"cannot check: {error}", ""
            return dict.fromkeys(CLUSTER_CHECKS, failed) | outcomes
        return outcomes
